package upgrade

import "testing"

// causeWords adds to diskWords. ends PROGRAMS OPTION... prints the deletions in a log, without their times.
const causeWords = `
	job() { PATH="$new:$PATH" ask $1 lock /lock/$2 true; }
	ends() { PATH="$1:$PATH" ask "${@:2}" -who '/lock/*' | grep deleted | cut -d ' ' -f 4-; }
	has() { [ $(ends $new 1 log -journal $dir/journal$1 | wc -l) = $2 ]; }
	plain='deleted  -  [0-9.]+:[0-9]+'
`

func TestCausesBeginWithTheLastHost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "-durable")
	sh(t, c, diskWords+causeWords+`
		up 1 $new; up 2 $new; up 3 $last; durable
		job 1 a; job 3 b
		for n in 1 2 3; do
			eventually has $n 2
			[ "$(ends $new 1 log -journal $dir/journal$n)" = "$(ends $last 3 log)" ]
		done
		[ $(ends $last 3 log | grep -Ec "$plain$") = 2 ]

		down 3; up 3 $new; durable
		has_cause() { job 1 c; ends $new 2 log | grep -Eq "$plain  the program finished with status 0$"; }
		eventually has_cause
		[ -z "$(ends $last 2 log | grep -Ev "$plain$")" ]`)
}
