# The journals move to a directory below the mount point, one host at a time. A lock is held meanwhile.
doozer lock -ttl 60s /job sh -c 'touch held; until [ -e moved ]; do sleep 0.2; done' &
holder=$!
eventually test -e held
lock=$(doozer get -latest -json /job)
fails grep '"rev":0' <<<"$lock"
edit='s|/var/lib/doozer/journal|/var/lib/doozer/doozer/journal|'
for host in 1 2 3; do
	stop $host
	mkdir disk$host/doozer
	mv disk$host/journal* disk$host/doozer/
	start $host
	eventually ask $host status
	[ "$(ls disk$host)" = doozer ]
done
[ "$(doozer get -latest -json /job)" = "$lock" ]
touch moved
wait $holder
for host in 1 2 3; do prints /config/precious ask $host log /config; done
