package e2e

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// habits has short conversations as clients in many languages hold them. Other tests hold most of the single facts, and
// these the sequences.
var habits = []row{
	{name: "checked before arguments", env: secrets("rw", "ro"), talk: `
		> GET    < err=OTHER detail="permission denied"
		> SET    < err=OTHER detail="permission denied"
		> DEL    < err=OTHER detail="permission denied"
		> WAIT   < err=OTHER detail="permission denied"
		> NOP    < err=OTHER detail="permission denied"
		> WALK   < err=OTHER detail="permission denied"
		> GETDIR < err=OTHER detail="permission denied"
		> STAT   < err=OTHER detail="permission denied"`},
	{name: "path always there, if only empty", talk: `
		> tag=0 verb=5 path=  < tag=0 rev=8
		> tag=0 verb=99 path= < tag=0
		> tag=0 verb=7 path=  < tag=0
		> tag=0 verb=20 path= < tag=0 value="$ID"`},
	{name: "an offset of 0 always there", talk: `
		> path=/a offset=0 tag=0 value=x rev=0 verb=2 < tag=0 rev=9
		> path=/a tag=0 verb=1                        < tag=0 rev=9 value="x"
		> path=/a verb=16                             < rev=9 len=1`},
	{name: "a name looked up at an earlier rev", talk: `
		> tag=0 REV                                       < tag=0 rev=8
		2> SET path=/ctl/ns/local/x rev=0 value=later     < rev=9
		> tag=0 GETDIR rev=8 path=/ctl/ns/local offset=0  < tag=0 path="$ID"
		> tag=0 GETDIR rev=8 path=/ctl/ns/local offset=1  < tag=0 err=RANGE
		> tag=0 GET path=/ctl/ns/local/$ID rev=8          < tag=0 rev=6 value="$ADDR"
		> tag=0 GETDIR rev=8 path=/ctl/ns/nobody offset=0 < tag=0 err=NOENT`},
	{name: "REV, then ACCESS with an empty token, open", talk: `
		> tag=0 REV               < tag=0 rev=8
		> tag=1 ACCESS value=     < tag=1
		> tag=2 SET path=/a rev=0 < tag=2 rev=9`},
	{name: "REV, then ACCESS with an empty token, rw set", env: secrets("rw", ""), talk: `
		> tag=0 REV                < tag=0 rev=8
		> tag=1 ACCESS value=      < tag=1
		> tag=2 GET path=/ctl/name < tag=2 rev=1 value="local"
		> tag=3 SET path=/a rev=0  < tag=3 err=OTHER detail="permission denied"`},
	{name: "ACCESS again on permission denied", env: secrets("rw", "ro"), talk: `
		> tag=1 GET path=/ctl/name < tag=1 err=OTHER detail="permission denied"
		> tag=2 ACCESS value=rw    < tag=2
		> tag=1 GET path=/ctl/name < tag=1 rev=1 value="local"`},
	{name: "rev omitted to clobber", talk: `
		> tag=1 SET path=/a value=x < tag=1 err=MISSING_ARG
		> tag=2 GET path=/a         < tag=2 rev=0 value=""`},
	{name: "clobbering by a huge rev", talk: `
		> tag=1 SET path=/a rev=4611686018427387904 value=x < tag=1 rev=9
		> tag=2 SET path=/a rev=9223372036854775807 value=y < tag=2 rev=10
		> tag=3 SET path=/a rev=-1 value=z                  < tag=3 rev=11
		> tag=4 DEL path=/a rev=9223372036854775807         < tag=4`},
	{name: "a guard that is the rev of the store", talk: `
		> tag=1 REV                        < tag=1 rev=8
		> tag=2 SET path=/s rev=8 value=x  < tag=2 rev=9
		2> SET path=/other rev=0           < rev=10
		> tag=3 REV                        < tag=3 rev=10
		> tag=4 SET path=/s rev=10 value=y < tag=4 rev=11
		2> SET path=/s rev=10 value=z      < err=REV_MISMATCH
		> tag=5 REV                        < tag=5 rev=12
		> tag=6 DEL path=/s rev=12         < tag=6
		> tag=7 DEL path=/s rev=12         < tag=7`},
	{name: "a tree deleted file by file, all by the rev of its listing", talk: `
		> SET path=/t/a rev=0 value=x      < rev=9
		> SET path=/t/b/c rev=0 value=y    < rev=10
		> STAT path=/t rev=10              < rev=-2 len=2
		> STAT path=/t/a rev=10            < rev=9 len=1
		> DEL path=/t/a rev=10             <
		> GETDIR path=/t offset=1 rev=10   < path="b"
		> GETDIR path=/t offset=2 rev=10   < err=RANGE
		> STAT path=/t/b rev=10            < rev=-2 len=1
		> GETDIR path=/t/b offset=0 rev=10 < path="c"
		> DEL path=/t/b/c rev=10           <
		> GETDIR path=/t/b offset=1 rev=10 < err=RANGE
		> STAT path=/t                     < rev=0 len=0`},
	{name: "waiting again from the event itself", talk: `
		> tag=1 WAIT path=/ns/master/m rev=0
		2> SET path=/ns/master/m rev=8 value=a < rev=9
		< tag=1 flags=4 rev=9 path="/ns/master/m" value="a"
		> tag=2 WAIT path=/ns/master/m rev=9   < tag=2 flags=4 rev=9 path="/ns/master/m" value="a"
		> tag=3 DEL path=/ns/master/m rev=9    < tag=3
		> tag=4 WAIT path=/ns/master/m rev=9   < tag=4 flags=4 rev=9 path="/ns/master/m" value="a"
		> tag=5 WAIT path=/ns/master/m rev=10  < tag=5 flags=8 rev=10 path="/ns/master/m" value=""
		> tag=6 WAIT path=/ns/master/m rev=10  < tag=6 flags=8 rev=10 path="/ns/master/m" value=""`},
	{name: "numbers taken by counting up", talk: `
		> GETDIR path=/n offset=0 rev=8  < err=NOENT
		2> GETDIR path=/n offset=0 rev=8 < err=NOENT
		> SET path=/n/0 rev=0 value=a    < rev=9
		2> SET path=/n/0 rev=0 value=b   < err=REV_MISMATCH
		2> SET path=/n/1 rev=0 value=b   < rev=11`},
	{name: "a blank token and a huge rev before all else", talk: `
		> tag=0 ACCESS value=                            < tag=0
		> tag=0 SET path=/eph rev=9999999999 value=name  < tag=0 rev=9
		> tag=0 SET path=/eph rev=9999999999 value=other < tag=0 rev=10`},
	{name: "a journal played back", talk: `
		> SET path=/a rev=-1 value=x < rev=9
		> DEL path=/gone rev=-1      <
		> SET path=/a rev=-1         < rev=11
		> GET path=/a                < rev=11 value=""`},
	{name: "telling missing, file and directory by rev", talk: `
		> tag=1 STAT path=/none     < tag=1 rev=0 len=0
		> tag=2 STAT path=/ctl/name < tag=2 rev=1 len=5
		> tag=3 STAT path=/ctl      < tag=3 rev=-2 len=4`},
	{name: "a write resent where its guard makes it safe", talk: `
		> SET path=/a rev=0 value=x
		> hangup
		2> WAIT path=/a rev=9        < flags=4 rev=9 path="/a" value="x"
		2> SET path=/a rev=8 value=x < err=REV_MISMATCH`},
	{name: "from history", talk: `
		> WAIT path=/ctl/name rev=1  < flags=4 rev=1 path="/ctl/name" value="local"
		> WAIT path=/ctl/** rev=2    < flags=4 rev=2 path="/ctl/node/$ID/addr" value="$ADDR"
		> WAIT path=/ctl/cal/* rev=1 < flags=4 rev=5 path="/ctl/cal/0" value="$ID"`},
	{name: "sets", talk: `
		> SET path=/a rev=0  < rev=9
		> WAIT path=/a rev=9 < flags=4 rev=9 path="/a" value=""`},
	{name: "a value at the limit", talk: `
		> SET path=/a rev=0 value=1048576*x < rev=9
		> GET path=/a                       < rev=9 value=1048576*x`},
	{name: "a value above ✱", talk: `
		> tag=1 SET path=/a rev=0 value=1048577*x < tag=1 err=OTHER detail~"1048576"
		> GET path=/a                             < rev=0 value=""
		> REV                                     < rev=8`},
	{name: "before NOENT and the like", flags: []string{"-hist", "3"}, talk: `
		> SET path=/a rev=0  < rev=9
		> SET path=/a rev=9  < rev=10
		> SET path=/a rev=10 < rev=11
		> SET path=/a rev=11 < rev=12
		> GETDIR path=/none offset=0 rev=1     < err=TOO_LATE
		> GETDIR path=/ctl/name offset=0 rev=1 < err=TOO_LATE
		> GETDIR path=/ctl offset=99 rev=1     < err=TOO_LATE
		> GET path=/ctl rev=1                  < err=TOO_LATE`},
	{name: "DEL below a file ✱", talk: `
		> SET path=/f rev=0 value=x < rev=9
		> DEL path=/f/a rev=-1      < err=NOTDIR
		> DEL path=/f/a/b rev=0     < err=NOTDIR
		> GET path=/f               < rev=9 value="x"`},
	{name: "DEL of a missing file with a guard below -1", talk: `
		> DEL path=/none rev=-2 < err=REV_MISMATCH
		> DEL path=/none rev=-3 < err=REV_MISMATCH`},
	{name: "NOP consumes no rev ✱", talk: `
		> NOP <
		> NOP <
		> REV < rev=8`},
	{name: "errors have tag and code and no other field", talk: `
		> tag=1 GET path=/ctl                    < tag=1 err=ISDIR
		> tag=2 SET path=/ctl/name rev=0 value=x < tag=2 err=REV_MISMATCH
		> tag=3 WAIT path=a rev=1                < tag=3 err=OTHER detail="invalid glob pattern: a"`},
	{name: "a write is seen by requests sent after its answer", talk: `
		> SET path=/a rev=0 value=x < rev=9
		> GET path=/a               < rev=9 value="x"
		> REV                       < rev=9
		> DEL path=/a rev=9         <
		> STAT path=/a              < rev=0 len=0
		> REV                       < rev=10`},
}

func testHabits(t *testing.T) { converse(t, habits) }

// A client gives up on a WAIT, uses its tag again, and must recognize the late answer.
func testGivenUpWait(t *testing.T) {
	n := start(t)
	c := dial(t, n.Addr)
	const rounds = 50
	for range rounds {
		assert.Equal(t, nil, c.Send("tag=0 WAIT path=/later rev=9"))
		assert.Equal(t, `tag=0 rev=0 value=""`, call(t, c, "tag=0 GET path=/later"))
	}
	assert.Equal(t, "rev=9", call(t, dial(t, n.Addr), "SET path=/later rev=0 value=x"))
	for range rounds {
		got, err := c.Recv()
		assert.Equal(t, nil, err)
		assert.Equal(t, `tag=0 flags=4 rev=9 path="/later" value="x"`, got)
	}
	assert.Equal(t, "tag=0 rev=9", call(t, c, "tag=0 REV"))
}

// A client with a connection to each member sends each request to the next one, and reads its writes at the rev of their
// answers.
func testRoundRobin(t *testing.T) {
	var conns []*raw.Conn
	for _, n := range three(t) {
		conns = append(conns, dial(t, n.Addr))
	}
	rev := int64(0)
	for i := range 60 {
		writer, reader := conns[i%len(conns)], conns[(i+1)%len(conns)]
		set := ask(t, writer, "tag=%d SET path=/r rev=%d value=%d", i, rev, i)
		assert.Equal(t, int64(0), set.Err)
		rev = set.Rev
		got := call(t, reader, "tag=%d GET path=/r rev=%d", i, rev)
		assert.Equal(t, fmt.Sprintf(`tag=%d rev=%d value="%d"`, i, rev, i), got)
	}
}

// testListedByCount asks STAT how long a directory is, and then for all of its
// entries at once, at that rev, while another empties it.
func testListedByCount(t *testing.T) {
	const files = 200
	n := start(t)
	c, writer := dial(t, n.Addr), dial(t, n.Addr)
	for i := range files {
		ask(t, writer, "SET path=/c/f%03d rev=0", i)
	}
	rev := ask(t, c, "REV").Rev
	assert.Equal(t, fmt.Sprintf("rev=-2 len=%d", files), call(t, c, "STAT path=/c rev=%d", rev))
	for i := range files / 2 {
		assert.Equal(t, nil, c.Send(fmt.Sprintf("tag=%d GETDIR path=/c offset=%d rev=%d", i, i, rev)))
	}
	for i := range files {
		ask(t, writer, "DEL path=/c/f%03d rev=-1", i)
	}
	for i := files / 2; i < files; i++ {
		assert.Equal(t, nil, c.Send(fmt.Sprintf("tag=%d GETDIR path=/c offset=%d rev=%d", i, i, rev)))
	}
	seen := map[string]bool{}
	for range files {
		got, err := c.Recv()
		assert.Equal(t, nil, err)
		seen[got] = true
	}
	for i := range files {
		want := fmt.Sprintf(`tag=%d path="f%03d"`, i, i)
		assert.T(t, seen[want], want)
	}
}
