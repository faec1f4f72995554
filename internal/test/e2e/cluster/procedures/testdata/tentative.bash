# Usage: tentative.bash DIR, in namespaces of its own.
# An IPv6 address is tentative until its link is up. It is the only address of db1, and the second one of db2.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO" >&2' ERR
. "${0%/*}/exits.bash"
cd "$1"

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.1
	done
}

ip link set lo up
ip link add eth0 type veth peer name hub
ip link set eth0 up
ip addr add fd00::1/64 dev eth0
ip addr add 10.44.0.1/24 dev eth0
printf '%s\n' 'fd00::1 db1 db2' '10.44.0.1 db2' >hosts
mount --bind hosts /etc/hosts

doozerd -w false -a db1:8001,10.44.0.9 2>db1.log &
pids[1]=$!
doozerd -w false -a db2:8002,10.44.0.9 2>db2.log &
pids[2]=$!
doozerd -w false -l '[fd00::1]:8003' 2>db3.log &
pids[3]=$!
for n in 1 2 3; do eventually grep tentative db$n.log; done
ip link set hub up
for n in 1 2 3; do eventually bash -c ": </dev/tcp/fd00::1/800$n"; done
