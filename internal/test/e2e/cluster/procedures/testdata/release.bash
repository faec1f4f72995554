# Usage: release.bash DIR SHELL, in namespaces of its own. DIR has the code blocks of the manual.
# Runs the pipeline of scripts.md with SHELL and set -eu, between two clusters with their own secrets. Production has TLS.
set -eEu
trap 'echo "failed: $BASH_COMMAND, in line $LINENO" >&2; tail -n 20 ./*.txt >&2' ERR
. "${0%/*}/exits.bash"
cd "$1"
shell=$(command -v "$2")
ip link set lo up
printf '127.0.0.2 staging1.example\n127.0.0.3 prod1.example\n' >hosts
mount --bind hosts /etc/hosts

eventually() {
	local until=$((SECONDS + patience))
	until "$@" >said 2>&1; do
		[ $SECONDS -lt $until ] || { echo "never: $*"; cat said; return 1; }
		sleep 0.1
	done
}
exits() { local status=0; "${@:2}" || status=$?; [ $status = "$1" ]; }
prints() { [ "$("${@:2}")" = "$1" ]; }

staging_secret=secret-of-staging-0123456789 prod_secret=secret-of-production-0123456789
staging() { DOOZER_URI="staging1.example&sk=$staging_secret" doozer "$@"; }
prod() { DOOZER_URI="prod1.example&sk=$prod_secret" DOOZER_TLSCA=prod-ca.pem doozer "$@"; }
state() { prod export -format json /config; }

doozer cert certs prod1.example >/dev/null
cp certs/ca.pem prod-ca.pem
DOOZER_RWSECRET=$staging_secret DOOZER_ROSECRET=read-$staging_secret doozerd -w false -l 127.0.0.2:8046 2>db1.log &
pids[1]=$!
start_prod() {
	DOOZER_RWSECRET=$prod_secret DOOZER_ROSECRET=read-$prod_secret doozerd -w false -l 127.0.0.3:8046 -journal journal \
		-tlscert certs/prod1.example/cert.pem -tlskey certs/prod1.example/key.pem -tlsca prod-ca.pem 2>>db2.log &
	pids[2]=$!
	eventually prod nop
}
start_prod
eventually staging nop
staging txn 'put /config/'{'port 81','db/host staging','mail/password hush-1','mail/api_key hush-2','flag on'} >/dev/null
prod txn 'put /config/'{'port 80','db/host prod','mail/password hush-3','mail/api_key hush-4','old 1'} >/dev/null
export STAGING_TOKEN
STAGING_TOKEN=$(staging grant ci -read /config)
reviewer=$(prod grant review -read /config)
deployer=$(prod grant deploy -write /config)

# The jobs find a doozer that records its command line.
mkdir bin
printf '#!/bin/sh\necho "$*" >>arguments.txt\nexec "%s" "$@"\n' "$(command -v doozer)" >bin/doozer
chmod +x bin/doozer

# job TOKEN BLOCK [SED] runs a block after the one with the variables.
job() {
	test -s "$2" &&
		PROD_TOKEN=$1 PATH=$PWD/bin:$PATH "$shell" -euc "$(cat between-two-clusters.1 "$2" | sed -E "${3-}")" >>output.txt 2>&1
}
review() { job "$reviewer" between-two-clusters.2 "$@" && cat review.txt >>output.txt; }
release() { job "$deployer" between-two-clusters.3 && echo 0 || echo $?; }
roll_back() { plan=$released job "$deployer" roll-back-a-release.1 && echo 0 || echo $?; }
twice() { "$@" & "$@"; wait $!; }
sorted() { "$@" | sort | xargs; }

before=$(state)
exits 2 review 's/exclude db/exclude bd/' # a failed preview approves nothing
prints 2 release
twice review 's/>review.txt/>>review.txt/'
review
prints 4 grep -cE '^(set /config/(port|flag|mail/api_key)|del /config/old)$' review.txt
exits 2 job "$reviewer" between-two-clusters.3
prints "$before" state

prod put /config/port 79 >/dev/null # a hotfix after the approval
before=$(state)
prints 1 release
prints "$before" state
review
staging put /config/port 82 >/dev/null
prints 1 release
prints "$before" state

review
released=$(sed -n '$s/.* -plan \([0-9a-f]*\) .*/\1/p' review.txt)
prints '0 1' sorted twice release
prints 1 release # the retry of a job keeps the record of the release
prints '82 on prod hush-2 hush-3' eval 'for name in port flag db/host mail/api_key mail/password old; do prod get /config/$name; echo; done | xargs'
review # a pipeline with nothing to do succeeds, and has nothing to roll back
prints 0 release
plan=$(sed -n '$s/.* -plan \([0-9a-f]*\) .*/\1/p' review.txt) exits 127 job "$deployer" roll-back-a-release.1

# After a restart, only the journal has the release. The cluster has another id, and its files have other revs.
prod put -sync /config/mail/password hush-5 >/dev/null
kill "${pids[2]}"
wait "${pids[2]}"
start_prod
prod put /config/flag hotfix >/dev/null
fixed=$(state)
prints 1 roll_back
prints "$fixed" state
prod put /config/flag on >/dev/null
[[ $(sorted twice roll_back) = '0 '[01] ]]
prints "${before/hush-3/hush-5}" state
prints 0 roll_back
prints "${before/hush-3/hush-5}" state

grep -q -e '-from staging1.example' arguments.txt
exits 1 grep -F -e hush- -e "$STAGING_TOKEN" -e "$reviewer" -e "$deployer" -e "$staging_secret" -e "$prod_secret" ./*.txt
