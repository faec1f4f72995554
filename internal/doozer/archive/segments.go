package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/recorder"
	"github.com/ha/doozerd/store"
)

// A Moment is a point in the past: a time, or a rev if Time is zero.
type Moment struct {
	Rev  int64
	Time time.Time
}

func (m Moment) String() string {
	if m.Time.IsZero() {
		return fmt.Sprintf("rev %d", m.Rev)
	}
	return m.Time.Local().Format(time.DateTime)
}

// A Past has files as a journal had them at a moment.
type Past struct {
	Files   []store.Event
	Segment string // the local file that had them
	Rev     int64  // of the last record before the moment
	Time    time.Time

	// MayLack is set if the segment ends before the moment, and no other one continues it.
	MayLack bool
}

// ReadPast reads the wanted files at a moment, from the segment of a journal that has it. A backup is a journal of one segment.
func ReadPast(file string, at Moment, wanted func(path string) bool) (*Past, error) {
	segments, err := recorder.Parts(file)
	if err != nil {
		return nil, err
	}
	err = fmt.Errorf("%s: %w", file, fs.ErrNotExist)
	var next journal.Record // with which the following segment begins
	for _, name := range slices.Backward(segments) {
		past, begin, readErr := readSegment(name, at, wanted)
		if readErr != nil {
			return nil, fmt.Errorf("%s: %w", name, readErr)
		}
		if past != nil {
			past.MayLack = past.MayLack && (next.Rev == 0 || next.Rev > past.Rev)
			return past, nil
		}
		next = begin
		err = fmt.Errorf("the journal %s begins after %v: at rev %d, %v", file, at, begin.Rev, Moment{Time: begin.Time})
	}
	return nil, err
}

// readSegment returns the record that ends the snapshot of a segment, and no files if the moment is before it.
func readSegment(name string, at Moment, wanted func(string) bool) (*Past, journal.Record, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, journal.Record{}, err
	}
	defer f.Close()
	var s *journal.State
	if at.Time.IsZero() {
		s, err = journal.ReadState(f, at.Rev)
	}
	if !at.Time.IsZero() || errors.Is(err, journal.ErrTooEarly) {
		s, err = journal.ReadStateAt(f, at.Time)
	}
	if err != nil {
		return nil, journal.Record{}, err
	}
	if isBefore := at.Time.IsZero() && at.Rev < s.Begin.Rev || !at.Time.IsZero() && at.Time.Before(s.Begin.Time); isBefore {
		return nil, s.Begin, nil
	}
	if damage := new(journal.DamageError); errors.As(s.Damage, &damage) && !damage.Torn { // a file that is being written looks torn
		return nil, s.Begin, s.Damage
	}
	past := &Past{Segment: name, Rev: s.Rev, Time: s.Time}
	for file, err := range s.Files() {
		if err != nil {
			return nil, s.Begin, err
		}
		if wanted(file.Path) {
			past.Files = append(past.Files, file)
		}
	}
	whole, err := journal.ReadState(f, journal.Latest)
	past.MayLack = err == nil && whole.Rev == s.Rev && s.Rev != at.Rev
	return past, s.Begin, err
}
