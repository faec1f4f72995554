// Package visibility tells the store which paths the reader of a glob may see, without a public name in package store.
// The store needs that only for changes whose events it has dropped, which package access cannot filter afterwards.
// This package decides no rights.
package visibility

// A Filter selects the paths that a reader may see. The zero Filter selects all. A store.Glob embeds one.
type Filter struct {
	sees *func(path string) bool // a pointer, so that globs stay comparable
}

func (f *Filter) filter() *Filter { return f }

// filtered is a pointer to a struct that embeds a Filter.
type filtered[T any] interface {
	*T
	filter() *Filter
}

// Restrict returns a copy of glob for a reader who sees only some paths. Any goroutine may call sees, which must not block.
func Restrict[T any, P filtered[T]](glob P, sees func(path string) bool) P {
	restricted := P(new(*glob))
	restricted.filter().sees = &sees
	return restricted
}

// Sees reports whether f selects path. A method would become a public one of store.Glob.
func Sees(f Filter, path string) bool { return f.sees == nil || (*f.sees)(path) }
