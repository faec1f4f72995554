typed back-up-a-snapshot.1

# cron passes on only the variables of the crontab, and takes their values as text.
mapfile -t variables < <(sed -nE "s/THE-ADMINISTRATORS-SECRET/$DOOZER_RWSECRET/; s|/etc/doozer|$PWD/certs|; s/^ *(DOOZER_.*)/\1/p" back-up-a-snapshot.2)
mail=$(env -i PATH="$PATH" "${variables[@]}" sh -c "$(sed -nE 's/^ *5[ *]+//p' back-up-a-snapshot.2)" 2>&1)
echo "$mail"
[ -z "$mail" ]
doozer inspect /var/backups/doozer-??
doozer put /config/precious wrong
typed restore.1
[ "$(doozer get -latest /config/precious)" = before ]

# All disks are gone.
crash 1 2 3
rm -r disk?
start 1 2 3
tolerant
typed restore.1
[ "$(doozer get -latest /config/precious)" = before ]

crash 1 2 3
rm -r disk?
(on 2 "$(<start-from-a-backup.1)")
start 1 2 3
