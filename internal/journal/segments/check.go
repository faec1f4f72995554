package segments

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/sys/localfile"
)

// ErrNoSegment reports a file that only has the name of an old segment, such as a backup called FILE.20261101.
var ErrNoSegment = errors.New("it is no segment of this journal")

// Check reads a file that [List] has named as an old segment. It returns nil if the number in the name is the
// last rev of the file. Otherwise, the error wraps ErrNoSegment, unless the file is damaged or cannot be read.
func Check(ctx context.Context, name string) error {
	if !IsOldSuffix(filepath.Ext(name)) {
		return ErrNoSegment
	}
	file, err := localfile.OpenReader(name)
	if err != nil {
		return err
	}
	defer file.Close()
	var last, complete int64 // they differ if the file ends within a transaction. Either may have given the name
	err = EachRecord(file, func(r journal.Record) error {
		if r.Kind == journal.File {
			return ctx.Err()
		}
		last = r.Rev
		if !r.More {
			complete = r.Rev
		}
		return ctx.Err()
	})
	rev := RevInName(name)
	switch {
	case errors.Is(err, journal.ErrFormat):
		return fmt.Errorf("%w: %w", ErrNoSegment, err)
	case err != nil && !errors.As(err, new(*journal.DamageError)):
		return err
	case rev == last || rev == complete: // a damaged segment is named after what can be read
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("%w: its last rev is %d", ErrNoSegment, last)
}

// EachRecord calls handle for each record behind the header.
func EachRecord(file io.Reader, handle func(journal.Record) error) error {
	r, err := journal.NewReader(file)
	for err == nil {
		var record journal.Record
		record, err = r.Next()
		if err == nil {
			err = handle(record)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// ClusterOf returns the id in the header of a journal, or "" if the file is missing or has no intact header.
func ClusterOf(name string) (string, error) {
	info, err := localfile.Stat(name)
	if info == nil || !info.Mode().IsRegular() { // reading a pipe would block
		return "", err
	}
	file, err := localfile.OpenReader(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	r, err := journal.NewReader(file)
	if err != nil {
		return "", file.Err()
	}
	return r.Header().Cluster, nil
}
