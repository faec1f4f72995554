# CoreDNS gives out the healthy servers, or the elected one, within the limits that names.md states.
options='-etcd HOST:2379'
. "${script%/*}/faults.bash"
once coredns.1 >tokens
applied
token=$(sed -n 1p tokens)
text coredns.2 "s/TOKEN/$token/" >/var/host9/Corefile
cp ca.pem /var/host9
supervised 9 coredns coredns
token=$(sed -n 2p tokens)
serve 7 coredns.3
serve 8 coredns.3

# query [OPTION...] sends one query, without the retries that would hide a failure.
query() { once coredns.4 "s/\$/ +tries=1 +time=2 $*/"; }
whole_response() { once coredns.4 's/\+short/+tries=1 +time=30/'; }
has_status() { whole_response | grep "status: $1"; }
eventually lists '10.0.0.7 10.0.0.8' query

# This client uses an address for a second after the query, as one with a cache does.
request() {
	local addresses address
	addresses=$(query +time=30) && [ -n "$addresses" ] || return
	sleep 1
	for address in $addresses; do curl -fsS "$address:8080" || return; done
}
under_requests request restart TERM 8 web

with_killed_node follows_health query

# Queries that CoreDNS sends to the silent host time out, and the others get current addresses.
some_queries_time_out() {
	local failed=0
	follows_health query
	for _ in {1..12}; do lists '10.0.0.7 10.0.0.8' query || failed=$((failed + 1)); done
	echo "$failed of 12 queries have failed"
	((failed >= 4 && failed <= 6))
}
with_silent_host 3 some_queries_time_out

crash "${pids[1]}" "${pids[2]}"
eventually has_status SERVFAIL
start 1 2
tolerant 1 2 3

reboot_clients() {
	restart KILL 9 coredns
	restart KILL 7 web
	fails has_status NOERROR
}
before_the_cluster reboot_clients
follows_health query

doozer put -etcd /skydns/internal/web/empty ''
eventually has_status SERVFAIL
doozer del -etcd /skydns/internal/web/empty -1

dies 8
eventually lists '10 100 8080 host7.web.internal.' query SRV
doozer show '/etcd/kv/:skydns:*' | grep host7

# Caches may keep a missing name for 30 seconds.
dies 7
eventually has_status NXDOMAIN
whole_response | grep -E '\s30\s+IN\s+SOA\s.* 30$'

# The standby of a limited user takes the name over.
ip link set to8 master hub
elected='s/hold -etcd -drain 10s/elect -etcd -startup 30s/; s/host7/master/'
serve 8 coredns.3 "$elected"
eventually lists 10.0.0.8 query
serve 9 coredns.3 "$elected"
eventually doozer stat /etcd/kv/:skydns:internal:web:master.line
eventually lists 10.0.0.8 query
dies 8
eventually lists 10.0.0.9 query
