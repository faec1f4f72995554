# Usage: surroundings.bash DIR THING late|gone, in namespaces of its own. DIR has the code blocks of the manual.
# Three Debian hosts have their own names, networks, mounts and resolvers. Each runs the README's command with -durable,
# and watch, render, hold and elect. THING comes late at a boot of all hosts, or is gone for a while at all of them.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO, from lines ${BASH_LINENO[*]}" >&2' ERR
testdata=$(realpath "${0%/*}")
cd "$1"
thing=$2 when=$3 below=
anchors=() squatters=() # by host: the process that keeps its namespaces, and the one that occupies its port
readme=$(grep -hx ' *doozerd -w :8080 -a db1,db2,db3' ./*.[0-9] | sort -u)
export DOOZER_URI=db1,db2,db3

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.3
	done
}
fails() { ! "$@"; }
each() { local n; for n in 1 2 3; do "$@" $n; done; }
on() { nsenter --target "${anchors[$1]}" --net --uts --mount --wd "${@:2}"; }
ask() { doozer -timeout 5s -a "db$1" "${@:2}"; }
logs() { grep -- "$1" "db$2.log"; }
logs_anything() { logs . "$1" | grep -v '^the node ended'; } # supervise writes these lines
shows() { ask "$2" status >status 2>&1 || :; cat status; tr -s '\n ' ' ' <status | grep -qi -- "$1"; }
listens() { on "$2" ss -Hltn | grep -F "$1"; }
checksums() { find volume? -type f -exec cksum {} + | sort; }
register() { echo "$2" >record; mv record "names/db$1"; }

# take_THING N and give_THING N act on one host. prepare_THING N runs before its first boot.
take_address() { on "$1" ip addr flush dev eth0; }
give_address() { on "$1" ip addr add "$(<"names/db$1")/24" dev eth0; }

take_lease() { take_address "$1"; }
give_lease() { register "$1" "10.44.0.1$1"; give_address "$1"; }

# eth0 stands for the VPN. The default route has a public address, and leads nowhere.
prepare_vpn() {
	printf '10.44.0.%s db%s\n' 1 1 2 2 3 3 | grep -v "db$1" >>"hosts$1"
	on "$1" sh -ec "ip link add public type veth peer name provider; ip link set provider up; ip link set public up
		ip addr add 203.0.113.$1/24 dev public; ip route add default via 203.0.113.100"
}
take_vpn() { take_address "$1"; }
give_vpn() { give_address "$1"; }

take_route() { on "$1" ip route del 10.44.0.0/24; }
give_route() { on "$1" ip route add 10.44.0.0/24 dev eth0; }

take_name_server() { touch "silent/10.44.0.$1"; }
give_name_server() { rm "silent/10.44.0.$1"; }

take_host_name() { on "$1" sh -c 'echo localhost >/proc/sys/kernel/hostname'; echo 127.0.0.1 localhost >"hosts$1"; }
give_host_name() { on "$1" sh -c "echo db$1 >/proc/sys/kernel/hostname"; echo "127.0.1.1 db$1" >>"hosts$1"; }

take_volume() { on "$1" umount --lazy "$PWD/disk$1"; }
give_volume() { on "$1" mount --bind "$PWD/volume$1" "$PWD/disk$1"; }

prepare_directory() { below=/doozer; mkdir "volume$1$below"; }
take_directory() { take_volume "$1"; }
give_directory() { give_volume "$1"; }

# Only one host loses its files: the loss of most disks needs a forced recovery.
take_files() { [ "$1" != 1 ] || rm volume1/*; }
give_files() { :; }

prepare_certificate() { doozer cert certs "db$1" >/dev/null 2>&1; export DOOZER_TLSCA=$PWD/certs/ca.pem; }
take_certificate() { mv "certs/db$1" "certs/away$1"; }
give_certificate() { mv "certs/away$1" "certs/db$1"; }

# At a boot, another process has the port. A running node can lose it only to a firewall.
take_port() {
	if [ "$when" = gone ]; then
		on "$1" nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }; add rule inet t c tcp dport 8046 drop'
		return
	fi
	nsenter --target "${anchors[$1]}" --net python3 -c 'import signal, socket; s = socket.create_server(("", 8046)); signal.pause()' &
	squatters[$1]=$!
	eventually listens :8046 "$1"
}
give_port() { if [ "$when" = gone ]; then on "$1" nft delete table inet t; else kill "${squatters[$1]}"; fi; }

create_host() {
	mkdir "disk$1" "volume$1"
	echo 127.0.0.1 localhost >"hosts$1"
	unshare --net --uts --mount sh -ec "mount --bind hosts$1 /etc/hosts
		ip link add eth0 type veth peer name to$1 netns 1; ip link set lo up; ip link set eth0 up
		touch created$1; exec sleep infinity" &
	anchors[$1]=$!
	eventually test -e "created$1"
	ip link set "to$1" master hub up
	register "$1" "10.44.0.$1"
	give_address "$1"
	give_host_name "$1"
	give_volume "$1"
	if declare -F "prepare_$thing" >/dev/null; then "prepare_$thing" "$1"; fi
}

# supervise N NAME COMMAND... starts a service whenever it ends. As in the package, a node stays down after status 0 or 2.
supervise() {
	on "$1" bash -c 'while :; do
		"$@"
		status=$?
		[ "$1" != doozerd ] || echo "the node ended with exit status $status"
		[[ $1$status != doozerd[02] ]] || break
		sleep 1
	done' - "${@:3}" >>"$2$1.log" 2>&1 &
}

start_node() {
	local tls=
	[ "$thing" != certificate ] || tls="-tlscert certs/db$1/cert.pem -tlskey certs/db$1/key.pem -tlsca certs/db$1/ca.pem"
	supervise "$1" db $readme -journal "$PWD/disk$1$below/journal" -durable $tls
}

processes() { pgrep --ns "${anchors[$1]}" --nslist uts "${@:2}" | grep -vx "${anchors[$1]}"; }
has_stopped() { ! processes "$1" -x doozerd; }
stop_node() { kill $(processes "$1" -x doozerd); eventually has_stopped "$1"; }

boot() {
	: >"db$1.log"
	start_node "$1"
	supervise "$1" watch doozer watch -state /config
	supervise "$1" render doozer render /config "config$1"
	supervise "$1" hold doozer hold "/service/db$1" sleep 1001
	supervise "$1" elect doozer elect /master "db$1" sleep 1002
}

# cut_power succeeds when no process of any host is left.
cut_power() {
	local left
	left=$(each processes)
	[ -n "$left" ] || return 0
	kill -STOP $left
	kill -KILL $left
	return 1
}

services_run() {
	[ "$(doozer ls /service | wc -l)" = 3 ] && doozer get /master | grep db &&
		[ "$(pgrep -cxf 'sleep 1001') $(pgrep -cxf 'sleep 1002')" = '3 1' ]
}

# all_work VALUE writes at each host, and waits until every program has followed.
all_work() {
	local n
	for n in 1 2 3; do
		eventually ask $n put "/written/$1$n" yes
		echo "$1$n" >>acknowledged
	done
	eventually ask 1 put /config "$1"
	for n in 1 2 3; do
		eventually ask $n status
		eventually grep "$1" watch$n.log
		eventually grep "$1" config$n
		: <"/dev/tcp/$(<names/db$n)/8080"
		fails listens 203.0.113. $n
	done
	eventually services_run
}

# write_for SECONDS is the time of the fault. Only the real cluster has /config.
write_for() {
	local until=$((SECONDS + $1)) k=0
	while [ $SECONDS -lt $until ]; do
		k=$((k + 1))
		if doozer -timeout 1s get /config | grep value- && doozer -timeout 1s put /written/$k yes; then
			echo $k >>acknowledged
		fi >/dev/null 2>&1
		sleep 0.5
	done
}

ip link set lo up
ip link add hub address 02:00:00:00:00:01 type bridge
ip addr add 10.44.0.100/24 dev hub
ip link set hub up
mkdir names silent
python3 "$testdata/nameserver.py" 10.44.0.100 &
echo nameserver 10.44.0.100 >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
each create_host
each boot
all_work value-before

if [ "$when" = late ]; then
	eventually cut_power
	checksums >at-the-cut
	each "take_$thing"
	each boot
	each eventually logs_anything
	write_for 3
else
	each "take_$thing"
	write_for 12 # longer than a session lasts
fi
case "$thing $when" in
'volume late') for n in 1 2 3; do eventually ask $n status; done ;; # an empty cluster
'volume gone') # a restart would end the reads, too
	eventually shows 'leave this node running' 1
	fails grep 'restart that node' status
	;;
'directory late') each eventually logs 'mount its disk, and restart doozerd' ;;
esac
each "give_$thing"

case "$thing $when" in
'volume late')
	each eventually logs 'another cluster'
	checksums | diff at-the-cut -
	each eventually logs 'stop all nodes, and only then start them'
	each eventually shows 'stop all nodes, and only then start them'
	each stop_node
	checksums | diff at-the-cut -
	each start_node
	;;
'directory late')
	each eventually shows 'restart doozerd'
	for n in 1 2 3; do stop_node $n; start_node $n; done
	;;
'files gone')
	eventually logs 'journal.disk are missing.*restart' 1
	each eventually shows 'was cleared.*restart'
	stop_node 1
	start_node 1
	;;
'lease gone')
	each eventually logs 'is gone from this host.*restart doozerd'
	for n in 1 2 3; do stop_node $n; start_node $n; done
	;;
esac

all_work value-after
doozer ls /written >kept
if grep -vxFf kept acknowledged; then
	echo 'these acknowledged writes are lost'
	exit 1
fi
