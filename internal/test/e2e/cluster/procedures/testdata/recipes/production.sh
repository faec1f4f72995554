# The set-up of run.md, and the daily work at its cluster.
both create-certificates.1 's/$/ db4.example/'
for n in 1 2 3 4; do openssl verify -CAfile certs/ca.pem certs/db$n.example/cert.pem; done
ln -s certs/ca.pem .

# Empty secrets would leave the cluster open.
program stubs/openssl 'echo "openssl has failed" >&2; exit 1'
refused 'openssl has failed' create-secrets.1
rm stubs/openssl
adopt create-secrets.1
[ ${#DOOZER_RWSECRET} = 64 ]

both start-the-nodes.1
[ "$(stat -c %a /var/lib/doozer)" = 700 ]
for n in 1 2 3; do
	mkdir /var/lib/doozer/$n
	one_serves start-the-nodes.2 "$(at $n); s/-durable/& -web-edit/"
	pids[n]=$server
done
adopt connect.1 /status/d
tolerant 1 2 3
eventually both connect.1
eventually both monitor.1
eventually both upgrade.1
both feature-levels.1
printed 'level 4'

# Only one copy creates the user, and prints its token.
both users.1
applied
token=$(grep -ohE 'billing-[A-Z0-9]{20,}' out1 out2)
both users.2 "s/billing-[A-Z0-9]+/$token/"
refused 'permission denied' users.2
refused 'permission denied' users.2 "s/billing-[A-Z0-9]+/$token/; s,/billing/,/shared/,"
DOOZER_URI="$DOOZER_URI&sk=$DOOZER_RWSECRET" refused 'permission denied' users.2 "s/billing-[A-Z0-9]+/$token/; s,/billing/,/shared/,"
both users.3
printed '/billing/currency  3  billing  '
both log-and-undo.1
printed EUR

# Each copy prints a token that works.
both rotate-a-token.1
applied
tokens=$(grep -ohE 'billing-[A-Z0-9]{20,}' out1 out2)
for token in $tokens; do doozer -a "db1.example&sk=$token" put /billing/currency USD; done
either 'no user|has no rule' revoke-rights.1
for token in $tokens; do eventually fails doozer -a "db1.example&sk=$token" put /billing/currency USD; done

# One copy may read the files while the other replaces them. They match in the end.
either 'does not match' tls.1
once tls.1 1d | grep -x /billing/currency

both 'files-over-http.1 files-over-http.2' '/If-Match/d'
printed '"name":"port"'
rev=$(doozer stat /config/port | cut -d ' ' -f 1)
either 412 'files-over-http.1 files-over-http.2' "/^files=|If-Match/!d; s/\"12\"/\"$rev\"/"
grep -q 412 out1 out2
has /config/port 8081
DOOZER_RWSECRET=wrong refused 401 files-over-http.1
DOOZER_ROSECRET=wrong refused 401 events.1
rev=$(doozer put /app/replicas 3)
copies events.1 "s/^/exec /; s/rev=9/rev=$rev/"
eventually printed '"path":"/app/replicas","value":"3"'
crash "${running[@]}"

both back-up-a-snapshot.1
doozer inspect /var/backups/doozer
both back-up-a-snapshot.2 "s/THE-ADMINISTRATORS-SECRET/$DOOZER_RWSECRET/; s,/etc/doozer/,,; s/^ *(DOOZER_[A-Z]+)=(.*)/export \\1='\\2'/; s/^ *5[ *]+//"
fails grep '' out1 out2
doozer put /config/port wrong
either "$conflict" restore.1
has /config/port 8081
head -c -20 /var/backups/doozer >cut.backup
doozer put /config/port 80
refused cut.backup restore.1 's,/var/backups/doozer,cut.backup,'
has /config/port 80

# The cluster is younger than the times in the examples, so all of them become a rev.
rev=$(doozer rev)
for line in 2 3 4; do
	doozer put /config/port 8080
	either "$conflict" log-and-undo.2 "$line!d; s/ (10m|'yesterday 14:00'|4710) / $rev /"
	has /config/port 80
done
doozer put /etcd/kv/:apisix:routes:1 wrong
either "$conflict" log-and-undo.2 "5!d; s/02:40/$rev/"
has /etcd/kv/:apisix:routes:1 ''

# An undo is a command, too, so the later copy may take back the earlier one.
doozer put /config/port 8080
either "$conflict|certain" log-and-undo.2 '1!d'
has /config/port 80 || has /config/port 8080

mkdir /var/lib/doozer/4
one_serves add-replace-or-remove-a-host.1 "$(at 4)"
pids[4]=$server
eventually doozer -a db4.example get /config/port
both add-replace-or-remove-a-host.3 /remove/d
doozer status | grep 'db4.example:8046 *voter'
either 'not among the hosts' add-replace-or-remove-a-host.3 /add/d
crash "${pids[3]}"
either 'not among the hosts' add-replace-or-remove-a-host.2
tolerant 1 2 4

# The checks fail without a quorum.
crash "${pids[2]}" "${pids[4]}"
eventually refused 'quorum|majority' monitor.1 /curl/d
eventually refused 503 monitor.1 /status/d
eventually refused 'quorum|majority' connect.1 "s/db1.example,[^']*/db1.example/"
