package e2e

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// row is one rule of the protocol, shown by a conversation with a node that has just been started: its newest rev is 8, so
// the first write gets 9. A ✱ at the end of a name marks a rule that the original of 2011 did not follow. It is new on
// purpose.
//
// A talk has a line for each request and its answer. Either may stand alone:
//
//	> GET path=/a < rev=0 value=""   a request (package raw has the notation), and exactly these fields in this order
//	> NOP <                          an answer without a field
//	> REV                            a request whose answer comes later
//	< rev=8                          the next answer
//	< closed                         the server has ended the connection, without an answer
//	> hex 0000                       bytes as they are
//	> hangup                         the client ends the connection
//	2> REV                           the same on a second connection (then 3, 4, …)
//	o> REV                           the same on a connection to the node called o (then o2, …)
//
// $ID, $ADDR, $HOST and $VERSION stand for what the node says of itself, $oID and $oADDR for what the one called o does.
type row struct {
	name  string
	flags []string
	env   []string
	talk  string
}

// converse runs each row as a test with a node of its own. Observers are further nodes, given by their names. When the first
// one has registered, the newest rev is 12.
func converse(t *testing.T, rows []row, observers ...string) {
	t.Helper()
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			n := startWith(t, Options{Flags: r.flags, Env: r.env})
			nodes := map[string]*Node{"": n}
			for _, name := range observers {
				nodes[name] = startWith(t, Options{Flags: append([]string{"-a", n.Addr}, r.flags...), Env: r.env})
				registered(t, n, nodes[name], r.env != nil)
				registered(t, nodes[name], nodes[name], r.env != nil)
			}
			talk(t, nodes, r.talk)
		})
	}
}

// talk holds one conversation with several nodes, of which one is called "".
func talk(t *testing.T, nodes map[string]*Node, script string) {
	t.Helper()
	conns := map[string]*raw.Conn{}
	host, _ := os.Hostname()
	facts := []string{"$VERSION", nodes[""].Version, "$HOST", cmp.Or(host, "unknown")}
	for name, n := range nodes {
		facts = append(facts, "$"+name+"ID", n.ID, "$"+name+"ADDR", n.Addr)
	}
	fill := strings.NewReplacer(facts...)
	for line := range strings.Lines(script) {
		if line = fill.Replace(strings.TrimSpace(line)); line == "" {
			continue
		}
		at := strings.IndexAny(line, "<>")
		if at < 0 {
			t.Fatalf("neither < nor >: %s", line)
		}
		who := line[:at]
		if conns[who] == nil {
			conns[who] = dial(t, nodes[strings.TrimRight(who, "0123456789")].Addr)
		}
		request, answer, answered := strings.Cut(line[at:], "<")
		err := say(conns[who], strings.Trim(request, "> "))
		if err == nil && answered {
			err = hear(conns[who], strings.TrimSpace(answer))
		}
		if err != nil {
			t.Fatalf("%s\n%v", line, err)
		}
	}
}

// say sends a request, if there is one.
func say(c *raw.Conn, text string) error {
	digits, isHex := strings.CutPrefix(text, "hex ")
	switch {
	case text == "":
		return nil
	case text == "hangup":
		return c.Close()
	case !isHex:
		return c.Send(text)
	}
	bytes, err := hex.DecodeString(strings.ReplaceAll(digits, " ", ""))
	if err != nil {
		return err
	}
	_, err = c.Write(bytes)
	return err
}

// hear compares the next answer with the one that is wanted.
func hear(c *raw.Conn, want string) error {
	got, err := c.Recv()
	switch {
	case want == "closed" && err != io.EOF:
		return fmt.Errorf("the server has not ended the connection: %v", err)
	case want == "closed":
		return nil
	case err != nil:
		return err
	}
	return raw.Match(want, got)
}
