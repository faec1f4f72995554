# The faults that every recipe must survive. Each function runs a command during its fault, and then repairs the cluster.
. "${script%/*}/network.bash"

with_killed_node() {
	crash "${pids[1]}"
	"$@"
	start 1
	tolerant 1 2 3
}

# with_silent_host N COMMAND... imitates a power loss: the host's packets are dropped, so it closes no connection.
with_silent_host() {
	nft -f - <<-END
		table ip silence {
			chain incoming { type filter hook input priority 0; ip daddr 10.0.0.$1 drop; }
			chain outgoing { type filter hook output priority 0; ip saddr 10.0.0.$1 drop; }
		}
	END
	crash "${pids[$1]}"
	"${@:2}"
	nft delete table ip silence
	start "$1"
	tolerant 1 2 3
}

# A client may be connected to any host, so each host takes a turn.
with_each_host_silent() {
	local n
	for n in 1 2 3; do with_silent_host $n "$@"; done
}

before_the_cluster() {
	crash "${pids[@]}"
	"$@"
	start 1 2 3
	tolerant 1 2 3
}

# under_requests REQUEST COMMAND... repeats a request before, during and after a command. No request may fail. The file
# requests gets a line for each.
under_requests() {
	rm -f finished
	: >requests
	until [ -e finished ]; do
		if "$1" >response 2>&1; then echo ok; else echo "failed: $(<response)"; fi >>requests
		sleep 0.05
	done &
	local client=$!
	eventually has_more_requests_than 0
	"${@:2}"
	eventually has_more_requests_than "$(wc -l <requests)"
	touch finished
	wait $client
	fails grep -vx ok requests
}
has_more_requests_than() { [ "$(wc -l <requests)" -gt "$1" ]; }
