# One host at a time has the floating address, whatever happens to the master.
. "${script%/*}/network.bash"
token=$(doozer grant web -write /web)
applied

# Each host records a rival that it finds when it sets the address. The file pause holds up its script.
ip=$(command -v ip)
program stubs/holders "for n in 7 8 9; do $ip -n host\$n -o addr show to 10.0.0.50 | sed \"s/.*/\$n/\"; done"
mkdir guard
program guard/ip "[ \$2 != replace ] || holders | grep -vx \${ADDRESS##*.} >>$PWD/rivals; exec $ip \"\$@\""
program guard/arping "echo \$1 >>calls; $(command -v arping) \"\$@\" || exit; while [ -e pause ]; do : >paused; sleep 0.1; done"

# A busy machine must not end a master, so the ttl is longer than in the manual.
for n in 7 8 9; do
	text a-floating-address.1 "s/^    //; 1s,.*,#!$shell," >/var/host$n/address.sh
	chmod +x /var/host$n/address.sh
	PATH=$PWD/guard:$PATH supervised $n elect "$(text a-floating-address.2 's/2s/5s/')"
done

# has_moved sets $master to the only host with the address, which must be another one. The address leads to that host.
master=none
has_moved() {
	local holder
	holder=$(holders)
	[[ $holder == [789] && $holder != "$master" ]] || return
	ip neigh show 10.0.0.50 | grep -F "$(ip netns exec "host$holder" cat /sys/class/net/eth0/address)" || { resolve; return 1; }
	master=$holder
}
# Only the first master is looked up. Later ones must announce themselves.
resolve() { [ $master != none ] || curl -s -m 1 10.0.0.50; }
eventually has_moved

for signal in TERM KILL; do
	restart $signal "$master" elect
	eventually has_moved
done

unplugged=$master
ip link set "to$unplugged" nomaster
eventually has_moved
ip link set "to$unplugged" master hub

# The master freezes between two renewals of the address. Its kernel still runs.
frozen=$master
: >/var/host$frozen/pause
eventually test -e /var/host$frozen/paused
# doozer resumes a stopped watchdog, so one round of signals may not be enough.
freeze_doozer() {
	local pid found=0
	for pid in $(ip netns pids "host$frozen"); do
		[ "/proc/$pid/exe" -ef "$(command -v doozer)" ] || continue
		grep -q '^State:.T' "/proc/$pid/status" || { kill -STOP "$pid"; found=1; }
	done
	return $found
}
eventually freeze_doozer
eventually has_moved

# The script resumes before doozer can kill it, and must leave the address to its successor.
rm /var/host$frozen/{calls,pause}
eventually grep -e -qD /var/host$frozen/calls

crash "${pids[1]}" "${pids[2]}"
eventually lists '' holders
lists '' cat rivals
