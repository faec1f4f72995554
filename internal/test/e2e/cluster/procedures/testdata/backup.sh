typed back-up-a-snapshot.1
[ -z "$(typed back-up-a-snapshot.2 's/^[ 0-9*]+//')" ]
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
