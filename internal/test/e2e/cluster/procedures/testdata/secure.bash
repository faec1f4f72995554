# Usage: secure.bash DIR, in namespaces of its own. DIR has the code blocks of the manual.
# Starts three nodes without journals, secrets or TLS, and secures them by the steps of security.md.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO" >&2' ERR
. "${0%/*}/exits.bash"
cd "$1"
ip link set lo up
for n in 1 2 3; do echo "127.0.0.1$n db$n.example"; done >hosts
mount --bind hosts /etc/hosts
export DOOZER_URI=db1.example,db2.example,db3.example

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.1
	done
}

# start N BLOCK starts the node of a host. All hosts share one network, so each must be told which one it is.
start() {
	bash -c "$(sed "s,certs/db1,certs/db$1,g; s/doozerd/exec doozerd -l db$1.example/" "$2")" >>"db$1.log" 2>&1 &
	pids[$1]=$!
}

restart_in_turn() {
	local n
	for n in 1 2 3; do
		kill "${pids[n]}"
		wait "${pids[n]}"
		start $n "$1"
		eventually doozer status
	done
}

echo "doozerd -a $DOOZER_URI" >plain
for n in 1 2 3; do start $n plain; done
eventually doozer status
doozer put /precious before

. ./secure-a-running-cluster.1
restart_in_turn secure-a-running-cluster.2
DOOZER_RWSECRET= DOOZER_ROSECRET= doozer put /meanwhile yes
. ./secure-a-running-cluster.3
restart_in_turn secure-a-running-cluster.4

eval "$(head -n 1 secure-a-running-cluster.5)" | grep -x precious
for refused in "$(tail -n 1 secure-a-running-cluster.5)" 'DOOZER_TLSCA= doozer -timeout 1s ls /'; do
	if eval "$refused"; then false; fi
done
