typed back-up-a-snapshot.1
doozer put /config/later yes
doozer grant billing -write /billing >/dev/null
doozer backup users.backup

# The drill needs none of the variables of the cluster, even if the backup has users.
drill() { env -i PATH="$PATH" TMPDIR="$PWD" "$1" -euc "$(sed "s,/var/backups/doozer-??,$2," restore-drill.1)"; }
for shell in dash bash; do
	drill $shell users.backup >found
	grep -qx /config/later found
done

# The drill takes the newest hourly backup, whatever its name.
cp users.backup /var/backups/doozer-00
cp users.backup /var/backups/doozer-23
touch -d '1 hour ago' /var/backups/doozer-??
cp /var/backups/doozer /var/backups/doozer-01
typed restore-drill.1 >found
grep -qx /config/precious found
fails grep -q later found

# Of two drills at once, one may find the port taken. It then fails, and never lists the files of the other backup.
{ drill dash users.backup >found1 2>said1 && grep -qx /config/later found1 && : >passed || [ ! -s found1 ]; } &
drill bash /var/backups/doozer >found2 2>said2 && grep -qx /config/precious found2 && : >passed || [ ! -s found2 ]
wait $!
[ -e passed ]
fails grep -q later found2

# With a bad backup, the drill fails, lists nothing, and names the file.
head -c -20 /var/backups/doozer >cut.backup
: >empty.backup
echo 'no backup' >text.backup
for shell in dash bash; do
	for bad in {empty,cut,text,missing}.backup; do
		fails drill $shell $bad >found 2>said
		[ ! -s found ]
		grep -qF $bad said
	done
done

# Copies of all volumes start beside the cluster, and later than its last write.
for n in 1 2 3; do cp -a disk$n disk$((n + 3)); done
doozer put /config/later 'after the copy'
list='4 5 6' start 4 5 6
for n in 4 5 6; do eventually prints before ask $n get /config/precious; done
crash 1 2 3
start 1 2 3
for n in 1 2 3; do eventually prints 'after the copy' ask $n get /config/later; done
crash 4 5 6
