# The master moves to the last standby of the queue, and no other host becomes the master on the way.
. "${script%/*}/network.bash"
token=$(doozer grant scheduler -write /scheduler)
applied

has_standbys() { [ "$(doozer ls /scheduler/master.line | wc -l)" = "$1" ]; }
candidate() {
	program "/var/host$1/scheduler" "echo $1 >>$PWD/masters; exec sleep 1000"
	supervised "$1" elect "unshare --uts sh -ec 'echo host$1 >/proc/sys/kernel/hostname; exec $(text a-master.1 "s/10.0.0.5/10.0.0.$1/")'"
}
candidate 7
eventually lists 7 cat masters
fails once move-the-master-to-a-chosen-host.1
candidate 9
eventually has_standbys 1

# While the chosen host is no standby, nothing changes.
fails once move-the-master-to-a-chosen-host.1
doozer sessions -json | fails grep '"marked":true'

# The shell into which an operator has pasted the block stays open.
once move-the-master-to-a-chosen-host.1 '1s/^/set +e; /; $s/$/\necho open/' | grep -x open

candidate 8
eventually has_standbys 2
once move-the-master-to-a-chosen-host.1
eventually lists '7 8' cat masters
eventually has_standbys 2
has /scheduler/master 10.0.0.8
fails once move-the-master-to-a-chosen-host.1
lists '7 8' cat masters
