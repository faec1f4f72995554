# The recoveries of repair.md.
production
doozer put /precious before
once back-up-a-snapshot.1
both split-brain.1
printed '^/precious$'

refused 'a majority of the voters answers' force-a-new-cluster.1
refused 'stop doozerd' disaster-recovery.2 "$(at 3)"
doozer -a db3.example nop
crash "${pids[1]}" "${pids[2]}"
eventually either 'majority of the voters answers|by themselves' force-a-new-cluster.1
rm -r /var/lib/doozer/[12]
start 1 2
tolerant 1 2 3
has /precious before

crash "${pids[@]}"
rm -r /var/lib/doozer/[12]
echo 'no journal' >/var/lib/doozer/journal
refused /var/lib/doozer/journal disaster-recovery.1
refused /var/lib/doozer/journal disaster-recovery.2
either 'stop doozerd' disaster-recovery.1 "$(at 3)"
grep 'is readable up to rev' out1 out2
cp /var/lib/doozer/3/journal original
either 'stop doozerd|before-salvage' disaster-recovery.2 "$(at 3)"
cmp original /var/lib/doozer/3/journal.before-salvage

# The second copy may also begin when the first has ended.
once disaster-recovery.2 "$(at 3)" || :
doozer log -journal /var/lib/doozer/3/journal.before-salvage
cmp original /var/lib/doozer/3/journal.before-salvage
start 1 2 3
tolerant 1 2 3
has /precious before

doozer put /precious later
crash "${pids[@]}"
rm -r /var/lib/doozer/?/*
cp /var/backups/doozer /var/backups/doozer-14
either 'File exists|No such file' start-from-a-backup.1 "$(at 2); s/sudo //; s/-o doozer/-o $UID/"
start 1 2 3
tolerant 1 2 3
has /precious before
