package wire

import (
	"testing"

	"github.com/bmizerany/assert"
)

// checkDecodeRequest fails unless a RequestDecoder does what Decode does, whatever it has decoded before.
func checkDecodeRequest(t *testing.T, body []byte) {
	t.Helper()
	var want Request
	wantErr := Decode(body, &want)
	var d RequestDecoder
	_, err := d.Decode(bin(t, "0807 1002 22022f62 2a0178 4803 aa010154"))
	assert.Equal(t, nil, err)
	got, err := d.Decode(body)
	assert.Equal(t, wantErr == nil, err == nil, body)
	if err == nil {
		assert.Equal(t, want.String(), got.String(), body)
		assert.Equal(t, want.Value == nil, got.Value == nil, body)
	}
}

func FuzzDecodeRequest(f *testing.F) {
	addBodies(f, func(body []byte) { f.Add(body) })
	for _, body := range []string{
		"", "0801 1002 22022f61 2a026869 4800", "0801 1021 aa010153", "1021 aa010153 920203542055", "2a00", "2a026869 2a0161 0801 0802", // in any order, and repeated
		"08ffffffffffffffffff01 48ffffffffffffffffff01", "2201ff", "1064", // negative numbers, no UTF-8, an unknown verb
		"0801 3805", "0a0105 0801", "0801 1a0161", // an offset, a wrong type, an unknown field
		"08", "0801 2a", "2a05 61", "0801 00", "08ffffffffffffffffffff01", // malformed
	} {
		f.Add(bin(f, body))
	}
	f.Fuzz(checkDecodeRequest)
}

func TestAppendPlain(t *testing.T) {
	for _, r := range []*Response{
		{},
		{Tag: ptr[int32](0)},
		{Tag: ptr[int32](-1), Rev: ptr[int64](-2)},
		{Ttl: ptr[int32](0)},
		{Tag: ptr[int32](7), Rev: ptr[int64](1 << 50), Ttl: ptr[int32](-1)},
	} {
		want, err := AppendFrame([]byte("before"), r)
		assert.Equal(t, nil, err)
		assert.Equal(t, want, AppendPlain([]byte("before"), r.GetTag(), r.Tag != nil, r.Rev, r.Ttl))
	}
}
