package archive

import (
	"iter"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// WithKeys yields files in directory order, with each key of etcd as level 3 has it: one file with its first name and its
// attributes. Files of metadata pass unchanged.
func WithKeys(files iter.Seq2[store.Event, error]) iter.Seq2[store.Event, error] {
	return func(yield func(store.Event, error) bool) {
		descriptions, hasLevel3 := map[string]keyspace.Description{}, false
		var held store.Event // a key whose second name may follow
		for file, err := range files {
			hasLevel3 = hasLevel3 || file.RaisesLevel() && file.Key != nil
			_, isKey := etcdfile.KeyAt(file.Path)
			isOld := isKey && !hasLevel3 && file.Key == nil && err == nil
			if isOld {
				attrs := descriptions[etcdfile.AboutPath(file.Path)].Attrs(file.Rev, "")
				file.Key, file.Path = &attrs, etcdfile.FirstPath(file.Path)
			} else if strings.HasPrefix(file.Path, etcdfile.AboutDir) {
				descriptions[file.Path] = keyspace.Description{Text: file.Body, Rev: file.Rev}
			}
			if held.Path != "" && held.Path != file.Path {
				if !yield(held, nil) {
					return
				}
				held = store.Event{}
			}
			switch {
			case isOld && (held.Path == "" || file.Rev > held.Rev):
				held = file
			case !isOld && (!yield(file, err) || err != nil):
				return
			}
		}
		if held.Path != "" {
			yield(held, nil)
		}
	}
}
