package ticket

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

func linkAt(book *Book, fence string, rev int64) *Link {
	l := &Link{Book: book}
	l.NoteResponse(0, wire.Request_REV, &wire.Response{Rev: &rev, Fence: &fence})
	return l
}

func refusal(code wire.Response_Err, detail string, rev int64) *wire.Response {
	return &wire.Response{ErrCode: &code, ErrDetail: &detail, Rev: &rev}
}

// giveUp sends a copy, and gives it up.
func giveUp(t *testing.T, l *Link) Ticket {
	var w Write
	step, sent := w.Next(0, l, "/a")
	assert.Equal(t, Send, step)
	w.GiveUp()
	return sent
}

func nextStep(l *Link) []any {
	step, t := new(Write).Next(0, l, "/a")
	return []any{step, t.Fence, t.Since}
}

func TestOneQuestionEndsAllGivenUpCopies(t *testing.T) {
	book := new(Book)
	var first, second Write
	first.Next(0, linkAt(book, "app", 20), "/a")
	second.Next(0, linkAt(book, "app", 10), "/a")
	first.GiveUp()
	second.GiveUp()
	l, question := linkAt(book, "app", 30), Ticket{Fence: "app", Since: 20}
	for _, resp := range []*wire.Response{nil, refusal(wire.Response_TOO_LATE, "", 19), refusal(wire.Response_READONLY, "", 30)} {
		assert.T(t, !book.NoteEnd(question, "app", resp), resp)
		assert.Equal(t, []any{EndGivenUp, "app", int64(20)}, nextStep(l))
	}
	assert.T(t, book.NoteEnd(question, "app", &wire.Response{}))
	assert.Equal(t, []any{Send, "app", int64(30)}, nextStep(l))
}

func TestLateAnswerEndsAGivenUpCopyOnlyWithItsFate(t *testing.T) {
	for detail, want := range map[string]Step{wire.DetailUnknown: EndGivenUp, wire.DetailVoid: Send, wire.DetailNotStored: Send} {
		l := linkAt(new(Book), "app", 10)
		l.Book.NoteLateAnswer(giveUp(t, l), refusal(wire.Response_OTHER, detail, 0))
		assert.Equal(t, want, nextStep(l)[0], detail)
	}
}

// Otherwise a write would starve beside goroutines that keep giving up.
func TestWriteDoesNotEndConcurrentCopies(t *testing.T) {
	l := linkAt(new(Book), "app", 10)
	var w Write
	w.Next(0, l, "/a")
	giveUp(t, l)
	w.NoteAnswer(refusal(wire.Response_OTHER, wire.DetailVoid, 11))
	step, _ := w.Next(0, l, "/a")
	assert.Equal(t, Send, step)
}

func TestCopyOfAnotherUserIsKeptForThatUser(t *testing.T) {
	book := new(Book)
	giveUp(t, linkAt(book, "first", 10))
	other := linkAt(book, "second", 20)
	assert.T(t, book.NoteEnd(Ticket{Fence: "first", Since: 10}, "second", refusal(wire.Response_TOO_LATE, "", 20)))
	assert.Equal(t, []any{Send, "second", int64(20)}, nextStep(other))
	assert.Equal(t, []any{EndGivenUp, "first", int64(10)}, nextStep(linkAt(book, "first", 30)))
}

func TestPauseDependsOnTheRoundTrip(t *testing.T) {
	for roundTrip, pause := range map[time.Duration]time.Duration{0: time.Second, 10 * time.Millisecond: 5 * time.Second, time.Second: time.Minute} {
		l := linkAt(new(Book), "app", 10)
		l.RoundTrip = roundTrip
		var early, late Write
		first, _ := early.Next(pause, l, "/a")
		second, _ := late.Next(pause+1, l, "/a")
		third, _ := late.Next(2*pause+2, l, "/a") // a slow answer must not start it again
		assert.Equal(t, []Step{Send, AskRev, Send}, []Step{first, second, third}, roundTrip)
	}
}
