# Usage: scripts.bash DIR, in namespaces of its own. DIR has the code blocks of the manual.
# Runs the examples of scripts.md with sh, at one node. Small scripts stand in for nginx and the reader's programs.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO" >&2' ERR
cd "$1"
ip link set lo up
mkdir bin nginx
PATH=$PWD/bin:$PATH

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.1
	done
}

# typed BLOCK [SED] runs a block. SED selects lines, or fills in placeholders.
typed() { test -s "$1" && sh -c "$(sed -E "s,/etc/nginx,nginx,; ${2-}" "$1")"; }
exits() { local status=0; "${@:2}" || status=$?; [ $status = "$1" ]; }
has() { [ "$(doozer get "$1")" = "$2" ]; }
exists() { doozer stat "$1" >/dev/null 2>&1; }
program() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }

# Without a node, the counter fails instead of looping.
exits 2 typed read-modify-write.1 's/doozer rev/& -timeout 0.2s/' 2>/dev/null

doozerd -w false 2>db1.log &
eventually doozer nop

counters=()
for n in 1 2 3 4; do
	for _ in 1 2 3; do typed read-modify-write.1; done >"counts.$n" 2>&1 &
	counters+=($!)
done
for pid in "${counters[@]}"; do wait "$pid"; done
[ "$(sort -n counts.*)" = "$(seq 12)" ]

value=db2 typed a-safe-retry.1
has /db/primary db2

program bin/nginx 'if [ "$1" = -t ]; then ! grep bad "$3" >>refused; else cat nginx/*.conf >>loaded; fi'
doozer put /web/nginx.conf first
typed a-reloader.1 &
eventually grep first loaded
doozer put /web/nginx.conf bad
eventually grep bad refused
[ "$(<nginx/nginx.conf)" = first ]
doozer put /web/nginx.conf second
eventually grep second loaded

program bin/curl 'exit 0'
program web 'exec sleep 1000'
program promote.sh 'doozer get /db/master >master'
typed a-service-or-a-master.1 '/hold/!d' &
typed a-service-or-a-master.1 '/elect/!d'
[ "$(<master)" = 10.0.0.5:5432 ]
typed a-reloader.2 &
eventually grep 'server 10.0.0.7:8080;' loaded

doozer put /flags/dark on
typed a-reloader.3 >changes &
eventually grep -x 'set /flags/dark: on' changes
doozer del /flags/dark -1
eventually grep '^del /flags/dark' changes

program deploy.sh 'mkdir deploying || exit 9; until [ -e done ]; do sleep 0.1; done; rmdir deploying; exit 3'
exits 3 typed a-deploy-lock.1 &
first=$!
eventually test -d deploying
exits 3 typed a-deploy-lock.1 &
second=$!
exits 75 typed a-deploy-lock.1 's/10m/1s/'
: >done
wait $first
wait $second

program nightly.sh 'echo ran >>nights'
job='/DOOZER_URI/d; s/^[ 0-9*]+//; s/30s/1h/'
typed a-cron-job.1 "$job" &
eventually test -s nights
exits 75 typed a-cron-job.1 "$job"
[ "$(<nights)" = ran ]

printf '%s\n' DB_HOST=db1 "GREETING='\$(touch evaluated) there'" >.env
typed variables-for-a-program.1
program bin/show 'echo "$DB_HOST $GREETING"'
[ "$(typed variables-for-a-program.2 's,./web$,show,')" = 'db1 $(touch evaluated) there' ]
exits 2 typed variables-for-a-program.2 's,/env/web,/env,; s,./web$,show,'

commit() { git -C origin add -A && git -C origin -c user.name=a -c user.email=a@example.org commit -qm change; }
git init -q origin
echo 1 | tee origin/kept >origin/dropped
commit
git clone -q origin checkout
typed a-directory-from-git.1 | grep 'set /config/dropped'
exits 2 exists /config
typed a-directory-from-git.2
echo 2 >origin/kept
rm origin/dropped
commit
typed a-directory-from-git.2
doozer export /config copy
diff -r -x .git origin copy
exits 2 exists /config/.git

# The job of an older commit is slow, and that of a newer one starts meanwhile. The newer one must win.
deploy() { $1 -euc "$(sed "s/checkout/$2/g" a-directory-from-git.2)"; }
waits_or_is_done() { exists /lock/config.line || [ -e done ]; }
git clone -q origin second
program checkout/.git/hooks/post-merge ": >$PWD/pulled; until [ -e $PWD/resume ]; do sleep 0.1; done"
for shell in dash bash; do
	rm -f pulled resume done
	echo older $shell | tee origin/kept >origin/debug
	commit
	deploy $shell checkout & older=$!
	eventually test -e pulled
	echo newer $shell >origin/kept
	rm origin/debug
	commit
	{ deploy $shell second && : >done; } & newer=$!
	eventually waits_or_is_done
	: >resume
	wait $older
	wait $newer
	has /config/kept "newer $shell"
	exits 2 exists /config/debug
	[ -z "$(deploy $shell second 2>&1)" ] # cron sends no mail
	exits 128 deploy $shell missing 2>/dev/null
done

typed a-file-that-expires.1 's/sleep 3600/sh -c "until [ -e hour ]; do sleep 0.1; done"/'
eventually has /maintenance 'disk swap on db2'
: >hour
eventually exits 2 exists /maintenance
typed a-file-that-expires.2 | grep 'in maintenance'
exits 1 typed a-file-that-expires.2 's/\+ 3600/- 1/'
