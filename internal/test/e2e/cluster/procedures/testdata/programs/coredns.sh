# CoreDNS gives out the healthy servers, or the elected one.
. "${script%/*}/network.bash"
once coredns.1 >tokens
applied
text coredns.2 "s/TOKEN/$(sed -n 1p tokens)/" >Corefile
coredns &
token=$(sed -n 2p tokens)
serve 7 coredns.3
serve 8 coredns.3
follows_health once coredns.4
eventually lists '10 100 8080 host7.web.internal.' once coredns.4 's/$/ SRV/'
doozer show '/etcd/kv/:skydns:*' | grep host7

# The standby of a limited user takes the name over.
dies 7
ip link set to8 master hub
elected="s/hold/elect -startup ${patience}s/; s/host7/master/"
serve 8 coredns.3 "$elected"
eventually lists 10.0.0.8 once coredns.4
serve 9 coredns.3 "$elected"
eventually doozer stat /etcd/kv/:skydns:internal:web:master.line
eventually lists 10.0.0.8 once coredns.4
dies 8
eventually lists 10.0.0.9 once coredns.4
