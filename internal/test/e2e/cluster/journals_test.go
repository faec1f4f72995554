package cluster

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

const signalFunction = `
signal() {
	local n name=$1
	shift
	kill -$name $(for n; do pid $n; done)
	ended "$@"
}
`

// withJournals runs a script on three hosts with -journal, but without -durable. begin LIST N... starts nodes.
func withJournals(t *testing.T, script string) {
	t.Parallel()
	c, err := New(bins, Options{Hosts: 3, Flags: "-w false"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = c.Sh(signalFunction + `
		all=$(addr 1),$(addr 2),$(addr 3)
		begin() { for n in "${@:2}"; do run $n -a $1 -journal "$dir/journal.$n"; done; }
		begin $all 1 2 3; serving 1 2 3; voting 1 2 3
		for n in 1 2 3; do logs $n 'begins with rev'; done
		rev=$(doozer put /file kept)
		signal TERM 1; signal TERM 2
		set -x
	` + script)
	if err != nil {
		t.Fatal(err, c.Logs())
	}
}

func TestCleanShutdownOfAllHostsLosesNothing(t *testing.T) {
	withJournals(t, `
		signal TERM 3
		begin $all 1 2 3; serving 1 2 3; voting 1 2 3
		for n in 1 2 3; do [[ $(ask $n -r $rev wait /file) = "/file $rev set"* ]]; done
		! doozer stat /ctl/suspended
		echo changed | doozer set /file $rev

		signal KILL 1 2 3
		begin $all 1 2 3; serving 1 2 3
		doozer stat /ctl/suspended`)
}

func TestStatusNamesUnreachableVoterAndOverride(t *testing.T) {
	need.Slow(t)
	needHosts(t)
	withJournals(t, `
		cut 3
		begin $all 1 2
		logs 2 'has left a running cluster'
		advises() { [[ $(ask $1 status 2>&1) =~ "may still run on $(addr 3)".*"doozerd -a "([^\ ]*[0-9]) ]]; }
		eventually advises 1
		list=${BASH_REMATCH[1]}
		signal TERM 1 2
		begin $list 1 2; serving 1 2
		[ "$(ask 1 get /file)" = kept ]`)
}
