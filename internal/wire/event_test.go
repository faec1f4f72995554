package wire

import (
	"testing"

	"github.com/bmizerany/assert"
)

// checkDecodeResponse fails unless DecodeResponse does what Decode does.
func checkDecodeResponse(t *testing.T, body []byte) {
	t.Helper()
	var want Response
	wantErr := Decode(body, &want)
	got, err := DecodeResponse(body)
	assert.Equal(t, wantErr == nil, err == nil, body)
	if err == nil {
		assert.Equal(t, want.String(), got.String(), body)
		assert.Equal(t, want.Value == nil, got.Value == nil, body)
	}
}

func TestDecodeResponse(t *testing.T) {
	for _, body := range []string{
		"", "0801 1004 1809 2a022f61 32026869", "0801 1004 1809 2a022f61 5201 53 3200", "0801 1004 1809 2a022f61 5880a8e2afb733 3200", "0801 1004 1809 2a022f61 6005 3200", "7a0402040200", "7a00", "0801 0802 1004 1005", "32026869 3201 61 0801", // in any order, and repeated
		"08ffffffffffffffffff01 18ffffffffffffffffff01", "2a01ff", // negative numbers, and no UTF-8
		"0801 a00605", "0801 4805", "0a0105 0801", "0801 3a0161", // an error, a ttl, a wrong type, an unknown field
		"0801 81010102030405060708 880101", "8801ffffffffffffffffff01", "81", "8101 01", "8802 01", "9201 0161", "0901020304050607 08", // fields above 15
		"08", "0801 32", "3205 61", "0801 00", "08ffffffffffffffffffff01", // malformed
	} {
		checkDecodeResponse(t, bin(t, body))
	}
}

func TestAppendEvent(t *testing.T) {
	for _, r := range []*Response{
		{Flags: ptr[int32](4), Rev: ptr[int64](9), Path: ptr("/a"), Value: []byte("hi")},
		{Tag: ptr[int32](-1), Flags: ptr[int32](8), Rev: ptr[int64](1 << 40), Path: ptr("/b"), Value: []byte{}},
		{Tag: ptr[int32](0), Flags: ptr[int32](36), Rev: ptr[int64](1), Path: ptr("/c"), Session: ptr("S"), Time: ptr[int64](1767355200000), Value: []byte("x")},
		{Flags: ptr[int32](4), Rev: ptr[int64](9), Path: ptr("/a"), LogIndex: ptr[uint64](1 << 50), Key: []byte{2, 4, 2, 0}, Value: []byte("hi")},
		{Flags: ptr[int32](4), Rev: ptr[int64](9), Path: ptr("/a"), Addr: ptr("a:1"), Client: ptr[uint64](1<<63 + 5), Seq: ptr[int32](-1), Value: []byte("hi")},
	} {
		value := r.Value
		r.Value = nil
		want, err := AppendFrameHead([]byte("before"), r, len(value))
		assert.Equal(t, nil, err)
		e := Event{r.GetTag(), r.Tag != nil, r.GetFlags(), r.GetRev(), r.GetPath(), r.GetSession(), r.GetLen(), r.GetTime(), r.GetLogIndex(), r.GetUser(), r.GetAddr(), r.Key, r.GetClient(), r.GetSeq(), value}
		got := AppendEvent([]byte("before"), &e)
		assert.Equal(t, string(append(want, value...)), string(got))
		decoded := Event{Path: "/of/the/event/before", Session: "S"}
		assert.T(t, decoded.Decode(got[len("before")+headerSize:]))
		assert.Equal(t, e, decoded)
	}
}

func FuzzDecodeResponse(f *testing.F) {
	addBodies(f, func(body []byte) { f.Add(body) })
	f.Add(bin(f, "0801 1004 1809 2a022f61 5201 53 32026869"))
	f.Fuzz(checkDecodeResponse)
}
