# Sourced by each script that starts nodes, with DIR in $1. When the script ends, each node that has ended gets its exit
# status appended to its log. A test that fails prints the end of each DIR/db*.log.
pids=()       # the node that logs to dbN.log must be in pids[N]
other_pids=() # see keep_log
log_dir=$1

# keep_log PID FILE registers a node that logs to another file. The script may then delete FILE.
keep_log() {
	ln "$2" "$log_dir/db-pid$1.log"
	other_pids+=("$1")
}

# log_exit PID LOG does nothing if the process still runs.
log_exit() {
	local status=0
	if kill -0 "$1" 2>/dev/null; then return 0; fi
	wait "$1" 2>/dev/null || status=$?
	echo "the node ended with exit status $status" >>"$log_dir/$2"
}

log_exits() {
	local n pid
	for n in "${!pids[@]}"; do log_exit "${pids[n]}" "db$n.log"; done
	for pid in "${other_pids[@]}"; do log_exit "$pid" "db-pid$pid.log"; done
}
trap log_exits EXIT
