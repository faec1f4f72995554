# What the scripts of this directory share. They run in namespaces of their own, and all their processes end with them.
# The directory $1 has their files. The variable patience is the limit of each wait, in seconds.
set -eEu -o pipefail
trap 'echo "failed: $BASH_COMMAND, in line $LINENO" >&2' ERR
doc=$(realpath ../../doc)
cd "$1"

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.2
	done
}

# block PAGE TEXT prints the code block of a page of the manual that has the text.
block() {
	awk -v RS= -v text="$2" '/^    / && index($0, text) { print; found++ } END { exit found != 1 }' "$doc/$1" |
		sed 's/^ *//'
}

# network N ADDRESS creates the network namespace N, which has the address on the bridge hub.
network() {
	ip netns add "$1"
	ip link add "to$1" type veth peer name eth0 netns "$1"
	ip link set "to$1" master hub up
	ip -n "$1" addr add "$2/24" dev eth0
	ip -n "$1" link set lo up
	ip -n "$1" link set eth0 up
}

is_healthy() { doozer -timeout 5s -a "$1" status -json | grep '"tolerates":1'; }

mount -t tmpfs tmpfs /run
ip link set lo up
ip link add hub type bridge
ip addr add 10.44.0.100/24 dev hub
ip link set hub up
for n in 1 2 3; do echo "10.44.0.$n db$n.example"; done >hosts
mount --bind hosts /etc/hosts
