# The production cluster with -etcd, and hosts 7, 8 and 9 for its clients. Host N has a network of its own with the
# address 10.0.0.N, and the directory /var/hostN.
mount -t tmpfs none /run
ln -s /run /var/run
chmod 755 /var
ip link add hub address 02:00:00:00:00:01 type bridge # by default, the address changes when a host dies
ip link set hub up
printf '%s\n' '127.0.0.1 localhost ns1.example' >hosts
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
options='-etcd HOST:2379' production

# on N COMMANDS runs a script at a host, whose only secret is $token.
on() {
	ip netns exec "host$1" env -C "/var/host$1" -u DOOZER_RWSECRET -u DOOZER_ROSECRET "DOOZER_URI=$DOOZER_URI&sk=$token" \
		"ADDRESS=10.0.0.$1" "$shell" -euc "$2"
}

# supervised N COMMAND restarts a command whenever it exits.
supervised() { on "$1" "while :; do $2 || :; sleep 1; done"; }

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
	on "$1" "$(text "$2" "${3-}; s/host7/host$1/; s/10.0.0.7/10.0.0.$1/")" &
}

# follows_health COMMAND... requires that a command prints the addresses of the healthy ones of hosts 7 and 8. Host 8 dies.
follows_health() {
	eventually lists '10.0.0.7 10.0.0.8' "$@"
	rm /var/host7/health
	eventually lists 10.0.0.8 "$@"
	crash "${pids[1]}"
	touch /var/host7/health
	eventually lists '10.0.0.7 10.0.0.8' "$@"
	dies 8
	eventually lists 10.0.0.7 "$@"
}
