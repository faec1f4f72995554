# patroni.md, as the user postgres. That user needs a home and a copy of the programs.
mount -t tmpfs tmpfs /dev/shm
mkdir -m 755 /var/programs
cp "$(command -v doozer)" "$(command -v doozerd)" /var/programs
chmod 755 /var /var/programs/*
install -d -o postgres /var/home /var/other
versions=(/usr/lib/postgresql/*/bin)
installed="s,/usr/lib/postgresql/15/bin,${versions[-1]},"
account=(setpriv --reuid postgres --regid postgres --clear-groups env -i PATH=/var/programs:/usr/bin:/bin)

as=("${account[@]}" HOME=/var/home env -C /var)
either 'File exists' start.1 "$installed"$'\n$a export -p >exported'
grep -q 'File exists' out1 out2
. <(grep DOOZER_ /var/home/demo/exported | sed 's/^declare -x/export/')

# Another user cannot take the ports, and must not start databases.
as=("${account[@]}" HOME=/var/other env -C /var)
refused certificate start.1 "$installed; s/seq 60/seq 1/"
[ ! -e /var/other/demo/patroni.yml ]

as=("${account[@]}" HOME=/var/home env -C /var/home/demo)
has_replicas() { [ "$(grep -cs 'following a leader' /var/home/demo/pg?.log | grep -vc ':0$')" = 2 ]; }
eventually has_replicas || { tail /var/home/demo/*.log; false; }
either 'already exists' start.2
printed Leader
as+=(DOOZER_RWSECRET="$DOOZER_RWSECRET" DOOZER_TLSCA="$DOOZER_TLSCA")
both start.3
printed '^pg[123]$'
leader=$(<out1)
psql -X -h "127.0.0.${leader#pg}" -U postgres -c 'insert into t values (1)'
