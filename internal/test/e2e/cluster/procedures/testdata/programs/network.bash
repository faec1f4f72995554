# The production cluster with $options, and hosts 7, 8 and 9 for its clients. Host N has a network of its own with the
# address 10.0.0.N, and the directory /var/hostN.
mount -t tmpfs none /run
ln -s /run /var/run
chmod 755 /var
ip link add hub address 02:00:00:00:00:01 type bridge # by default, the address changes when a host dies
ip link set hub up
printf '%s\n' '127.0.0.1 localhost' '10.0.0.9 ns1.example' >hosts
ip addr add 10.0.0.100/24 dev hub # the first address is the source of the script's requests, so no node may have it
for n in 1 2 3; do
	ip addr add 10.0.0.$n/24 dev hub
	echo "10.0.0.$n db$n.example" >>hosts
done
for n in 7 8 9; do
	mkdir -m 777 /var/host$n
	ip netns add host$n
	ip link add to$n type veth peer name eth0 netns host$n
	ip link set to$n master hub up
	ip netns exec host$n sh -ec "ip link set lo up; ip addr add 10.0.0.$n/24 dev eth0; ip link set eth0 up"
	echo "10.0.0.$n host$n" >>hosts
done
production

# on N COMMANDS runs a script at a host, whose only secret is $token.
on() {
	ip netns exec "host$1" env -C "/var/host$1" -u DOOZER_RWSECRET -u DOOZER_ROSECRET "DOOZER_URI=$DOOZER_URI&sk=$token" \
		"ADDRESS=10.0.0.$1" "$shell" -euc "$2"
}

# supervised N NAME COMMAND starts a command at a host, and restarts it whenever it exits.
supervised() { on "$1" "while :; do $3 & echo \$! >>$2.pids; wait \$! || :; sleep 1; done" & }
pid_of() { tail -n 1 "/var/host$1/$2.pids"; }

# restart SIGNAL N NAME ends a supervised command, and returns when its successor has started.
restart() {
	local pid
	pid=$(pid_of "$2" "$3")
	kill "-$1" "$pid" || : # it may have exited by itself
	eventually fails lists "$pid" pid_of "$2" "$3"
}

# dies N cuts the link first, so that no process of the host can end its session.
dies() {
	local processes
	ip link set "to$1" nomaster
	while processes=$(ip netns pids "host$1") && [ -n "$processes" ]; do kill -KILL $processes 2>/dev/null || :; done
}

# lists WORDS COMMAND... requires that the distinct lines of a command are these, in order.
lists() {
	local lines
	lines=$("${@:2}" | sort -u | paste -sd ' ')
	echo "$lines"
	[ "$lines" = "$1" ]
}

# serve N BLOCK [SED] runs the line of host 7 with the name and address of host N. Its ./web answers with that address.
serve() {
	program "/var/host$1/web" 'exec python3 -m http.server 8080 2>/dev/null'
	echo "10.0.0.$1" | tee "/var/host$1/health" >"/var/host$1/index.html"
	supervised "$1" web "$(text "$2" "${3-}; s/host7/host$1/; s/10.0.0.7/10.0.0.$1/")"
}

# follows_health COMMAND... requires that a command prints the addresses of the healthy ones of hosts 7 and 8.
follows_health() {
	eventually lists '10.0.0.7 10.0.0.8' "$@"
	rm /var/host7/health
	eventually lists 10.0.0.8 "$@"
	touch /var/host7/health
	eventually lists '10.0.0.7 10.0.0.8' "$@"
}

# start_traefik starts Traefik at host 9, with the configuration on standard input.
start_traefik() {
	cat - <(echo 'global: {checkNewVersion: false, sendAnonymousUsage: false}') >/var/host9/traefik.yml
	supervised 9 traefik traefik
}

# proxied prints the responses to four requests through Traefik, and any errors.
proxied() { curl -sS -m 10 -w '\n' -H 'Host: web.example' 'http://10.0.0.9/?[1-4]' 2>&1 | grep .; }
