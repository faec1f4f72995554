package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// An outage has three scripts. After end, the cluster must serve. After repair, all hosts are back. The variable all names
// the hosts, and a, b and c name them in an order that changes.
type outage struct {
	name               string
	hosts              int // at least
	begin, end, repair string
}

var kinds = []outage{
	{"all are killed", 1, "signal KILL $all", "launchDoozerd $all", ""},
	{"all are stopped", 1, "signal TERM $all", "launchDoozerd $all", ""},
	{"all are killed, two return", 3, "signal KILL $all", "launchDoozerd $a $b", "launchDoozerd $c"},
	{"one is unreachable, another crashes", 3, "cut $a; signal KILL $b", "launchDoozerd $b", "heal $a"},
	{"a power cut: no connection is closed", 1, "for n in $all; do cut $n; done; signal KILL $all", "heal $all; launchDoozerd $all", ""},
	{"disks fail, then all are killed", 1, "for n in $all; do prlimit --fsize=1 --pid $(pid $n); done", "signal KILL $all; launchDoozerd $all", ""},
	{"a rolling restart", 3, "", "for n in $a $b $c; do signal TERM $n; serve $n; done", ""},
}

const functions = cluster.EtcdFunctions + `
signal() {
	local n name=$1
	shift
	kill -$name $(for n; do pid $n; done)
	ended "$@"
}
`

func (s *site) runOutages() error {
	possible := slices.DeleteFunc(slices.Clone(kinds), func(k outage) bool {
		lacksWires := strings.Contains(k.begin, "cut ") && !cluster.HaveHosts()
		return k.hosts > s.hosts || lacksWires || !strings.Contains(k.name, s.only)
	})
	if len(possible) == 0 {
		return fmt.Errorf("no possible outage has %q in its name", s.only)
	}
	for i := range s.outages {
		k, round := possible[i%len(possible)], i/len(possible)
		var down, up time.Duration
		if s.down > 0 { // each kind comes with the longest time, with half of it, and with none
			down, up = s.down*time.Duration(2-round%3)/2, s.ttl/3
		}
		fmt.Fprintf(s.out, "%s %2d. %s: ", time.Now().Format(time.TimeOnly), i+1, k.name)
		if err := s.runOutage(k, i, down, up); err != nil {
			return err
		}
	}
	if s.down > 0 {
		s.pause(s.ttl * 5 / 4) // a lease that nobody has renewed since the last outage expires now
	}
	return s.ctx.Err()
}

func (s *site) runOutage(k outage, turn int, down, up time.Duration) error {
	script := func(text string) func() error {
		return func() error {
			_, err := s.cluster.Sh(fmt.Sprintf("%sall=$(seq $founders) a=%d b=%d c=%d\n%s", functions, turn%3+1, (turn+1)%3+1, (turn+2)%3+1, text))
			return err
		}
	}
	begin, givenUp := time.Now(), s.givenUp()
	if err := script(k.begin)(); err != nil {
		return err
	}
	if k.begin != "" {
		s.pause(down - time.Since(begin))
	}
	back := time.Since(begin)
	if err := inTurn(script(k.end), s.awaitWrite); err != nil {
		return err
	}
	length := time.Since(begin)
	fmt.Fprintf(s.out, "down for %.1f s, over after %.1f s\n", back.Seconds(), length.Seconds())
	s.pause(up)
	if n := s.givenUp() - givenUp; n > 0 && length < releasedPatience {
		return fmt.Errorf("%d watches of earlier releases have exited", n)
	} else if n > 0 {
		fmt.Fprintf(s.out, "    %d watches of earlier releases have reached their own timeout, and resume with -r\n", n)
	}
	return inTurn(s.ctx.Err, script(k.repair), script("serving $all; voting $all"))
}
