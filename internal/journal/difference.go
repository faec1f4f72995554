package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Difference leads from the tree that a host has to that of another member. It is encoded as a file: the snapshot has
// only the pulses, its end has After and the digest, and the changes follow.
type Difference struct {
	After  int64         // the end of the common prefix
	Events []store.Event // all changes since, without pulses
	Pulses []store.Event // of the resulting tree
	Digest uint64        // likewise
}

// Fetched tells the recorder of a node how the node has caught up.
type Fetched struct {
	After, Rev int64         // the events are all changes between these revs
	Events     []store.Event // read only

	// Snapshots counts the snapshots that this process has installed. No segment from before the last one has led to its tree.
	Snapshots int

	// IsMismatch says that a quorum of the disks had other data than this host, and has replaced it.
	IsMismatch bool
}

// Digest returns a checksum of all that replicas must agree on: each file with its rev, its session and its attributes,
// and the counters of keys. Sessions, leases and users are files. Times are left out, because a journal corrects those that
// lie in the future.
func Digest(tree *store.Snapshot) uint64 {
	sum := xxhash.New()
	var head []byte
	for e := range tree.Files(0) {
		head = binary.AppendUvarint(head[:0], uint64(e.Rev))
		head = append(append(head, e.Path...), 0)
		head = append(append(head, e.Session...), 0)
		head = binary.AppendUvarint(e.Key.Append(head), uint64(len(e.Body)))
		_, _ = sum.Write(head) // a hash never fails
		_, _ = sum.Write(e.Body)
	}
	return sum.Sum64()
}

// ErrTooLarge reports a difference that exceeds its limit.
var ErrTooLarge = errors.New("the changes are larger than a snapshot, or than their limit")

// A DifferenceWriter encodes a [Difference].
type DifferenceWriter struct {
	content bytes.Buffer
	w       *Writer
	limit   int64
}

// NewDifferenceWriter begins the difference of at most limit bytes that leads from the rev after to a tree.
func NewDifferenceWriter(after int64, tree *store.Snapshot, digest uint64, limit int64) (d *DifferenceWriter, err error) {
	d = &DifferenceWriter{limit: limit}
	if d.w, err = NewWriterFor(&d.content, Record{}, store.LevelKeys); err != nil {
		return nil, err
	}
	for _, e := range tree.Pulses() {
		if err := d.w.Write(FileOf(&e)); err != nil {
			return nil, err
		}
	}
	return d, d.w.Write(Record{Kind: StateEnd, Rev: after, Body: binary.BigEndian.AppendUint64(nil, digest)})
}

// Add adds the next changes. The error may be ErrTooLarge.
func (d *DifferenceWriter) Add(events []store.Event) error {
	for i := range events {
		if store.IsPulse(events[i].Path) {
			continue
		}
		if err := d.w.Write(RecordOf(&events[i])); err != nil {
			return err
		}
		if d.w.Size() > d.limit {
			return ErrTooLarge
		}
	}
	return nil
}

// Bytes returns the encoding.
func (d *DifferenceWriter) Bytes() ([]byte, error) {
	err := d.w.Flush()
	return d.content.Bytes(), err
}

// DecodeDifference reads what a [DifferenceWriter] has made. The result shares no memory with content.
func DecodeDifference(content []byte) (*Difference, error) {
	d := new(Difference)
	s, err := scan(bytes.NewReader(content), func(r *Record, _ string) error {
		switch r.Body = bytes.Clone(r.Body); {
		case r.Kind == File:
			d.Pulses = append(d.Pulses, eventOf(*r))
		case r.Kind == StateEnd && len(r.Body) == 8:
			d.After, d.Digest = r.Rev, binary.BigEndian.Uint64(r.Body)
		case r.Kind == Set || r.Kind == Del:
			d.Events = append(d.Events, r.Event())
		default:
			return errMalformed
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case s.End.Offset != int64(len(content)):
		return nil, errMalformed
	}
	return d, nil
}

// ReadChanges gives take each transaction of a segment after one rev and up to another, as far as a line of epochs has
// adopted them. It returns the rev up to which take now has everything. The error is that of take or of the file, or
// wraps ErrTooEarly: then the journal has a gap before this segment.
func ReadChanges(in io.Reader, line ctl.Ancestors, after, upTo int64, take func([]store.Event) error) (int64, error) {
	var transaction []store.Event
	s, err := scan(in, func(r *Record, cluster string) error {
		switch {
		case r.Kind == File || r.Kind == KeyHistory || r.Rev <= after:
			return nil
		case r.Kind == StateEnd:
			return tooEarly(r.Rev)
		case r.Kind == Position:
			after = max(after, min(r.Rev, upTo, line.EndOf(cluster)))
			return nil
		case r.Rev > upTo || !line.Includes(cluster, r.Rev):
			return errEnough
		}
		r.Body = bytes.Clone(r.Body)
		if transaction = append(transaction, r.Event()); r.More {
			return nil
		}
		err := take(transaction)
		transaction, after = transaction[:0], r.Rev
		return err
	})
	if err == nil && s.Damage != nil && !s.Damage.Torn {
		err = s.Damage
	}
	return after, err
}
