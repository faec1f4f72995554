package session

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
)

// askAndFlush gives A a request from each of the members, and returns the notes that it sends then. The numbers of the requests count from first.
func (c *cluster) askAndFlush(first uint64, members ...string) []codec.Note {
	a := c.keepers["A"]
	for k, from := range members {
		a.Take(&codec.Note{Kind: codec.Renew, From: from, To: "A", Renewals: []codec.Renewal{{Number: first + uint64(k), Session: "S"}}})
	}
	c.mail = nil
	a.Flush()
	return c.mail
}

func answersOf(to string, numbers ...uint64) codec.Note {
	n := codec.Note{Kind: codec.Renewed, From: "A", To: to}
	for _, number := range numbers {
		n.Renewals = append(n.Renewals, codec.Renewal{Number: number, Left: 10 * time.Second})
	}
	return n
}

func TestMemoryOfNotesIsReusedOnlyAfterSent(t *testing.T) {
	c := newCluster(t, "A", "B", "C")
	c.open("B", "S")
	c.pass(time.Second, "A", "B", "C")
	assert.Equal(t, "10s", c.renew("A", "S"))

	first := c.askAndFlush(1, "C", "B", "C", "B")
	second := c.askAndFlush(5, "B")
	assert.Equal(t, []codec.Note{answersOf("B", 2, 4), answersOf("C", 1, 3)}, first)
	assert.Equal(t, []codec.Note{answersOf("B", 5)}, second)

	c.keepers["A"].Sent()
	third := c.askAndFlush(6, "C")
	assert.Equal(t, []codec.Note{answersOf("C", 6)}, third)
	assert.T(t, &second[0].Renewals[0] == &third[0].Renewals[0])
}
