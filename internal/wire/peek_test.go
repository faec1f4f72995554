package wire

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/bmizerany/assert"
	"pgregory.net/rapid"
)

func TestRemovedFramesLeaveTheOthersAsTheyAre(t *testing.T) {
	const limit = 2 * largeBuffer
	rapid.Check(t, func(t *rapid.T) {
		var stream []byte
		var bodies [][]byte
		for k, size := range rapid.SliceOfN(rapid.IntRange(0, limit), 1, 30).Draw(t, "sizes") {
			bodies = append(bodies, bytes.Repeat([]byte{byte(k)}, size))
			stream = append(binary.BigEndian.AppendUint32(stream, uint32(size)), bodies[k]...)
		}
		r := NewReader(iotest.HalfReader(bytes.NewReader(stream)), MaxFrame)
		for len(bodies) > 0 {
			body, err := r.Next()
			if err != nil || !bytes.Equal(body, bodies[0]) {
				t.Fatalf("read %d bytes, want %d: %v", len(body), len(bodies[0]), err)
			}
			bodies = bodies[1:]
			for k, offset := 0, 0; ; {
				body, next := r.Peek(offset, limit)
				fits := k < len(bodies) && offset+headerSize+len(bodies[k]) <= limit
				if fits != (next > 0) || fits && !bytes.Equal(body, bodies[k]) {
					t.Fatalf("found %d bytes from %d to %d", len(body), offset, next)
				}
				if !fits {
					break
				}
				if rapid.Bool().Draw(t, "remove") {
					r.Remove(offset, next)
					bodies = slices.Delete(bodies, k, k+1)
				} else {
					k, offset = k+1, next
				}
			}
		}
		if _, err := r.Next(); err != io.EOF {
			t.Fatal(err)
		}
	})
}

func TestPeekLeavesAnIllegalSizeToNext(t *testing.T) {
	r := NewReader(bytes.NewReader([]byte{0xff, 0xff, 0xff, 0xff, 1}), MaxFrame)
	_, next := r.Peek(0, largeBuffer)
	_, err := r.Next()
	assert.Equal(t, []any{0, ErrFrameSize}, []any{next, err})
}

func FuzzVerbOf(f *testing.F) {
	f.Add([]byte{0x08, 1, 0x10, byte(Request_RENEW)})
	f.Add([]byte{0x10, byte(Request_RENEW), 0x10, byte(Request_SET)})
	f.Add([]byte{0x12, 1, byte(Request_RENEW)})
	f.Add([]byte{0x10})
	f.Fuzz(func(t *testing.T, body []byte) {
		verb := VerbOf(body)
		m, err := new(RequestDecoder).Decode(body)
		switch {
		case err != nil:
		case m.Verb == nil:
			assert.Equal(t, Request_Verb(0), verb)
		default:
			assert.Equal(t, *m.Verb, verb)
		}
	})
}
