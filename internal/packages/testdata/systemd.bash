# Usage: systemd.bash DIR DEBIAN PACKAGE NEXT
# Boots three hosts from the root directory DEBIAN, and follows install.md with the PACKAGE. NEXT is a later package.
units=$PWD/testdata/units.bash variables=$PWD/testdata/variables.bash
. testdata/network.bash
debian=$2 package=$3 next=$4 init=() machine=()

# Each systemd gets a control group of its own, below that of this script.
groups=$(findmnt -n --first-only -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)
groups=$(mktemp -d "$groups/doozer-test-XXXXXX")
mkdir disks
mount -t tmpfs tmpfs disks
finish() {
	local status=$? n
	for n in 1 2 3; do
		[ $status = 0 ] || on $n 'journalctl --no-pager -n 30 -u doozerd -u scheduler -u web -u upstream -u app -u app-env' || :
		kill -KILL "${init[n]-}" 2>/dev/null || :
	done
	eventually find "$groups" -depth -type d -delete
}
trap finish EXIT

# enter_root becomes systemd. The settings of the kernel and the devices of this machine are out of its reach.
enter_root() {
	cd "$1"
	mount -t proc proc proc
	mount --bind -o ro proc/sys proc/sys
	mount -t sysfs -o ro sysfs sys
	mount -t cgroup2 none sys/fs/cgroup
	mount -t tmpfs -o mode=755 tmpfs dev
	cp -a /dev/{null,zero,full,random,urandom,tty} dev
	mkdir -p dev/pts old
	mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
	ln -s pts/ptmx dev/ptmx
	pivot_root . old
	umount --lazy /old
	mount --make-rshared /
	exec setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-syslog,-audit_control,-audit_read \
		env -i container=test /lib/systemd/systemd
}
export -f enter_root

boot() {
	local group
	group=$(mktemp -d "$groups/db$1-XXXXXX")
	(
		echo 0 >"$group/cgroup.procs"
		exec nsenter --net="/run/netns/$1" unshare --cgroup --ipc --uts --mount --pid --fork \
			bash -ec "enter_root disks/root$1" </dev/null &>"console$1"
	) &
	machine[$1]=$!
	eventually grep . "/proc/$!/task/$!/children"
	init[$1]=$(xargs <said)
}

# on N COMMANDS runs commands as root, in its home directory.
on() {
	nsenter --target "${init[$1]}" --all env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin bash -ec "cd /root; $2" </dev/null
}

# twice N COMMANDS runs two copies at once with set -eu, in bash on host 2 and otherwise in dash. One may fail if it says
# that the other was in its way.
twice() {
	local k shell=dash passed=0 unclear=0 copies=()
	[ "$1" != 2 ] || shell=bash
	for k in 0 1; do
		on "$1" "$shell -euc ${2@Q}" >copy$k 2>&1 &
		copies+=($!)
	done
	for k in 0 1; do
		if wait "${copies[k]}"; then passed=1; else grep -qE 'Could not get lock|exists|No such file' copy$k || unclear=1; fi
	done
	[ $passed$unclear = 10 ] || { cat copy0 copy1; return 1; }
}

await_boot() { eventually on "$1" '[[ $(systemctl is-system-running) =~ running|degraded ]]'; }
process() { on "$1" 'systemctl show --value -p MainPID doozerd'; }

# The node must come up at the first attempt: a unit that keeps it from starting would restart it for ever.
restarts() { for k in 1 2 3; do on $k 'systemctl show --value -p NRestarts doozerd'; done | xargs; }
are_active() { for k in 1 2 3; do on $k 'systemctl is-active doozerd' || return; done; }
has_settled() { [ "$(restarts)" != '0 0 0' ] || are_active; }
check_cluster() {
	local n
	eventually has_settled
	[ "$(restarts)" = '0 0 0' ] || { echo "systemd has restarted the nodes: $(restarts) times"; return 1; }
	for n in 1 2 3; do eventually is_healthy db$n.example; done
}

eval "$(block run.md 'doozer cert')" &>/dev/null
eval "$(block run.md 'openssl rand')"
eval "$(block run.md 'export DOOZER_URI' | grep -o 'export .*')"

for n in 1 2 3; do
	root=disks/root$n
	mkdir $root disks/{upper,work}$n
	mount -t overlay overlay -o "lowerdir=$debian,upperdir=disks/upper$n,workdir=disks/work$n" $root
	network $n 10.44.0.$n
	echo db$n >$root/etc/hostname
	# The Debian installer gives the own name this address. db3 is set up by other means.
	sed "/db[12]/s/^10.44.0.$n .*/127.0.1.1 db$n.example/; s/db$n.example/& db$n/" hosts >$root/etc/hosts
	: >$root/etc/resolv.conf
	# db3 has its volume at the default directory.
	volume=$root$([ $n = 3 ] && echo /var/lib/doozer || echo /data)
	mkdir -p $volume disks/volume$n
	mount --bind disks/volume$n $volume
	cp certs/db$n.example/* "$package" "$next" $root/root
	boot $n
done

for n in 1 2 3; do
	await_boot $n
	# The page names the package for the most common processor.
	twice $n "$(block install.md 'apt install' | sed "s/_amd64/_$(dpkg --print-architecture)/")"
	block install.md DOOZERD_OPTIONS= |
		sed "/^DOOZER_RWSECRET/s/…/$DOOZER_RWSECRET/; /^DOOZER_ROSECRET/s/…/$DOOZER_ROSECRET/" \
			>>disks/root$n/etc/doozer/doozerd.conf
	if [ $n != 3 ]; then
		twice $n "$(block install.md ReadWritePaths=)"
		sed -i 's,/var/lib/doozer/journal,/data/doozer/journal,' disks/root$n/etc/doozer/doozerd.conf
	fi
	twice $n "$(block install.md 'systemctl enable')"
done
check_cluster
doozer put /written first >/dev/null

echo 'An ordinary user of a host reaches the cluster, and cannot read the key.'
as_nobody='setpriv --reuid nobody --regid nogroup --clear-groups'
[ "$(on 1 "DOOZER_ROSECRET=$DOOZER_ROSECRET $as_nobody doozer -tlsca /etc/doozer/ca.pem -a db1.example get /written")" = first ]
on 1 "$as_nobody test ! -r /etc/doozer/key.pem"

echo 'The units of systemd.md work as printed.'
. "$units"

echo 'The unit of scripts.md restarts one instance at a time, with the same values as doozer run.'
. "$variables"

echo 'Each host restarts its service.'
for n in 1 2 3; do
	before=$(process $n)
	on $n "timeout $patience systemctl restart doozerd"
	[ "$(process $n)" != "$before" ]
	check_cluster
	doozer -a db$n.example put /restarted/$n yes >/dev/null
done

echo 'All hosts reboot.'
for n in 1 2 3; do on $n 'systemctl --no-block reboot' || :; done # the command may end with its host
for n in 1 2 3; do
	eventually test ! -e "/proc/${init[n]}"
	wait "${machine[n]}" 2>/dev/null || :
done
for n in 1 2 3; do boot $n; done
for n in 1 2 3; do await_boot $n; done
check_cluster
[ "$(doozer get /written)$(doozer get /restarted/3)" = firstyes ]

echo 'An upgrade keeps the process and the settings.'
for n in 1 2 3; do
	before=$(process $n)
	on $n "apt-get install -qq ./${next##*/}" >said 2>&1 || { cat said; false; }
	on $n 'dpkg-query --show doozerd' | grep -q +next
	[ "$(process $n)" = "$before" ]
	on $n "timeout $patience systemctl restart doozerd"
	check_cluster
done
doozer put /written second >/dev/null

echo 'A removal stops the node, and keeps its journal.'
for n in 1 2 3; do
	before=$(process $n)
	on $n 'apt-get remove -qq -y doozerd' >said 2>&1 || { cat said; false; }
	on $n "test ! -e /proc/$before; test ! -e /usr/bin/doozerd"
	grep -rq second disks/volume$n
done

echo 'A purge deletes the secrets, and the data in the default directory, although that is a mount point.'
on 3 'apt-get purge -qq -y doozerd' >said 2>&1 || { cat said; false; }
on 3 'test ! -e /etc/doozer/doozerd.conf'
[ -z "$(ls -A disks/volume3)" ]
