package keyspace

// CompactedPath is the file that Compact and Advance write. Its body is the compacted revision.
const CompactedPath = "/ctl/compacted"

// Counters are the part of the state that no key shows. They travel in place of attributes on files in /ctl: in the event
// that changes them other than by a put or a delete, and on /ctl/level in the list of the files of a snapshot. So
// whatever copies files and events with their attributes copies the whole state.
type Counters struct{ Revision, Compacted int64 }

// Attrs returns c in the form in which it travels.
func (c Counters) Attrs() *Attrs { return &Attrs{Modified: c.Revision, Created: c.Compacted} }

// Note updates c by the attributes of a file or an event, which may be nil.
func (c *Counters) Note(a *Attrs) {
	if a == nil {
		return
	}
	if c.Revision = max(c.Revision, a.Modified); a.Version == 0 {
		c.Compacted = max(c.Compacted, a.Created)
	}
}
