# Usage: recipes.bash DIR SCRIPT SHELL, in namespaces of its own. DIR has the code blocks of the manual.
# Runs SCRIPT, which gives blocks to SHELL with set -eu. BLOCKS are one or more names of blocks, which run as one script.
# SED selects lines, or fills in placeholders.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO of ${BASH_SOURCE[0]##*/}, from lines ${BASH_LINENO[*]}" >&2' ERR
. "${0%/*}/exits.bash"
script=$(realpath "$2") shell=$(command -v "$3") source=$(realpath ../../../../..)
cd "$1"
ip link set lo up
for n in 1 2 3 4; do echo "127.0.0.1$n db$n.example"; done >hosts
printf '%s\n' '127.0.0.1 localhost' '127.0.0.21 ns1.example' '127.0.0.22 ns2.example' '127.0.0.31 old1.example' >>hosts
mount --bind hosts /etc/hosts
mkdir -p var/lib var/backups stubs
mount --bind var /var
export no_proxy='*' PATH=$PWD/stubs:$PATH
as=() # a command that runs the shell

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.2
	done
}
fails() { ! "$@"; }
has() { [ "$(doozer get -latest "$1")" = "$2" ]; }
program() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }
text() { cat $1 >/dev/null && sed -E "${2-}" $1; }

# once BLOCKS [SED] runs one copy.
once() {
	local commands
	commands=$(text "$@") && [ -n "$commands" ] && "${as[@]}" "$shell" -euc "$commands"
}

# copies BLOCKS [SED] starts two copies, with 1 and 2 in $copy. Their output goes to out1 and out2.
copies() {
	local commands n
	commands=$(text "$@") && [ -n "$commands" ] || return
	rm -f out1 out2
	for n in 1 2; do
		copy=$n "${as[@]}" "$shell" -euc "$commands" >out$n 2>&1 &
		running[n]=$!
	done
}
report() { echo "unexpected result of $*"; tail -n 20 out1 out2; return 1; }

# both BLOCKS [SED] runs two copies at once. Both must succeed.
both() {
	local status=0
	copies "$@" || return
	wait "${running[1]}" || status=$?
	wait "${running[2]}" || status=$?
	[ $status = 0 ] || report "$@"
}

# either ERROR BLOCKS [SED] runs two copies at once. One may fail, but only with a message that matches ERROR.
either() {
	local n passed=0 unclear=0
	copies "${@:2}" || return
	for n in 1 2; do
		if wait "${running[n]}"; then passed=1; else grep -qE -- "$1" out$n || unclear=1; fi
	done
	[ $passed$unclear = 10 ] || report "$@"
}

# A command says this if another one has changed its files first.
conflict='REV_MISMATCH|meanwhile|[Rr]epeat the command'

# one_serves BLOCKS [SED] starts two copies of a server. One must fail and say why. The other one is then $server.
taken='address already in use|in use by another|another process'
one_serves() {
	local n
	copies "$1" "s,(bin/)?doozerd ,exec &,; ${2-}" || return
	eventually one_has_ended || report "$@" || return
	if kill -0 "${running[1]}" 2>/dev/null; then n=2; else n=1; fi
	server=${running[3 - n]}
	keep_log "$server" out$((3 - n))
	fails wait "${running[n]}" && grep -qE "$taken" out$n && kill -0 "$server" || report "$@"
}
one_has_ended() { ! kill -0 "${running[1]}" || ! kill -0 "${running[2]}"; }

# refused ERROR BLOCKS [SED] must fail with a message that matches ERROR.
refused() {
	fails once "${@:2}" >refusal 2>&1 && grep -qE -- "$1" refusal || { echo "not refused with $*"; cat refusal; return 1; }
}

# printed PATTERN requires a line in the output of both copies.
printed() { grep -qE -- "$1" out1 && grep -qE -- "$1" out2 || report "$@"; }

crash() {
	local pid
	kill -KILL "$@"
	for pid; do wait "$pid" 2>/dev/null || :; done
}

# adopt BLOCKS [SED] runs two copies, and then takes over the variables that the first has exported.
adopt() {
	both "$1" $'$a export -p >exported$copy\n'"${2-}"
	. <(grep -E '(DOOZER|ETCDCTL)_' exported1 | sed 's/^declare -x/export/')
}

# at N is SED for a block that runs on host N. All hosts share one network and one disk.
at() { echo "s,/var/lib/doozer,&/$1,; s, (cert|key|ca).pem, certs/db$1.example/\\1.pem,g; s/doozerd /&-l db$1.example /"; }

# start N... starts nodes of the production cluster, with the further options in $options.
start() {
	local n
	for n; do
		mkdir -p /var/lib/doozer/$n
		"$shell" -euc "exec $(text start-the-nodes.2 "$(at $n); s/-durable/& ${options-}/; s/HOST/db$n.example/")" >>db$n.log 2>&1 &
		pids[n]=$!
	done
}
tolerates() { doozer -a "$1" status -json | grep '"tolerates":1'; }
tolerant() {
	local n
	for n; do eventually tolerates db$n.example; done
}

# applied returns when each host has the last write. A host checks a token against its own copy of the users.
applied() {
	local n
	for n in 1 2 3; do doozer -a db$n.example nop; done
}

# production starts the cluster of run.md. production.sh tests these steps.
production() {
	once create-certificates.1 >/dev/null 2>&1
	adopt 'create-secrets.1 connect.1' '/status/d'
	start 1 2 3
	tolerant 1 2 3
	ln -s certs/ca.pem .
}

. "$script"
