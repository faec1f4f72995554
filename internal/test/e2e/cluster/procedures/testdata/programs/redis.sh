# Redis keeps its keys, although an empty replica is the first in the queue.
. "${script%/*}/network.bash"
token=$(doozer grant db -write /db)
applied
export HOSTS='10.0.0.7 10.0.0.8 10.0.0.9'
redis() { redis-cli -e -h "10.0.0.$1" "${@:2}"; }
is() { redis "$1" role | grep -x "$2"; }
queued() { [ "$(doozer ls /db/master.line | wc -l)" = "$1" ]; }

# boot N [OPTIONS] starts Redis, and the two commands beside it.
boot() {
	install <(text a-master-for-a-database.1 's/^    //') "/var/host$1/promote.sh"
	on "$1" "redis-server --protected-mode no --repl-diskless-sync-delay 0 --replicaof 127.0.0.1 0 ${2-} >log" &
	eventually redis "$1" ping
	supervised "$1" "$(text a-master-for-a-database.2 '/elect/!d')" 2>>"elect$1" &
	supervised "$1" "$(text a-master-for-a-database.2 /elect/d)" &
}

boot 7
eventually is 7 master
seq -f 'set key%g 1' 1000 | redis 7 >/dev/null
boot 8 '--masteruser typo --masterauth typo'
eventually queued 1
boot 9
eventually queued 2
eventually lists 1000 redis 9 dbsize
lists 0 redis 8 dbsize

# The candidate waits for the dead host, so a replica would have time to follow it.
dies 7
eventually is 9 master
grep '10.0.0.9 has newer data' elect8
fails grep -E 'MASTER 10.0.0.8' /var/host9/log
redis 8 config set masterauth ''
eventually lists 1000 redis 8 dbsize

# A master whose check fails becomes a replica.
redis 9 acl setuser default -ping
eventually is 8 master
redis 8 set later 1
eventually lists 1001 redis 9 dbsize
is 9 slave
