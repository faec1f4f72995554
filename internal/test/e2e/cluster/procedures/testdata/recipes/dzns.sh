# A cluster registers at a DzNS, is found by its name, and is deleted there.
ip addr add 10.0.0.2/32 dev lo
refused 'ns1.example' several-clusters.2
for n in 1 2; do
	doozerd -l ns$n.example -w false -a ns1.example,ns2.example 2>db$n.log &
	pids[n]=$!
done
for n in 1 2; do eventually doozer -a ns$n.example nop; done
refused app several-clusters.1 1d

one_serves several-clusters.1 2d
eventually doozer -a 10.0.0.2 put /config first
is_registered() { doozer -a "$1" ls /ctl/ns/app | grep .; }
for n in 1 2; do eventually is_registered ns$n.example; done
both several-clusters.1 1d
printed '^first$'

crash $server
both several-clusters.2
DOOZER_URI=ns1.example has /ctl/boot/app ''
fails is_registered ns1.example

# The name is free for a new cluster.
one_serves several-clusters.1 2d
eventually doozer -a 10.0.0.2 put /config second
for n in 1 2; do eventually is_registered ns$n.example; done
both several-clusters.1 1d
printed '^second$'
