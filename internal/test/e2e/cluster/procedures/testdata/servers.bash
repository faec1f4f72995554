# Usage: servers.bash DIR SERVER SIGNAL STARTER SEEN, in namespaces of its own. STARTER is alone, hold or elect,
# or hold-check or elect-check.
# Sends SIGNAL to a server while a client waits for it, and writes the outcome to the file SEEN. The work of the client
# lasts until there is a file named go.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO" >&2; tail -n 20 *log >&2' ERR
. "${0%/*}/exits.bash"
signal=$3 starter=$4 seen=$5 status=
ip link set lo up
mount -t tmpfs tmpfs /dev/shm
cd /dev/shm # which other users can reach
export no_proxy='*' LC_ALL=C
touch "$seen" log

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.1
	done
}
fails() { ! "$@"; }
prints() { [ "$("${@:2}")" = "$1" ]; }
note() { printf '%s=%s ' "$1" "$2" >>"$seen"; }
runs() { grep -qs '^State:.[^ZX]' "/proc/$1/status"; }

# start CHECK COMMAND... starts the server, whose id is then in the file pid.
start() {
	local doozer=() interval=5s
	[ "$signal" != TERM ] || interval=200ms
	local check=(-check "$1 && touch passed" -interval $interval)
	shift
	case $starter in
	hold) doozer=(doozer hold -ttl 60s /service/a) ;;
	elect) doozer=(doozer elect -ttl 60s /master a) ;;
	hold-check) doozer=(doozer hold -ttl 60s "${check[@]}" /service/a) ;;
	elect-check) doozer=(doozer elect -ttl 60s "${check[@]}" -startup 1h /master a) ;;
	esac
	"${doozer[@]}" sh -c 'echo $$ >pid; exec "$@"' sh "$@" >>log 2>&1 &
	main=$!
	[[ $starter != *-check ]] || eventually test -e passed
}

await_exit() {
	[ -z "$status" ] || return 0
	eventually fails runs $main
	wait $main && status=0 || status=$?
}

# send COMMAND... sends the signal, and waits until the command says that the server has reacted.
send() {
	if [ "$signal" = KILL ]; then
		kill -KILL "$(<pid)"
		await_exit
	else
		kill -"$signal" $main
		eventually "$@"
	fi
	# The stop lasts until a candidate with slower checks has given up.
	[[ $signal-$starter != TERM-*-check ]] || fails doozer elect -n -check false -interval 1s /control a true 2>/dev/null
}

note_client() {
	: >go
	eventually fails runs $client
	if wait $client; then note client served; else note client failed; fi
}

# note_status stops a server that has only reloaded.
note_status() {
	[ "$signal" != HUP ] || kill $main
	await_exit
	note status $status
}

sql() { psql -h 127.0.0.1 -p "$1" -U admin postgres -XAtqc "$2"; }
rows() { sql "$1" 'select count(*) from orders'; }

# A transaction is open. Unless the master crashes, the standby lags by more than the network buffers.
run_postgres() {
	local user=(setpriv --reuid nobody --regid nogroup --clear-groups) receiver standby
	PATH=$(ls -dv /usr/lib/postgresql/*/bin | tail -n 1):$PATH
	"${user[@]}" initdb -N -A trust -U admin a >init.log
	printf '%s\n' "unix_socket_directories = ''" 'shared_buffers = 8MB' 'wal_keep_size = 1GB' >>a/postgresql.conf
	start 'pg_isready -h 127.0.0.1 -p 5001' "${user[@]}" postgres -D a -p 5001
	eventually sql 5001 'create table orders (note text)'
	# A backend notices the death of its parent only while it sleeps.
	sql 5001 "do \$\$ begin
		while pg_stat_file('$PWD/compute', true) is null loop perform pg_sleep(0.1); end loop;
		raise notice 'computing';
		while pg_stat_file('$PWD/go', true) is null loop end loop;
		insert into orders values ('last');
	end \$\$" 2>client.log &
	client=$!
	eventually prints 1 sql 5001 "select count(*) from pg_stat_activity where wait_event = 'PgSleep'"
	"${user[@]}" env HOME=/ pg_basebackup -h 127.0.0.1 -p 5001 -U admin -D b -R -N -c fast
	"${user[@]}" postgres -D b -p 5002 2>standby.log &
	standby=$!
	eventually prints streaming sql 5002 'select status from pg_stat_wal_receiver'
	eventually prints streaming sql 5001 'select state from pg_stat_replication'
	receiver=$(sql 5002 'select pid from pg_stat_wal_receiver')
	[ "$signal" = KILL ] || kill -STOP "$receiver"
	sql 5001 "insert into orders select repeat('x', 1000) from generate_series(1, 20000)"
	[ "$signal" != KILL ] || eventually prints 20000 rows 5002
	: >compute
	eventually grep computing client.log

	send grep -E 'received (smart shutdown|SIGHUP)' log
	[ "$signal" != KILL ] || eventually fails runs "$receiver"
	note_client
	[ "$signal" = KILL ] || kill -CONT "$receiver"
	note_status
	prints t sql 5002 "select pg_promote(true, $patience)"
	note standby "$(rows 5002)"
	kill $standby
	eventually fails pgrep postgres
	"${user[@]}" postgres -D a -p 5001 2>again.log &
	eventually rows 5001
	note master "$(<said)"
}

redis() { redis-cli -e "$@" >/dev/null; }
is_blocked() { redis-cli info clients | grep blocked_clients:1; }
note_snapshot() { if runs "$1"; then note snapshot runs; else note snapshot ended; fi; }

# Half of the keys are not saved, a child writes a snapshot for ever, and a client waits for a list.
run_redis() {
	local child
	start 'redis-cli -e ping' redis-server --save 3600 1 --enable-debug-command yes
	eventually redis debug populate 1000 old
	redis save
	redis debug populate 1000 new
	redis config set rdb-key-save-delay 999999
	redis bgsave
	redis config set rdb-key-save-delay 0
	child=$(pgrep -P "$(<pid)")
	redis-cli -e blpop jobs 0 &>client.log &
	client=$!
	eventually is_blocked

	send true # Redis ignores SIGHUP
	case $signal in
	HUP) redis rpush jobs one; note_client; note_snapshot "$child" ;;
	TERM) note_client; eventually fails runs "$child"; note_snapshot "$child" ;;
	KILL) note_snapshot "$child"; kill -KILL "$child" 2>/dev/null || :; note_client ;;
	esac
	note_status
	redis-server >again.log &
	eventually redis-cli -e dbsize
	note keys "$(<said)"
}

# shop COMMAND writes a web application, which stores an order by the command.
shop() {
	cat >shop.py <<-END
		import os, subprocess, time
		os.system('echo >>workers')
		def application(request, respond):
		    if request['PATH_INFO'] == '/order':
		        open('begun', 'w').close()
		        while not os.path.exists('go'):
		            time.sleep(0.05)
		        subprocess.run('$1', shell=True, check=True)
		    respond('200 OK', [('Content-Length', '2')])
		    return [b'ok']
	END
}
gunicorn=(gunicorn --bind 127.0.0.1:8001 --workers 2 --timeout 0 --graceful-timeout "$patience" shop)

# await_shop PORT COUNT waits until COUNT workers have started in all, and the application answers. A worker of gunicorn
# loses the signals that come while it starts, so the answer of one worker is not enough.
await_shop() {
	eventually prints "$2 workers" wc -l workers
	eventually curl -fsS "127.0.0.1:$1/"
}

order() {
	await_shop "$1" 2
	curl -fsS "127.0.0.1:$1/order" &>client.log &
	client=$!
	eventually test -e begun
}

run_gunicorn() {
	: >orders
	shop 'echo >>orders'
	start 'curl -fsS 127.0.0.1:8001/' "${gunicorn[@]}"
	order 8001
	send grep 'Handling signal' log
	note_client
	[ "$signal" != HUP ] || await_shop 8001 4
	note_status
	note orders "$(wc -l <orders)"
}

# nginx waits for the answer of an application.
run_nginx() {
	local worker
	shop true
	"${gunicorn[@]}" 2>shop.log &
	cat >nginx.conf <<-END
		daemon off; pid nginx.pid; error_log stderr notice; events {}
		http {
			access_log access.log; $(printf '%s_temp_path temp; ' client_body proxy fastcgi uwsgi scgi)
			server { listen 127.0.0.1:8002; location / { proxy_pass http://127.0.0.1:8001; proxy_read_timeout 1h; } }
		}
	END
	start 'curl -fsS 127.0.0.1:8002/' nginx -e stderr -p "$PWD" -c nginx.conf
	order 8002
	worker=$(pgrep -P "$(<pid)")
	send grep -E 'gracefully shutting down|exited with code' log
	note_client
	note_status
	kill -QUIT "$worker" 2>/dev/null || : # the worker of a crashed master writes its log after its answer
	eventually fails runs "$worker"
	note logged "$(grep -c 'GET /order .* 200 ' access.log || :)"
}

# supervisord must stop the application first, and then the database in which that stores its last order.
run_supervisord() {
	shop 'redis-cli -e rpush orders one >/dev/null'
	cat >supervisord.conf <<-END
		[supervisord]
		nodaemon=true
		childlogdir=.
		[program:database]
		command=redis-server --appendonly yes
		priority=1
		startsecs=0
		[program:shop]
		command=${gunicorn[*]}
		priority=2
		startsecs=0
		stopwaitsecs=$patience
		stderr_logfile=shop.log
	END
	start 'curl -fsS 127.0.0.1:8001/' supervisord -c supervisord.conf
	eventually redis ping
	order 8001
	send grep 'Handling signal: term' shop.log
	note_client
	if [ "$signal" = HUP ]; then
		eventually prints 2 grep -c "spawned: 'shop'" log
		await_shop 8001 4
	fi
	note_status
	redis-server --appendonly yes --port 6380 >again.log &
	eventually redis-cli -e -p 6380 llen orders
	note orders "$(<said)"
}

if [ "$starter" != alone ]; then
	doozerd -w false 2>"$1/db1.log" &
	pids[1]=$!
	eventually doozer nop
fi
"run_$2"
