package journal

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ha/doozerd/store"
)

// The history of a store is the records after the snapshot, and before them an undo log in the body of the StateEnd.
// Earlier segments cannot replace that log: they may lack what the host has missed.

// EncodeUndoLog returns the body of a StateEnd: Since and CtlSince as varints, and then for each change its record and
// that of the file before, each behind its length.
func EncodeUndoLog(log store.UndoLog) []byte {
	body := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(log.Since)), uint64(log.CtlSince))
	var buf []byte
	for _, u := range log.Changes {
		for _, e := range []*store.Event{&u.Event, &u.Before} {
			r := RecordOf(e)
			buf = r.append(buf[:0])
			body = protowire.AppendBytes(body, buf)
		}
	}
	return body
}

// DecodeUndoLog reads the body of a StateEnd. It fails for an empty body, which backups and the journals of other processes have.
func DecodeUndoLog(body []byte) (log store.UndoLog, err error) {
	for _, rev := range []*int64{&log.Since, &log.CtlSince} {
		v, n := protowire.ConsumeVarint(body)
		if n < 0 {
			return log, fmt.Errorf("%w: %w", errMalformed, protowire.ParseError(n))
		}
		*rev, body = int64(v), body[n:]
	}
	for len(body) > 0 {
		var pair [2]Record
		for i := range pair {
			encoded, n := protowire.ConsumeBytes(body)
			if n < 0 || len(log.Changes) == 2*store.MaxUndoChanges {
				return log, errMalformed
			}
			if pair[i], err = decodeRecord(encoded); err != nil {
				return log, err
			}
			body = body[n:]
		}
		log.Changes = append(log.Changes, store.Undo{Event: pair[0].Event(), Before: eventOf(pair[1])})
	}
	return log, nil
}
