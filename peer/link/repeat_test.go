package link

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

// sendThrough passes bodies through both ends of a connection, and returns how many bytes of each were omitted.
func sendThrough(t *testing.T, room int, bodies ...[]byte) (saved []int) {
	var sender, receiver repeater
	for part := range slices.Chunk(bodies, 3) {
		var batch []byte
		for _, body := range part {
			batch = appendFrame(batch, wire.PeerData, body, room)
		}
		frames := wire.NewReader(bytes.NewReader(sender.shorten(batch, room)), wire.MaxFrame)
		for _, body := range part {
			frame, err := frames.Next()
			assert.Equal(t, nil, err)
			frame = frame[:len(frame)-room]
			got, err := receiver.body(frame)
			assert.Equal(t, nil, err)
			assert.T(t, bytes.Equal(body, got), body, got)
			saved = append(saved, kindBytes+len(body)-len(frame))
		}
	}
	return saved
}

func TestShortenedFramesArriveWhole(t *testing.T) {
	sizes := []int{0, 1, minRun - 1, minRun, minRun + 1, 130, maxRunEnd, maxRunEnd + 1, maxRepeatBody, maxRepeatBody + 1}
	random := rand.New(rand.NewPCG(1, 0))
	var bodies [][]byte
	for range 3000 {
		body := make([]byte, sizes[random.IntN(len(sizes))])
		for k := range body {
			body[k] = byte(k)
			if random.IntN(200) == 0 {
				body[k]++
			}
		}
		bodies = append(bodies, body)
	}
	for _, room := range []int{0, wire.PeerSealSize} {
		saved := sendThrough(t, room, bodies...)
		assert.Equal(t, []int{0, maxRunEnd - runBytes}, []int{slices.Min(saved), slices.Max(saved)})
	}
}

func TestOnlyTheFirstRunIsOmitted(t *testing.T) {
	ids, value := strings.Repeat("i", 50), strings.Repeat("v", 100)
	saved := sendThrough(t, 0, []byte("1x11"+ids+"1"+value), []byte("2x22"+ids+"2"+value))
	assert.Equal(t, []int{0, len(ids) - runBytes}, saved)
}

func TestMalformedRepeatEndsTheLink(t *testing.T) {
	for what, content := range map[string][]byte{
		"nothing":                    nil,
		"no length":                  {0},
		"beyond the previous body":   {0, 6},
		"a position beyond the rest": {2, 1, 'x'},
		"too large":                  append([]byte{0, 1}, make([]byte, maxRepeatBody)...),
	} {
		in := said(t, []byte("first"))
		in = appendFrame(in, wire.PeerRepeat, []byte{1, 4, 'F'}, 0)
		in = appendFrame(in, wire.PeerRepeat, content, 0)
		in = appendFrame(in, wire.PeerData, []byte("last"), 0)
		var got []string
		c := testConfig("B", "b:1")
		c.Logger = slog.New(slog.DiscardHandler)
		tr, err := New(c, &testNode{changed: make(chan struct{}), receiving: func(_ Remote, body []byte) {
			got = append(got, string(body))
		}})
		assert.Equal(t, nil, err)
		tr.ServePeer(&script{in: bytes.NewReader(in)}, []byte(wire.PeerPreface))
		tr.Close()
		assert.Equal(t, []string{"first", "First"}, got, what)
	}
}

// A repeat frame with any content is refused or restored. Any two bodies arrive whole.
func FuzzRepeat(f *testing.F) {
	f.Add([]byte("the previous body of the link"), []byte{4, 20, 'T', 'H', 'E', ' '})
	f.Add([]byte("the previous body of the link"), []byte("THE previous body of the LINK"))
	f.Fuzz(func(t *testing.T, previous, content []byte) {
		var r repeater
		r.remember(previous)
		body, err := r.body(append([]byte{wire.PeerRepeat}, content...))
		assert.T(t, errors.Is(err, ErrProtocol) || len(body) == len(content)-runBytes+int(content[1]), err)
		assert.T(t, len(body) <= maxRepeatBody)
		sendThrough(t, wire.PeerSealSize, previous, content, previous, previous)
	})
}
