package journal

import (
	"bytes"
	"errors"
	"testing"

	"github.com/bmizerany/assert"
)

// Two batches of four changes follow the snapshot. Each sector is lost, or damaged, in turn.
func TestOnlyZerosInTheLastBatchAreTorn(t *testing.T) {
	var file bytes.Buffer
	w, err := NewWriter(&file, Record{})
	err = errors.Join(err, w.Write(Record{Kind: StateEnd, Rev: 1}))
	var batches []int64
	for k := range int64(8) {
		if k%4 == 0 {
			batches = append(batches, w.Size())
		}
		unsynced := 1 + w.Size() - batches[len(batches)-1]
		err = errors.Join(err, w.Write(Record{Kind: Set, Rev: k + 2, Path: "/a", Body: bytes.Repeat([]byte("x"), 900), Unsynced: unsynced}))
	}
	assert.Equal(t, nil, errors.Join(err, w.Flush()))

	for at := int64(3 * sectorSize); at < w.Size(); at += sectorSize {
		for _, filler := range []byte{0, 0xff} {
			content := bytes.Clone(file.Bytes())
			copy(content[at:], bytes.Repeat([]byte{filler}, sectorSize))
			s, err := Summarize(bytes.NewReader(content))
			assert.Equal(t, nil, err)
			assert.T(t, s.End.Offset <= at, at)
			assert.Equal(t, filler == 0 && at >= batches[1], s.IsWhole(), at, filler)
		}
	}
}

// A sector may begin at any byte of a record, also within the number that says what was synced.
func TestAnySectorsOfTheLastBatchMayBeLost(t *testing.T) {
	for shift := range 80 {
		var file bytes.Buffer
		w, err := NewWriter(&file, Record{})
		err = errors.Join(err, w.Write(Record{Kind: StateEnd, Rev: 1}))
		err = errors.Join(err, w.Write(Record{Kind: Set, Rev: 2, Path: "/a", Body: bytes.Repeat([]byte("x"), shift), Unsynced: 1}))
		synced := w.Size()
		for rev := int64(3); w.Size() < 4*sectorSize; rev++ {
			err = errors.Join(err, w.Write(Record{Kind: Set, Rev: rev, Path: "/a", Body: bytes.Repeat([]byte("x"), 50), Unsynced: 1 + w.Size() - synced}))
		}
		assert.Equal(t, nil, errors.Join(err, w.Flush()))
		for lost := range 1 << 5 {
			content := bytes.Clone(file.Bytes())
			for at := synced; at < w.Size(); at++ {
				if lost&(1<<(at/sectorSize)) != 0 {
					content[at] = 0
				}
			}
			s, err := Summarize(bytes.NewReader(content))
			assert.Equal(t, nil, err)
			assert.T(t, s.IsWhole() && s.End.Offset >= synced, shift, lost, s.Damage)
		}
	}
}
