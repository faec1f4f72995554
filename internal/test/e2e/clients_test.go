package e2e

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// testReadsWithoutALoop also watches that way, where replies come unbidden in
// time.
func testReadsWithoutALoop(t *testing.T) {
	n := start(t)
	c, writer := dial(t, n.Addr), dial(t, n.Addr)
	for rev := 9; rev < 200; rev++ {
		assert.Equal(t, nil, c.Send(fmt.Sprintf("tag=1 WAIT path=/** rev=%d", rev)))
		assert.Equal(t, nil, writer.Send(fmt.Sprintf("tag=2 SET path=/a rev=-1 value=%d*b", 70*rev)))
		set, err := writer.RecvByTwoReads()
		assert.Equal(t, nil, err)
		assert.Equal(t, fmt.Sprintf("tag=2 rev=%d", rev), set)
		event, err := c.RecvByTwoReads()
		assert.Equal(t, nil, err)
		assert.Equal(t, fmt.Sprintf(`tag=1 flags=4 rev=%d path="/a" value=%d*b`, rev, 70*rev), event)
	}
}

// Some clients close the connection if the rev has not grown between two requests. So it must grow without writes.
func testHeartbeat(t *testing.T) {
	c := dial(t, start(t, "-pulse", "1").Addr)
	rev := ask(t, c, "tag=0 REV").Rev
	for range 2 {
		pulse := ask(t, c, "tag=1 WAIT path=/ctl/node/*/applied rev=%d", rev+1)
		next := ask(t, c, "tag=0 REV").Rev
		assert.T(t, rev < pulse.Rev && pulse.Rev <= next, rev, pulse, next)
		rev = next
	}
}

// testWalkAtEarlierRev lists while another deletes and creates: what is seen
// is the tree at that rev, whole.
func testWalkAtEarlierRev(t *testing.T) {
	const files = 200
	n := start(t)
	c, writer := dial(t, n.Addr), dial(t, n.Addr)
	want := map[string]bool{}
	for i := range files {
		path := fmt.Sprintf("/w/f%d", i)
		want[path] = true
		ask(t, writer, "SET path=%s rev=0", path)
	}
	rev := ask(t, c, "REV").Rev
	assert.Equal(t, fmt.Sprintf("rev=-2 len=%d", files), call(t, c, "STAT path=/w rev=%d", rev))
	for offset := range files {
		ask(t, writer, "DEL path=/w/f%d rev=-1", files-1-offset)
		ask(t, writer, "SET path=/w/new%d rev=0", offset)
		a := ask(t, c, "WALK path=/w/* offset=%d rev=%d", offset, rev)
		assert.T(t, want[a.Path], a)
		delete(want, a.Path)
		name := ask(t, c, "GETDIR path=/w offset=%d rev=%d", offset, rev)
		assert.Equal(t, a.Path, "/w/"+name.Path)
	}
	assert.Equal(t, 0, len(want))
	assert.Equal(t, "err=RANGE", call(t, c, "WALK path=/w/* offset=%d rev=%d", files, rev))
	assert.Equal(t, "err=RANGE", call(t, c, "GETDIR path=/w offset=%d rev=%d", files, rev))
}

// testMasters has candidates become master by SET with guard 0, reign, and
// resign by DEL; the others WAIT on the file. There is never more than one.
func testMasters(t *testing.T) {
	const candidates = 8
	n := start(t)
	var reigning sync.Mutex
	each(t, []*Node{n}, candidates, func(i int, c *raw.Conn) error { return reignOnce(c, i, &reigning) })
	sets, deletes := 0, 0
	c := dial(t, n.Addr)
	for rev, last := int64(9), ask(t, c, "REV").Rev; rev <= last; rev++ {
		switch a := ask(t, c, "WAIT path=/** rev=%d", rev); {
		case a.Path == "/master" && a.Flags == 4:
			sets++
		case a.Path == "/master" && a.Flags == 8:
			deletes++
		}
		assert.T(t, sets == deletes || sets == deletes+1)
	}
	assert.Equal(t, candidates, sets)
	assert.Equal(t, candidates, deletes)
}

func reignOnce(c *raw.Conn, candidate int, reigning *sync.Mutex) error {
	for {
		set, err := c.Ask("SET path=/master rev=0 value=%d", candidate)
		if err == nil && set.Err == 0 {
			return reign(c, set.Rev, reigning)
		}
		master, err := c.Ask("GET path=/master")
		if err == nil && master.Rev != 0 {
			_, err = c.Ask("WAIT path=/master rev=%d", master.Rev+1)
		}
		if err != nil {
			return err
		}
	}
}

// reign is the time between a won election and the resignation.
func reign(c *raw.Conn, rev int64, reigning *sync.Mutex) error {
	if !reigning.TryLock() {
		return fmt.Errorf("two masters at rev %d", rev)
	}
	nop, err := c.Ask("NOP")
	reigning.Unlock()
	if err != nil || nop.Err != 0 {
		return fmt.Errorf("NOP: %+v %v", nop, err)
	}
	if del, err := c.Ask("DEL path=/master rev=%d", rev); err != nil || del.Err != 0 {
		return fmt.Errorf("DEL: %+v %v", del, err)
	}
	return nil
}

// testNothingUnasked ends its side once all is answered: until the server
// ends the other, nothing more may come.
func testNothingUnasked(t *testing.T) {
	c := dial(t, start(t).Addr)
	for range 20 {
		for request := range strings.SplitSeq("REV;SET path=/a rev=-1 value=x;GET path=/a;NOP;WAIT path=/a rev=1;ACCESS", ";") {
			ask(t, c, "%s", request)
		}
	}
	assert.Equal(t, nil, c.Conn.(*net.TCPConn).CloseWrite())
	_, err := c.Recv()
	assert.Equal(t, io.EOF, err)
}
