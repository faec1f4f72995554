package recorder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/localfile"
	"github.com/ha/doozerd/store"
)

// A Query selects changes of a journal.
type Query struct {
	Since   time.Time         // the earliest time
	Matches func(string) bool // whether the changes of a path are wanted
	Before  bool              // Change.Before is wanted, too
	Warn    func(string)      // gets a line for each part that is damaged, and for changes that are missing
}

// A Change is a [journal.Record] of the kind Set or Del, with what the file was before.
type Change struct {
	journal.Record
	Before []byte
	Was    bool // the file existed before. Without Query.Before it is false
}

// Changes yields the changes in the journal whose current part is file, the oldest first. The journal may be written meanwhile. An error is
// the last pair.
func Changes(file string, q Query) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		parts, err := Parts(file)
		if err == nil && len(parts) == 0 {
			err = fmt.Errorf("%s: %w", file, fs.ErrNotExist)
		}
		if err != nil {
			yield(Change{}, err)
			return
		}
		r := changeReader{Query: q, yield: yield}
		for i, name := range parts {
			info, err := os.Stat(name)
			isOld := err == nil && i+1 < len(parts) && info.ModTime().Before(q.Since)
			if errors.Is(err, fs.ErrNotExist) || isOld { // it may have been deleted meanwhile
				continue
			}
			if err := r.readPart(name); err != nil {
				if !errors.Is(err, errStopped) {
					yield(Change{}, fmt.Errorf("%s: %w", name, err))
				}
				return
			}
		}
	}
}

// AuthorOf returns the author of a file's value, or nil if the journal has none. The change is found by its time, because
// a recovery may have given the file another rev.
func AuthorOf(journalFile string, file store.Event) (author *store.Author) {
	q := Query{Since: file.When(), Matches: func(path string) bool { return path == file.Path }, Warn: func(string) {}}
	for change, err := range Changes(journalFile, q) {
		if err != nil || change.Time.After(q.Since) {
			break
		}
		if change.Kind == journal.Set && bytes.Equal(change.Body, file.Body) {
			author = store.NewAuthor(change.User, change.Addr)
		}
	}
	return author
}

// errStopped means that the loop has ended.
var errStopped = errors.New("stopped")

type changeReader struct {
	Query
	yield  func(Change, error) bool
	rev    int64             // up to which the parts so far have all changes
	wanted map[string]bool   // the files whose former bodies are needed
	bodies map[string][]byte // their bodies
	quorum ctl.Quorum        // in the snapshot of this part
}

func (c *changeReader) readPart(name string) error {
	file, err := localfile.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	c.wanted, c.bodies, c.quorum = map[string]bool{}, map[string][]byte{}, ctl.Quorum{}
	damage := new(journal.DamageError)
	if c.Before {
		if err := eachRecord(file, c.want); err != nil && !errors.As(err, &damage) {
			return err
		}
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return err
		}
	}
	err = eachRecord(file, c.take)
	if errors.As(err, &damage) {
		if !damage.Torn { // the end of a file that is being written may look like that
			c.Warn(fmt.Sprintf("%s: %v: later changes in this file cannot be read", name, err))
		}
		return nil
	}
	return err
}

// eachRecord calls handle for each record behind the header.
func eachRecord(file *os.File, handle func(journal.Record) error) error {
	r, err := journal.NewReader(file)
	for err == nil {
		var record journal.Record
		if record, err = r.Next(); err == nil {
			err = handle(record)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// want notes whose former bodies are needed.
func (c *changeReader) want(r journal.Record) error {
	if c.isWanted(r) && !r.Time.Before(c.Since) {
		c.wanted[r.Path] = true
	}
	return nil
}

func (c *changeReader) isWanted(r journal.Record) bool {
	return (r.Kind == journal.Set || r.Kind == journal.Del) && r.Rev > c.rev && c.Matches(r.Path)
}

// missesNothing reports whether no wanted change lies between the parts so far and the snapshot that ends here. A durable
// cluster loses none, but this host may have been down.
func (c *changeReader) missesNothing(end journal.Record) bool {
	return c.quorum.Continues() && c.quorum.Since <= c.rev && journal.IsUnchangedSince(end, c.rev, c.Matches)
}

func (c *changeReader) take(r journal.Record) error {
	change := Change{Record: r}
	switch r.Kind {
	case journal.File:
		if r.Path == ctl.QuorumPath {
			c.quorum = ctl.ParseQuorum(string(r.Body))
		}
	case journal.StateEnd:
		switch {
		case c.rev == 0 || r.Rev <= c.rev || c.missesNothing(r):
		case r.Rev/store.LeapSize > c.rev/store.LeapSize: // no cluster has the revs between
			c.Warn(fmt.Sprintf("after rev %d, the cluster stopped, and went on with rev %d: the last changes before may be missing", c.rev, r.Rev))
		default:
			c.Warn(fmt.Sprintf("changes after rev %d and up to rev %d are not in the journal", c.rev, r.Rev))
		}
		c.rev = max(c.rev, r.Rev)
		return nil
	case journal.Position:
		c.rev = max(c.rev, r.Rev)
		return nil
	}
	wanted := c.isWanted(r)
	if c.wanted[r.Path] {
		change.Before, change.Was = c.bodies[r.Path]
		if c.bodies[r.Path] = r.Body; r.Kind == journal.Del {
			delete(c.bodies, r.Path)
		}
	}
	if r.Kind == journal.File {
		return nil
	}
	c.rev = max(c.rev, r.Rev)
	if wanted && !r.Time.Before(c.Since) && !c.yield(change, nil) {
		return errStopped
	}
	return nil
}
