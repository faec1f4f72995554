# Restarts with a new list replace a host without doozer member.
list='1 2 4'
start 4
eventually ask 4 get /config/precious
stop 3
eventually prints 'the disk of voter db[47].example:8046 does not count' ask 1 status
fails ask 1 status >/dev/null
for host in 1 2; do
	stop $host
	start $host
	eventually ask $host nop
done
