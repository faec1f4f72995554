token=$(typed users.1)
typed users.2 "s/billing-[A-Z0-9]+/$token/"
applied
typed users.3 | grep '/billing/currency  3  billing  '
new=$(typed rotate-a-token.1)
for secret in "$token" "$new"; do doozer -a "db1.example&sk=$secret" put /billing/currency USD; done
typed revoke-rights.1
eventually fails doozer -a "db1.example&sk=$new" put /billing/currency USD

export DOOZER_URI=db1.example
rev=$(doozer put /config/port 80)
doozer put /config/port 8080
typed log-and-undo.1 | grep USD

# The cluster is younger than the times in the examples, so all of them become a rev.
for line in 1 2 3 4; do
	doozer put /config/port 8080
	[ $line != 1 ] || { doozer put /config/port 80 && doozer put /config/port 8080; }
	typed log-and-undo.2 "$line!d; s/ (10m|'yesterday 14:00'|4710) / $rev /"
	[ "$(doozer get /config/port)" = 80 ]
done
doozer put /etcd/kv/:apisix:routes:1 wrong
typed log-and-undo.2 "5!d; s/02:40/$rev/"
[ -z "$(doozer get /etcd/kv/:apisix:routes:1)" ]
