package cluster

import (
	"cmp"
	"path/filepath"
	"testing"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// A remedyCase causes a fault, waits for the words of a remedy, and does no more than these words say.
type remedyCase struct {
	name     string
	hosts    int            // that vote; 0 means 3. Two more are spares
	prepare  string         // precedes the first start, and the script; "" gives each host a disk
	corrupt  map[int]string // if set, all nodes crash before the script, and these hosts get other values in their journals
	lowLevel bool           // the script begins with a cluster below level 3: see lowerLevel
	script   string
	remain   string // the hosts that must be healthy afterwards; "" means 1 to 3
}

// Scripts for remedyCase.prepare.
const (
	onLoopback   = `net=127.${net#10.} yard=; ` // there, a node without -a does not wait for members that dial it
	withoutDisks = `:`
	withSecret   = `disks 1 2 3; export DOOZER_RWSECRET=write DOOZER_ROSECRET=read
		ask() { doozer -a "doozer:?ca=$(addr $1)&sk=write" "${@:2}"; }`
	withTLS           = `disks 1 2 3; [ -e ca.pem ] || certify 30 1 2 3`
	withoutPrivileges = `disks 1 2 3
		host() { echo nsenter --net=/run/netns/$yard$1 setpriv --bounding-set -dac_override,-dac_read_search; }`
	withoutEviction = `disks 1 2 3; flags="$flags -timeout 600"`
	withoutDurable  = `launch() { for n; do mkdir -p lazy.$n; run $n -a $(list 1 2 3) -journal $dir/lazy.$n/journal; done; }`
)

var remedyCases = []remedyCase{
	{name: "all locks are deleted", script: `
		rm disk.?/journal.lock
		for n in 1 2 3; do logs $n 'journal.lock is missing.*restart this node'; done
		for n in 1 2 3; do advises $n 'journal.lock is missing.*restart this node'; relaunch $n; done`},
	{name: "one mark is deleted", script: `
		rm disk.3/journal.disk
		logs 3 'journal.disk was deleted.*wait until the cluster has adopted this disk'`},
	{name: "one host loses its lock and its mark", script: `
		rm disk.3/journal.{lock,disk}
		advises 3 'journal.disk are missing.*restart this node, but only if the cluster still takes writes'
		ask 1 put /probe 1; relaunch 3`},
	{name: "all hosts lose both, and one is salvaged", script: `
		rm disk.?/journal.{lock,disk}
		advises 1 "journal.disk are missing.*run 'doozer backup', and see 'doozer help salvage'"
		ask 1 backup saved
		stop 1 2 3; doozer salvage $(best); launch 1 2 3`},
	{name: "all hosts lose both, and one escapes", script: `
		rm disk.?/journal.{lock,disk}
		advises 1 'doozer help escape'
		stop 2 3; retry ask 1 escape $(ask 1 self); launch 2 3
		advises 1 'restart this node, but only .* or after an escape'
		relaunch 1`},
	{name: "all marks are deleted", script: `
		rm disk.?/journal.disk
		advises 1 "journal.disk was deleted.*run 'doozer backup', and see 'doozer help salvage'"
		ask 1 backup saved
		stop 1 2 3; doozer salvage $(best); launch 1 2 3`},
	{name: "the journals have moved without their marks", script: `
		stop 1 2 3
		for n in 1 2 3; do mv disk.$n former.$n; disks $n; mv former.$n/journal disk.$n; done
		launch 1 2 3
		for n in 1 2 3; do advises $n 'journal.disk is missing.*stop doozerd, move all files that begin with its name too, and start it again'; done
		for n in 1 2 3; do stop $n; mv former.$n/journal* disk.$n; launch $n; done`},
	{name: "deleted journals give way to a backup", script: `
		ask 1 backup saved; crash 1 2 3; rm disk.?/journal; launch 1 2 3
		advises 1 'or copy a backup there'
		cp saved disk.1/journal`},
	{name: "deleted journals give way to an empty store", script: `
		ask 1 backup saved; crash 1 2 3; rm disk.?/journal; launch 1 2 3
		advises 1 'To start empty on purpose, stop doozerd and delete [^ ]*journal.disk on each host'
		stop 1 2 3; rm disk.?/journal.disk; launch 1 2 3
		well 1; ask 1 restore saved`},
	{name: "a journal is salvaged while the other hosts wait", script: `
		for value in victim later last; do ask 1 put /other $value; done
		stored last; crash 1 2 3; sed -i s/victim/viktim/ disk.[12]/journal; launch 1 2 3
		advises 1 "stop doozerd on the host with the newest journal, run 'doozer salvage [^ ]*' there, and start it again"
		stop 3; doozer salvage disk.3/journal; launch 3`},
	{name: "a durable host has the volume of another cluster", script: `
		crash 1 2 3; rm -r disk.3/*; alone 3; launch 1 2 3
		advises 3 'stop doozerd here, move away all files that begin with its journal.s name, and start it again'
		stop 3; mkdir away; mv disk.3/journal* away; launch 3`},
	{name: "a durable host runs a second cluster", script: `
		crash 1 2 3; rm -r disk.3/*; run 3; serving 3; ask 3 put /foreign 1; launch 1 2
		advises 1 'stop all nodes of the wrong one, move away all files that begin with their journals. names, and only then start them with a host of the right one in -a'
		stop 3; mkdir away; mv disk.3/journal* away; run 3 -a $(list 1 3)`},
	{name: "a foreign journal blocks a restart", prepare: withoutDurable, script: `
		crash 1 2 3; disks 3; alone 3; doozer salvage disk.3/journal; mv disk.3/journal lazy.3; rm -r disk.3; launch 1 2 3
		advises 1 'journals of different clusters: .*keep the one with your data. On the other host, stop doozerd, move away'
		stop 3; mkdir away; mv lazy.3/journal* away; launch 3`},
	{name: "an empty cluster has set the journal aside", prepare: withoutDurable, script: `
		crash 1 2 3; mv lazy.3 volume; rm -r lazy.?; start 1 2 3; well 1 2 3
		stop 3; rm -r lazy.3; mv volume lazy.3; launch 3
		advises 3 "which this one lacks: ([^ ]*) .*run 'doozer restore' with that file, on that host.* Afterwards, move the file away"
		ask 3 restore $match; mv $match away`},
	{name: "a durable host has another name", script: `
		stop 3; flags="$flags -c other" launch 3
		advises 3 'start doozerd with the release and the name \(-c\) that have written the journal'
		relaunch 3`},
	{name: "a host is started without its list", prepare: withoutDurable, script: `
		ask 1 put -sync /other synced; stored synced; crash 1 2 3; run 1 -l 127.0.0.1:0 -journal $dir/lazy.1/journal
		logs 1 'start each host with the addresses of all'
		ended 1; launch 1 2 3`},
	{name: "the lists differ", prepare: withoutDurable, script: `
		crash 1 2 3; launch 1; run 2 -a $(list 1 2 4) -journal $dir/lazy.2/journal
		advises 1 'start all hosts with the same -a'
		relaunch 2; launch 3`},
	{name: "most hosts are gone for good", prepare: withoutDurable, script: `
		crash 1 2 3; rm -r lazy.[23]; launch 1
		logs 1 'start this host with only the addresses that are left'
		stop 1; run 1 -a $(list 1) -journal $dir/lazy.1/journal; serving 1
		start 2 3; for n in 2 3; do ask 1 member add $(addr $n); done`},
	{name: "a durable voter is removed", hosts: 4, script: `
		crash 4; obey 1 'if you do not replace it, remove it'`},
	{name: "the slot of a voter is closed", hosts: 4, prepare: withoutDisks, script: `
		crash 4; obey 1 'if you do not replace it, close its slot'`},
	{name: "the disk of a voter is added", remain: "1234", script: `
		disks 4; run 4 -a $(list 1 2 3 4); serving 4; stop 3
		obey 1 'replaces a host, add it'
		launch 3`},
	{name: "only one host is durable", prepare: withoutDisks, script: `
		disks 1; relaunch 1
		advises 1 'restart the remaining hosts, one at a time, with -journal and -durable'
		for n in 2 3; do voting 1 2 3; disks $n; relaunch $n; serving $n; done
		advises 1 'most disks have'`},
	{name: "the quota is raised", prepare: `disks 1 2 3; flags="$flags -quota 1M"`, script: `
		exceed; advises 1 'restart the nodes one by one with more memory or a higher -quota'
		for n in 1 2 3; do flags="$flags -quota 8M" relaunch $n; serving $n; voting $n; done
		retry grow`},
	{name: "files are deleted for the quota", prepare: `disks 1 2 3; flags="$flags -quota 1M"`, script: `
		exceed; advises 1 'delete files that are no longer needed'
		for name in $(ask 1 ls /large); do ask 1 del /large/$name -1; done
		retry grow`},
	{name: "a host lists the ports of the WebView", prepare: `flags="$flags -w :8000"`, script: `
		run 4 -a $net.1:8000,$net.2:8000,$(addr 4)
		advises 4 'give -a the port of that node.s -l'
		stop 4; run 4 -a $(list 1 2 4); serving 4
		[ "$(ask 4 get /kept)" = precious ]`},
	{name: "a slot has never had a voter", prepare: withoutDisks, script: `
		ask 1 add /ctl/cal/3 </dev/null; obey 1 'if no host will take slot 3, close it'`},
	{name: "a host has no TLS", prepare: withTLS, script: `
		stop 3; mv cert3.pem away; launch 3
		logs 3 'with -tlscert if the members use TLS'
		mv away cert3.pem; relaunch 3`},
	{name: "a host in memory has another name", prepare: withoutDisks, script: `
		stop 3; flags="$flags -c other" launch 3
		logs 3 'restart the node that has not joined, with the other node.s cluster name'
		relaunch 3`},
	{name: "a cluster in memory is split by an escape", prepare: withoutDisks, script: `
		kill -STOP $(pid 1) $(pid 2); retry ask 3 escape $(ask 3 self); kill -CONT $(pid 1) $(pid 2)
		advises 1 'Decide whose data you keep, and restart doozerd on the hosts of the other one'
		crash 3; launch 3`},
	{name: "a durable cluster is split by an escape", script: `
		kill -STOP $(pid 1) $(pid 2); retry ask 3 escape $(ask 3 self); retry grep 'has taken over' log.3; kill -CONT $(pid 1) $(pid 2)
		advises 1 'Decide whose data you keep, and restart doozerd on the hosts of the other one. If they have journals, follow the remedy for split brain'
		advises 1 'stop all nodes of the wrong one, move away all files'
		stop 1 2; for n in 1 2; do mkdir away.$n; mv disk.$n/journal* away.$n; done; launch 1 2`},
	{name: "durable hosts were started alone", script: `
		crash 1 2 3; rm -r disk.?/*
		for n in 1 2 3; do run $n; done; serving 1 2 3; ask 1 put /kept precious
		logs 1 'for one cluster, start each host with the list of all.*back up the others, give them an empty journal directory'
		stop 1 2 3; rm disk.[23]/*; start 1 2 3
		advises 1 'Let observers vote until there are three voters: doozer .* member add '
		for n in 2 3; do ask 1 member add $(addr $n); done`},
	{name: "all journals differ", corrupt: map[int]string{2: "previous", 3: "precinct"}, script: `
		launch 1 2 3
		advises 1 "stop all hosts, .* run 'doozer salvage' on the right one, move the others away, and start the hosts again"
		stop 1 2 3; doozer salvage disk.1/journal; mv disk.2/journal away.2; mv disk.3/journal away.3; launch 1 2 3`},
	{name: "journals of synced writes have moved without their marks", prepare: withoutDurable, script: `
		ask 1 put -sync /other synced; stored synced; crash 1 2 3
		for n in 1 2 3; do mv lazy.$n former.$n; mkdir lazy.$n; mv former.$n/journal lazy.$n; done; launch 1 2 3
		advises 1 'with their disks .a moved journal needs the files beside it'
		stop 1 2 3; for n in 1 2 3; do mv former.$n/journal* lazy.$n; done; launch 1 2 3`},
	{name: "a host in memory has lost its list", prepare: withoutDisks, script: `
		kill -STOP $(pid 1); crash 2 3; run 3; serving 3; kill -CONT $(pid 1)
		logs 1 "save that by 'doozer backup' if you need it, and start this process again"
		ask 1 backup saved; crash 1; start 1 2; ask 3 restore saved
		for n in 1 2; do ask 3 member add $(addr $n); done`},
	{name: "all hosts have lost their secret", prepare: withSecret, script: `
		token=$(ask 1 grant operator -admin); stop 1 2 3; DOOZER_RWSECRET= DOOZER_ROSECRET= launch 1 2 3
		ask() { doozer -a "doozer:?ca=$(addr $1)&sk=$token" "${@:2}"; }
		advises 1 'start doozerd again with DOOZER_RWSECRET and DOOZER_ROSECRET'
		relaunch 1 2 3`},
	{name: "a separate journal may only read", prepare: withSecret, script: `
		stop 3; mv disk.3 lazy.3; run 3 -a $(list 1 2 3) -recover $dir/lazy.3/journal; record $DOOZER_ROSECRET
		retry anywhere 'or stop it and start doozerd with -journal'
		kill $(pid 4); gone $(pid 4); rm pid.4; stop 3; run 3 -a $(list 1 2 3) -journal $dir/lazy.3/journal`},
	{name: "another cluster expects a host in memory", prepare: onLoopback + withoutDisks, script: `
		crash 3; run 3
		retry logged 3 'expects this host: [^"]*Then start doozerd again with this option" option="([^"]*)"'
		stop 3; run 3 $match`},
	{name: "another cluster expects a durable host", prepare: onLoopback + `disks 1 2 3`, script: `
		crash 3; rm -r disk.3/*; run 3; retry ask 3 put /foreign 1
		logs 3 'expects this host: .*stop doozerd, move away all files that begin with its journal.s name, and start it with all hosts in -a'
		stop 3; mkdir away; mv disk.3/journal* away; launch 3`},
	{name: "another cluster expects a host with a journal", prepare: onLoopback + withoutDurable, script: `
		crash 3; rm -r lazy.3/*; run 3 -journal $dir/lazy.3/journal; retry ask 3 put -sync /foreign 1
		logs 3 'expects this host: .*stop doozerd, move away all files that begin with its journal.s name, and start it with all hosts in -a'
		stop 3; mkdir away; mv lazy.3/journal* away; launch 3`},
	{name: "a member was started for other hosts", script: `
		run 5 -a $(list 1); serving 5; disks 4; run 4 -a $(list 4 5)
		advises 1 'was started for other hosts.*Otherwise add a host of this cluster to its -a'
		stop 4; run 4 -a $(list 1 4 5); serving 4`},
	{name: "a slot that names no member is deleted", prepare: withoutEviction, script: `
		ask 1 put /ctl/cal/3 nobody; advises 1 'slot ([^ ]*) names "nobody", which is no member: empty or delete it'
		ask 1 del $match -1`},
	{name: "a slot that names no member is emptied", prepare: withoutEviction, script: `
		ask 1 put /ctl/cal/3 nobody; advises 1 'slot ([^ ]*) names "nobody", which is no member: empty or delete it'
		ask 1 set $match -1 </dev/null; obey 1 'if no host will take slot 3, close it'`},
	{name: "files block the level that a change of disks needs", lowLevel: true, remain: "124", script: `
		advises 1 'serves no client of etcd: .*/ctl/level: .*delete the files in it'
		disks 4; run 4 -a $(list 1 2 4); serving 4
		retry refuses 'run doozer upgrade first' ask 1 member replace $(addr 3) $(addr 4)
		retry refuses 'cannot be raised: /ctl/level: .*delete the files in it' ask 1 upgrade
		ask 1 del /ctl/level/file -1; retry ask 1 upgrade
		retry ask 1 member replace $(addr 3) $(addr 4); stop 3`},
	{name: "a host is replaced below level 3", lowLevel: true, remain: "124", script: `
		crash 3; disks 4; run 4 -a $(list 1 2 4); serving 4
		retry refuses 'If a host is down, restart the others in turn with the new list' ask 1 member replace $(addr 3) $(addr 4)
		for n in 1 2; do voting 1 2 4; stop $n; run $n -a $(list 1 2 4); serving $n; done
		voting 1 2 4; retry ask 1 del /ctl/level/file -1; retry ask 1 upgrade`},
	{name: "members ask clients for different secrets", prepare: withSecret + `; export DOOZER_PEERSECRET=peer`, script: `
		DOOZER_RWSECRET=other DOOZER_ROSECRET= relaunch 3
		advises 1 'start one of them again with the DOOZER_RWSECRET of the other'
		advises 1 'start it again with the same DOOZER_ROSECRET'
		relaunch 3`},
	{name: "a member asks clients for no certificate", script: `
		flags=${flags% -tlsclients} relaunch 3
		advises 1 'start it again with -tlsclients'
		relaunch 3; well 3; retry fails says 1 -tlsclients`,
		prepare: withTLS + `; flags="$flags -tlsclients"; export DOOZER_TLSCERT=cert1.pem DOOZER_TLSKEY=key1.pem`},
	{name: "an observer has no room", script: `
		for n in 1 2; do head -c 900000 /dev/zero | ask 1 set /large/$n -1; done
		run 4 -a $(list 1 2 3) -quota 1M; logs 4 'Give it more memory, or a higher -quota if it has enough'
		ended 4; run 4 -a $(list 1 2 3) -quota 8M
		[ "$(retry ask 4 get -latest /kept)" = precious ]; stop 4`},
	{name: "too few open files are allowed", prepare: `disks 1 2 3; flags="$flags -max-conns 300"`, script: `
		limited() { stop 3; (ulimit -n $1; start 3); }
		limited 256; logged 3 'raise the limit \(ulimit -n\), or lower -max-conns.* clients=([0-9]+)'
		flags="$flags -max-conns $match" limited 256; fails logged 3 ulimit
		limited 1024; fails logged 3 ulimit`},
	{name: "the DzNS remembers a dead cluster", prepare: withoutDisks, script: `
		ask 1 backup saved; crash 1 2 3; run 4 -c dzns; serving 4
		launch() { for n; do run $n -b "doozer:?ca=$(addr 4)"; done; }
		start 1; crash 1; launch 1
		retry logged 1 'if it is dead, delete ([^ ]*) at the DzNS and start again'
		ended 1; ask 4 del $match -1; start 1; start 2 3
		ask 1 restore saved; for n in 2 3; do ask 1 member add $(addr $n); done`},
	{name: "a host has the certificate of another authority", prepare: withTLS, script: `
		stop 3; mkdir other; dir=$dir/other certify 30 3; cp other/{cert,key}3.pem .
		run 3 -a $(list 1 2 3) -tlsca other/ca.pem
		logs 3 'give each node a valid certificate for the host in its -l, and put the CA of the other node into its -tlsca'
		cat ca.pem other/ca.pem >both; cp both other/ca.pem; mv both ca.pem`},
	{name: "clients list two clusters", script: `
		run 4; serving 4
		retry refuses 'give clients only the hosts of one cluster, in -a' doozer -a $(list 1 2 3 4) status
		retry doozer -a $(list 1 2 3) status`},
	{name: "late volumes are mounted", script: `
		crash 1 2 3; detach 1 2 3; start 1 2 3; well 1 2 3; attach 1
		advises 1 'mount all volumes, stop all nodes, and only then start them'
		attach 2 3; stop 1 2 3; launch 1 2 3`},
	{name: "late volumes are mounted host by host", script: `
		crash 1 2 3; detach 1 2 3; start 1 2 3; well 1 2 3; stop 1; attach 1; launch 1
		advises 1 'To keep this journal.s data, .*stop all nodes, mount their original volumes, and only then start them.*Only to give up'
		stop 1 2 3; attach 2 3; launch 1 2 3`},
	{name: "outdated disks return after a salvage", script: `
		ask 1 put /kept former; stored former; crash 1 2 3; detach 1 2; doozer salvage disk.3/journal
		start 1 2 3; well 1 2 3; ask 3 put /kept precious; stored precious; crash 1 2 3
		for n in 1 2; do rm -r disk.$n; mv volume.$n disk.$n; done; start 1 2; launch 3
		advises 3 'To keep this journal.s data.*see Split brain in repair.md'
		stop 1 2; for n in 1 2; do mv disk.$n away.$n; disks $n; done; launch 1 2
		advises 3 'doozer help salvage'
		stop 1 2 3; doozer salvage disk.3/journal; launch 1 2 3`},
	{name: "two journals are salvaged", script: `
		ask 1 put /kept former; stored former; crash 1; ask 2 put /kept precious; crash 2 3; rm -r disk.3/*
		doozer salvage disk.1/journal; doozer salvage -n disk.1/journal 2>said; grep 'already been salvaged' said
		doozer salvage disk.2/journal; launch 1 2 3
		advises 3 "salvaged on two hosts.*Keep the journal of $(addr 2). On the other host, stop doozerd, move away all files"
		stop 1; mkdir away; mv disk.1/journal* away; launch 1`},
	{name: "a host continues alone after an escape", script: `
		crash 2 3; rm -r disk.[23]/*; retry ask 1 escape $(ask 1 self)
		advises 1 'continue alone: restart this node with (-l [^ ]* -a [^ ]*) '
		stop 1; run 1 $match; retry ask 1 put /alone 1
		start 2 3; for n in 2 3; do ask 1 member add $(addr $n); done`},
	{name: "a lost host returns with an epoch that the escape has skipped", script: `
		cut 3 1; cut 3 2; crash 2; launch 2; retry ask 2 put /lost 1; crash 1 2; rm -r disk.2/*
		retry ask 3 escape $(ask 3 self); retry grep 'has taken over' log.3; heal 3; launch 1 2
		advises 3 "make sure that doozerd runs on $(addr 1) with the same -a list, and read its log"
		logs 1 'another history.*after an escape.*stop doozerd here, move away all files'
		advises 1 'another history.*stop doozerd here, move away all files that begin with its journal.s name, and start it again'
		stop 1; mkdir away; mv disk.1/journal* away; launch 1`},
	{name: "three of five hosts continue after an escape", hosts: 5, script: `
		crash 3 4 5; rm -r disk.[345]/*; retry ask 1 escape $(ask 1 self); launch 3
		advises 1 "restart the remaining nodes, one at a time, with -a $(list 1 2 3)"
		for n in 1 2 3; do voting 1 2 3; stop $n; run $n -a $(list 1 2 3); serving $n; done
		retry ask 1 put /probe 1
		for slot in $(ask 1 ls /ctl/cal); do [ "$(ask 1 get /ctl/cal/$slot)" ] || ask 1 del /ctl/cal/$slot -1; done`},
	{name: "a host is gone before a start from a backup", script: `
		ask 1 backup saved; crash 1 2 3; rm -r disk.?/*; cp saved disk.1/journal; launch 1 2
		advises 2 'start doozerd on .* Only if that host is gone permanently, restart the other nodes without it in -a'
		stop 1 2; for n in 1 2; do run $n -a $(list 1 2); done; retry ask 1 put /probe 1
		start 3; ask 1 member add $(addr 3)`},
	{name: "an evicted host takes its slot back", script: `
		run 4 -a $(list 1 2 3); serving 4; cut 3; voting 4; heal 3
		advises 1 "if $(addr 3) remains an observer, restart doozerd there"
		relaunch 3`},
	{name: "a late volume is unmounted", script: `
		ask 1 put /kept former; crash 1 2 3; detach 1 2 3; start 1 2 3; well 1 2 3; ask 1 put /kept precious; attach 3
		advises 3 'To keep the data that the nodes have now, unmount that volume'
		retry umount disk.3`},
	{name: "directories of journals are missing", script: `
		crash 1 2 3; detach 2; rm -r disk.[23]; launch 1
		for n in 2 3; do run $n -a $(list 1 2 3) -journal $dir/disk.$n/journal -durable; done
		for n in 2 3; do logs $n 'create the directory of the journal or mount its disk, and restart doozerd'; done
		disks 2 3; attach 2; crash 2 3; launch 2 3`},
	{name: "data that is only in memory outlives the restart for read-only journals", prepare: withoutDurable, script: `
		crash 1 2 3; rm -r lazy.?/*; trap 'umount --lazy lazy.? || :' EXIT
		for n in 1 2 3; do mount --bind -o ro lazy.$n lazy.$n; done
		launch 1 2 3; retry ask 1 put /kept precious
		advises 1 "Before you restart a node, run 'doozer backup'.* restore that file.*ReadWritePaths= of the unit, and restart the node"
		ask 1 backup saved; crash 1 2 3; retry umount lazy.?; launch 1 2 3
		well 1; ask 1 restore saved`},
	{name: "the last voter is gone for good", prepare: withoutDurable + `; flags="$flags -timeout 60"`, remain: "124", script: `
		stop 1; stop 2; cut 3; crash 3; launch 1 2
		advises 1 'accept the loss of its writes: restart the other hosts with doozerd -a ([^ ]*[0-9])'
		stop 1 2; for n in 1 2; do run $n -a $match -journal $dir/lazy.$n/journal; done; serving 1 2
		run 4 -a $(list 1 2 4) -journal $dir/journal; serving 4; ask 1 member add $(addr 4)`},
	{name: "the original of a copied disk is brought back", script: `
		crash 1 2 3; rm -r disk.2; cp -a disk.3 disk.2; launch 1 2
		advises 1 "bring back $(addr 3), which may still have the original"
		launch 3`},
	{name: "a disk moves on to an unused address", remain: "124", script: `
		crash 1 2 3; rm -r disk.2; mv disk.3 disk.2; launch 1 2
		advises 1 'move it to an address that the cluster has not used'
		stop 2; mv disk.2 disk.4; disks 2; run 4 -a $(list 1 2 4)
		advises 1 'restart doozerd with -a ([^ ]*) on each of these hosts that has another list, and start those that are down'
		stop 1; for n in 1 2; do run $n -a $match; done`},
	{name: "the journals get their permissions back", prepare: withoutPrivileges, script: `
		crash 1 2 3; chmod 0 disk.?/journal; launch 1 2 3
		for n in 1 2 3; do advises $n 'the owner and permissions of the journal.s files and directory'; done
		chmod u+rw disk.?/journal`},
	{name: "all files get their permissions back", prepare: withoutPrivileges, script: `
		crash 1 2 3; chmod 0 disk.?/journal*; launch 1 2 3
		for n in 1 2 3; do advises $n 'the owner and permissions of the journal.s files and directory, and restart doozerd'; done
		chmod u+rwX disk.?/journal*; relaunch 1 2 3`},
	{name: "a host introduces the first secret", script: `
		DOOZER_RWSECRET=first relaunch 3; logs 3 'introduce the first one with SECRET--or-none'
		DOOZER_RWSECRET=first--or-none relaunch 3`},
	{name: "a host introduces TLS", script: `
		mkdir tls; dir=$dir/tls certify 30 3; flags="$flags -tlscert tls/cert3.pem -tlskey tls/key3.pem -tlsca tls/ca.pem"
		relaunch 3; logs 3 'To introduce TLS host by host, add -tlsplain'
		flags="$flags -tlsplain" relaunch 3`},
	{name: "a separate journal gets the secret for writing", prepare: withSecret, script: `
		stop 3; mv disk.3 lazy.3; run 3 -a $(list 1 2 3) -recover $dir/lazy.3/journal; record $DOOZER_ROSECRET
		retry anywhere 'give doozer journal the administrator.s secret there'
		kill $(pid 4); gone $(pid 4); record $DOOZER_RWSECRET`},
}

// remedyWords adds to adviceWords.
const remedyWords = `
	trap 'echo "failed: $BASH_COMMAND" >&2' ERR
	list() { local n; for n; do addr $n; done | paste -sd,; }
	stop() { local n; for n; do kill $(pid $n); done; ended "$@"; }
	relaunch() { stop "$@"; launch "$@"; }
	retry() {
		local until=$((SECONDS + patience))
		until "$@"; do
			[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; } >&2
			sleep 0.3
		done
	}
	well() { retry tolerant "$@"; }
	stored() { local file; for file in {disk,lazy}.?; do [ ! -d $file ] || retry grep -qs $1 $file/journal; done; }

	# advises N PATTERN waits for a remedy in the status of a host, and sets $match to the first group. obey runs its command.
	says() { ask $1 -timeout 2s status >said 2>&1 || :; [[ $(tr -s '\n ' ' ' <said) =~ $2 ]] && match=${BASH_REMATCH[1]-}; }
	advises() { retry says "$@"; }
	obey() { advises $1 "$2: doozer"; eval "$(grep -m1 -A1 "$2" said | tail -n 1)"; }

	# logged N PATTERN is like says, for the log of the newest process. refuses PATTERN COMMAND... looks at an error.
	logged() { [[ $(tail -c +$(($(<from.$1) + 1)) log.$1) =~ $2 ]] && match=${BASH_REMATCH[1]-}; }
	refuses() { fails "${@:2}" &>said && [[ $(tr -s '\n ' ' ' <said) =~ $1 ]]; }

	# record SECRET runs a separate journal for host 3. The journal may follow any member, so anywhere asks all.
	record() { (exec doozer -a "doozer:?ca=$(addr 3)&sk=$1" journal lazy.3/journal &>log.4) & echo $! >pid.4; }
	anywhere() { says 1 "$1" || says 2 "$1" || says 3 "$1"; }

	# detach N... turns disks into volumes that are not mounted. attach N... mounts them until the script ends.
	detach() { local n; for n; do mv disk.$n volume.$n; disks $n; done; }
	attach() { local n; trap 'umount --lazy disk.? || :' EXIT; for n; do mount --bind volume.$n disk.$n; done; }

	# alone N leaves the journal of another cluster on a disk.
	alone() { run $1; serving $1; ask $1 put /foreign 1; stop $1; }
	best() { for n in 1 2 3; do doozer salvage -n disk.$n/journal; done | sort -nk7 | awk 'END { print $1 }'; }
	grow() { head -c 50000 /dev/zero | ask 1 set /large/$RANDOM -1; }
	exceed() { while grow; do :; done; }
`

// After each remedy, all hosts have the data, and the cluster survives the loss of a host.
func TestRemedies(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for _, r := range remedyCases {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			need.Programs(t, "jq", "openssl", "setpriv")
			needHosts(t)
			r.run(t)
		})
	}
}

func (r remedyCase) run(t *testing.T) {
	founders := max(r.hosts, 3)
	c, err := New(bins, Options{Hosts: founders + 2, Founders: founders, Flags: testFlags})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		c.Close()
	}()
	words := adviceWords + remedyWords + cmp.Or(r.prepare, `disks $(seq $founders)`) + "\n"
	c.sh(t, words+`start $(seq $founders); well $(seq $founders); ask 1 put /kept precious; stored precious`)
	if r.lowLevel {
		lowerLevel(t, c, words)
	}
	if r.corrupt != nil {
		c.sh(t, words+`crash $(seq $founders)`)
	}
	for n, value := range r.corrupt {
		replaceValue(t, filepath.Join(c.File("disk", n), "journal"), "precious", value)
	}
	c.sh(t, words+r.script+`
		set -- `+spaced(cmp.Or(r.remain, "123"))+`
		well "$@"
		for n; do [ "$(retry ask $n get -latest /kept)" = precious ]; done
		crash $1; retry ask $2 put /after 1`)
}

// lowerLevel restarts three durable hosts from a backup in which [store.LevelPath] is a directory, as releases before
// level 3 allowed.
func lowerLevel(t *testing.T, c *Cluster, words string) {
	c.sh(t, words+`ask 1 backup saved; crash 1 2 3; rm -r disk.?/*`)
	rewriteJournal(t, filepath.Join(c.dir, "saved"), func(r *journal.Record) {
		r.Key = nil
		if r.Path == store.LevelPath {
			r.Path += "/file"
		}
	})
	c.sh(t, words+`for n in 1 2 3; do cp saved disk.$n/journal; done; start 1 2 3
		has_spare() { [[ $(ask $1 status -json 2>/dev/null) == *'"tolerates":1'* ]]; } # the level is a problem, so no host is well
		for n in 1 2 3; do eventually has_spare $n; done`)
}
