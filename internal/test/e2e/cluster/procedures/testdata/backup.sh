typed back-up-a-snapshot.1

# cron passes on only the variables of the crontab, and takes their values as text.
mapfile -t variables < <(sed -nE "s/THE-ADMINISTRATORS-SECRET/$DOOZER_RWSECRET/; s|/etc/doozer|$PWD/certs|; s/^ *(DOOZER_.*)/\1/p" back-up-a-snapshot.2)
job=$(sed -nE 's/^ *5[ *]+//p' back-up-a-snapshot.2)
cron() { env -i PATH="$PATH" "${variables[@]}" "${@:2}" "$1" -euc "$job" 2>&1; }
cron dash >mail1 &
cron bash >mail2
wait $!
fails grep '' mail1 mail2

# A failure is mailed, and leaves the last backups intact.
for shell in dash bash; do
	cron $shell 'DOOZER_URI=db1.example&sk=wrong' | grep 'permission denied'
done
for file in /var/backups/doozer-??; do doozer inspect "$file"; done
doozer put /config/precious wrong
typed restore.1
[ "$(doozer get -latest /config/precious)" = before ]

# All hosts are gone.
crash 1 2 3 $observer
rm -r disk?
start 1 2 3 $observer
tolerant
typed restore.1
[ "$(doozer get -latest /config/precious)" = before ]

crash 1 2 3
stop $observer # step 2
rm -r disk?
cp /var/backups/doozer /var/backups/doozer-14
(on 2 "$(sed "s/sudo //; s/-o doozer/-o $UID/" start-from-a-backup.1)")
start 1 2 3 $observer
