# Traefik's etcd provider works with limited users. It gets neither a silent host nor an early start: see names.md.
options='-etcd HOST:2379'
. "${script%/*}/faults.bash"
export ETCDCTL_DIAL_TIMEOUT=${patience}s ETCDCTL_COMMAND_TIMEOUT=${patience}s
export ETCDCTL_ENDPOINTS=https://db1.example:2379 ETCDCTL_CACERT=$PWD/ca.pem ETCDCTL_USER=root:$DOOZER_RWSECRET

# create_user NAME RIGHT PREFIX sets $token.
create_user() {
	token=$(doozer grant "$1" -read "/unused/$1")
	applied
	etcdctl role add "$1"
	etcdctl role grant-permission "$1" --prefix "$2" "$3"
	etcdctl user grant-role "$1" "$1"
	applied
}

doozer put -etcd traefik/http/routers/web/rule 'Host(`web.example`)'
doozer put -etcd traefik/http/routers/web/service web
create_user proxy read traefik
start_traefik <<END
entryPoints: {web: {address: ":80"}}
providers:
  etcd:
    endpoints: [db1.example:2379, db2.example:2379, db3.example:2379]
    tls: {ca: $PWD/ca.pem}
    username: proxy
    password: $token
END

create_user web readwrite traefik/http/services/web/
cat >register <<'END'
doozer hold -etcd -check 'curl -fsS localhost:8080/health' \
	traefik/http/services/web/loadbalancer/servers/host7/url http://10.0.0.7:8080 ./web
END
serve 7 register
serve 8 register
eventually lists '10.0.0.7 10.0.0.8' proxied
with_killed_node follows_health proxied

dies 8
eventually lists 10.0.0.7 proxied
rm /var/host7/health
eventually lists '404 page not found' proxied
