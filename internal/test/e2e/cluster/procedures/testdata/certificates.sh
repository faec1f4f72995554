# Another authority, and with it new certificates.
mv ca.pem old-ca.pem
typed create-certificates.1 's/ ca.pem/ new-ca.pem/' 2>/dev/null
cat new-ca.pem old-ca.pem >both.pem && mv both.pem ca.pem
kill -HUP "${pids[@]}"
certify
kill -HUP "${pids[@]}"
cp new-ca.pem ca.pem
tolerant
typed tls.1 >/dev/null

# TLS is turned off, and on again.
edit='s/-durable/& -tlsplain/' rolling
unset DOOZER_TLSCA
edit='s/-tlscert.*//' rolling
edit='s/-durable/& -tlsplain/' rolling
export DOOZER_TLSCA=ca.pem
rolling
