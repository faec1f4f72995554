typed back-up-a-snapshot.1
doozer put /config/later yes
doozer grant billing -write /billing >/dev/null
doozer backup users.backup

# The drill needs none of the variables of the cluster, even if the backup has users.
drill() { env -i PATH="$PATH" TMPDIR="$PWD" bash -c "$(sed "s,/var/backups/doozer,$1," restore-drill.1)"; }
drill users.backup | grep -x /config/later
typed restore-drill.1 >found
grep -qx /config/precious found
fails grep -q later found

# With a damaged backup, the drill fails, lists nothing, and shows the log.
truncate -s -20 /var/backups/doozer
fails drill /var/backups/doozer >found 2>said
[ ! -s found ]
grep -q journal said

# Copies of all volumes start beside the cluster, and later than its last write.
for n in 1 2 3; do cp -a disk$n disk$((n + 3)); done
doozer put /config/later 'after the copy'
list='4 5 6' start 4 5 6
for n in 4 5 6; do eventually prints before ask $n get /config/precious; done
crash 1 2 3
start 1 2 3
for n in 1 2 3; do eventually prints 'after the copy' ask $n get /config/later; done
crash 4 5 6
