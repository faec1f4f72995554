# Another authority, and with it new certificates.
typed create-certificates.1 's/ certs / new /; s/$/ db7.example/' >/dev/null 2>&1
trust() { for dir in certs certs/db*; do cp "$1" both.tmp && mv both.tmp "$dir/ca.pem"; done; }
cat new/ca.pem certs/ca.pem >both.pem
trust both.pem
kill -HUP "${pids[@]}"
for n in $list $observer; do cp new/db$n.example/{cert,key}.pem certs/db$n.example; done
kill -HUP "${pids[@]}"
trust new/ca.pem
cp new/ca-key.pem certs
tolerant
typed tls.1 >/dev/null

# TLS is turned off, and on again.
edit='s/-durable/& -tlsplain/' rolling
unset DOOZER_TLSCA
edit='s/-tlscert.*//' rolling
edit='s/-durable/& -tlsplain/' rolling
export DOOZER_TLSCA=certs/ca.pem
rolling
