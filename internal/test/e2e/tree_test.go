package e2e

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func testTree(t *testing.T) {
	converse(t, []row{
		{name: "directories appear", talk: `
			> SET path=/x/y/z rev=0 value=v < rev=9
			> STAT path=/x                  < rev=-2 len=1
			> STAT path=/x/y                < rev=-2 len=1
			> GETDIR path=/x offset=0       < path="y"
			> GET path=/x/y                 < err=ISDIR`},
		{name: "empty directories vanish", talk: `
			> SET path=/x/y/z rev=0   < rev=9
			> SET path=/x/f rev=0     < rev=10
			> DEL path=/x/y/z rev=9   <
			> STAT path=/x/y          < rev=0 len=0
			> STAT path=/x            < rev=-2 len=1
			> DEL path=/x/f rev=10    <
			> STAT path=/x            < rev=0 len=0
			> GETDIR path=/x offset=0 < err=NOENT`},
		{name: "a vanished directory's name may be a file", talk: `
			> SET path=/x/y/z rev=0        < rev=9
			> DEL path=/x/y/z rev=9        <
			> SET path=/x rev=0 value=file < rev=11
			> GET path=/x                  < rev=11 value="file"
			> GET path=/x/y/z rev=9        < rev=9 value=""`},
		{name: "a deleted file's name may be a directory", talk: `
			> SET path=/x rev=0   < rev=9
			> DEL path=/x rev=9   <
			> SET path=/x/y rev=0 < rev=11
			> STAT path=/x        < rev=-2 len=1`},
		{name: "all may be deleted", talk: `
			> DEL path=/ctl/name rev=-1              <
			> DEL path=/ctl/node/$ID/hostname rev=-1 <
			> DEL path=/ctl/node/$ID/version rev=-1  <
			> DEL path=/ctl/ns/local/$ID rev=-1      <
			> DEL path=/ctl/node/$ID/writable rev=-1 <
			> WAIT path=/ctl/name rev=9              < flags=8 rev=9 path="/ctl/name" value=""`}, // the node writes its own again
		{name: "SET below a file, however deep", talk: `
			> SET path=/f rev=0 value=x    < rev=9
			> SET path=/f/a rev=0          < err=NOTDIR
			> SET path=/f/a/b/c/d/e rev=-1 < err=NOTDIR
			> SET path=/f/a rev=-9         < err=NOTDIR
			> GET path=/f                  < rev=9 value="x"`},
		{name: "DEL of a missing file", talk: `
			> DEL path=/none rev=0                       <
			> DEL path=/none rev=-1                      <
			> DEL path=/none rev=7                       <
			> DEL path=/no/where rev=9223372036854775807 <
			> STAT path=/no                              < rev=0 len=0
			> WAIT path=/none rev=9                      < flags=8 rev=9 path="/none" value=""
			> WAIT path=/no/** rev=9                     < flags=8 rev=12 path="/no/where" value=""`},
		{name: "values come back as they went in", talk: `
			> SET path=/a rev=0 value="\x00"     < rev=9
			> GET path=/a                        < rev=9 value="\x00"
			> SET path=/a rev=-1 value=1048576*x < rev=10
			> GET path=/a                        < rev=10 value=1048576*x
			> SET path=/a rev=-1 value=2990*y    < rev=11
			> STAT path=/a                       < rev=11 len=2990
			> WAIT path=/a rev=10                < flags=4 rev=10 path="/a" value=1048576*x`},
		{name: "below ctl err before it exists ✱", talk: `
			> SET path=/ctl/err/x rev=0    < err=NOTDIR
			> GET path=/ctl/err            < rev=9 value="not a directory"
			> DEL path=/ctl/err rev=9      <
			> DEL path=/ctl/err/x rev=-1   < err=NOTDIR
			> SET path=/ctl/err/x/y rev=-1 < err=NOTDIR
			> STAT path=/ctl/err           < rev=12 len=15`},
		{name: "names are not normalised", talk: `
			> SET path=/a/../b rev=0 value=x < rev=9
			> GET path=/b                    < rev=0 value=""
			> GETDIR path=/a offset=0        < path=".."
			> SET path=/a/. rev=0            < rev=10
			> GETDIR path=/a offset=0        < path="."
			> SET path=/A rev=0              < rev=11
			> STAT path=/a                   < rev=-2 len=2`},
	})
}

// testOrder writes files in every which way and lists them.
func testOrder(t *testing.T) {
	c := dial(t, start(t).Addr)
	for _, o := range []struct{ files, request, want string }{
		{"/n/ab /n/b /n/a.b /n/10 /n/.x /n/a /n/B /n/a-b /n/9 /n/-x", "GETDIR path=/n", "-x .x 10 9 B a a-b a.b ab b"},
		{"/m/b/x /m/a.b /m/a/x /m/a-b/x", "GETDIR path=/m", "a a-b a.b b"},
		{"/t/b /t/ab /t/a.b /t/a-b /t/a/y/z /t/a/x", "WALK path=/t/**", "/t/a/x /t/a/y/z /t/a-b /t/a.b /t/ab /t/b"},
		{"", "WALK path=/t/*", "/t/a-b /t/a.b /t/ab /t/b"},
		{"", "WALK path=/t/a**", "/t/a/x /t/a/y/z /t/a-b /t/a.b /t/ab"},
		{"", "WALK path=/t/a/y/z", "/t/a/y/z"},
		{"", "WALK path=/t/a", ""},
		{"", "WALK path=/t/none", ""},
	} {
		for path := range strings.FieldsSeq(o.files) {
			ask(t, c, "SET path=%s rev=0", path)
		}
		assert.Equal(t, o.want, strings.Join(list(t, c, o.request), " "), o.request)
	}
	for _, request := range []string{"GETDIR path=/t", "WALK path=/t/**"} {
		for _, offset := range []int{-1, -1 << 31, 7, 1<<31 - 1} {
			assert.Equal(t, "err=RANGE", call(t, c, "%s offset=%d", request, offset), request, offset)
		}
	}
}
