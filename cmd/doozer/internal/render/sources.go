package render

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"sort"
	"strings"
	"text/template"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/input"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// sources are the files of the store from which a local file is made, in directory order. A template may call a
// function for each of them, so no function may look at more files than it needs.
type sources []client.Event

// render returns the output of the template, or without one the body of the only source.
func (r *Renderer) render(ctx context.Context) ([]byte, error) {
	s := r.sources
	switch {
	case r.template != nil:
		r.unseen = map[string]bool{}
		r.listings = map[listingCall]any{}
		text, err := runTemplate(ctx, r.template)
		r.listings = nil
		if err != nil && strings.Contains(err.Error(), ": can't ") {
			err = console.Advise(err, templateAdvice)
		}
		if err != nil && strings.Contains(err.Error(), "map has no entry for key") {
			err = console.Advise(err, `For a field that may be missing: {{index (parseJSON .Body) "weight" | default 1}}`)
		}
		return text, err
	case len(s) == 0:
		return nil, nil
	case len(s) > 1:
		return nil, fmt.Errorf("%d files of the store match: name one of them, or give a -template", len(s))
	}
	return s[0].Body, nil
}

// templateAdvice is for people who know the templates of other programs.
const templateAdvice = `A template has {{get "/web/port"}}, {{range files "/web/hosts"}}{{.Name}} {{.Body}}{{end}} and {{sh .Body}}`

// noData is what . is at the start of a template. Nothing can be read from it, and it cannot be printed. With nil, both would print
// "<no value>".
type noData func()

// parseTemplate reads a template from a local file, or from standard input for "-". When the template runs, it reads the current value of
// r.sources.
func (r *Renderer) parseTemplate(ctx context.Context) (*template.Template, error) {
	text, err := input.Text(ctx, r.Console, r.Template)
	if err != nil {
		return nil, fmt.Errorf("-template: %w", err)
	}
	get := func(path string, fallback ...any) (string, error) {
		if len(fallback) == 1 && !r.sources.has(absolute(path)) {
			r.noteMissing(absolute(path))
		}
		return r.sources.get(path, fallback)
	}
	noteEmpty := func(found []source, arg string) []source {
		if len(found) == 0 {
			r.noteMissing(path.Clean(absolute(arg)))
		}
		return found
	}
	files := func(glob string) ([]source, error) {
		found, err := r.sources.files(glob)
		return noteEmpty(found, glob), err
	}
	ls := func(dir string) ([]source, error) { return noteEmpty(r.sources.in(dir), path.Join(dir, "*")), nil }
	dirs := func(dir string) ([]directory, error) {
		dir = path.Clean(absolute(dir))
		if err := store.CheckPath(dir); err != nil {
			return nil, fmt.Errorf("%s: %w", dir, err)
		}
		found := r.sources.dirs(dir)
		if len(found) == 0 {
			r.noteMissing(path.Join(dir, "*/**"))
		}
		return found, nil
	}
	t, err := template.New(path.Base(r.Template)).Option("missingkey=error").Funcs(valueFunctions).Funcs(template.FuncMap{
		"get":       get,
		"env":       os.Getenv,
		"sh":        shell.Quote,
		"files":     cached(r, "files", files),
		"dirs":      cached(r, "dirs", dirs),
		"parseJSON": func(text string) (any, error) { return r.sources.parseJSON(text) },

		// consul-template has these.
		"key":          get,
		"keyOrDefault": func(path string, fallback any) (string, error) { return get(path, fallback) },
		"ls":           cached(r, "ls", ls),
	}).Parse(text)
	if err != nil && strings.Contains(err.Error(), "not defined") {
		err = console.Advise(err, templateAdvice+": see "+r.Console.Name+" help render")
	}
	if err == nil {
		addChecks(t)
	}
	return t, err
}

// A source is a file as the template sees it.
type source struct {
	Path, Name string
	Body       string // without line ends at its end
	Rev        int64
}

// Key is the Name in consul-template.
func (s source) Key() string { return s.Name }

// Value is the Body there.
func (s source) Value() string { return s.Body }

// absolute adds the slash that paths of other programs lack.
func absolute(path string) string { return "/" + strings.TrimPrefix(path, "/") }

// from returns the sources that are not before a path.
func (s sources) from(path string) sources {
	i, _ := slices.BinarySearchFunc(s, path, func(ev client.Event, path string) int { return store.ComparePaths(ev.Path, path) })
	return s[i:]
}

// with returns the sources after some changes, which are given by path. It reuses the memory of s.
func (s sources) with(changes map[string]client.Event) sources {
	s = slices.DeleteFunc(s, func(ev client.Event) bool {
		_, isChanged := changes[ev.Path]
		return isChanged
	})
	for _, ev := range changes {
		if ev.IsSet() {
			s = append(s, ev)
		}
	}
	slices.SortFunc(s, func(a, b client.Event) int { return store.ComparePaths(a.Path, b.Path) })
	return s
}

// withPrefix returns the sources whose paths begin with a prefix. They are next to each other.
func (s sources) withPrefix(prefix string) sources {
	s = s.from(prefix)
	return s[:sort.Search(len(s), func(i int) bool { return !strings.HasPrefix(s[i].Path, prefix) })]
}

func (s sources) has(path string) bool {
	from := s.from(path)
	return len(from) > 0 && from[0].Path == path
}

// parseJSON names the file whose body is no JSON. The text itself may be a secret.
func (s sources) parseJSON(text string) (any, error) {
	value, err := parseJSON(text)
	if err == nil {
		return value, nil
	}
	if i := slices.IndexFunc(s, func(ev client.Event) bool { return sourceOf(ev).Body == text }); i >= 0 {
		err = fmt.Errorf("%s: %w", s[i].Path, err)
	}
	return nil, err
}

// get returns the body of a source. If it is missing, the result is the fallback, of which there may be one.
func (s sources) get(path string, fallback []any) (string, error) {
	if len(fallback) > 1 {
		return "", fmt.Errorf("%d defaults: give at most one", len(fallback))
	}
	path = absolute(path)
	if s.has(path) {
		return sourceOf(s.from(path)[0]).Body, nil
	}
	if len(fallback) == 1 {
		value, err := checkPrintable(fallback[0])
		return fmt.Sprint(value), err
	}
	return "", fmt.Errorf("no %s among the files that match", path)
}

// files returns the sources that match a glob, or are below a directory. It leaves out the queues of locks, unless
// arg names one: a standby is not a server.
func (s sources) files(arg string) ([]source, error) {
	arg = absolute(arg)
	if len(arg) > 1 {
		arg = strings.TrimSuffix(arg, "/") // a directory
	}
	_, has, isPath := paths.Subtree(arg)
	var candidates sources
	switch {
	case arg == "/":
		candidates = s
	case isPath:
		if candidates = s.withPrefix(arg + "/"); len(candidates) == 0 {
			candidates = s.from(arg)
			candidates = candidates[:min(len(candidates), 1)]
		}
	default:
		candidates = s.withPrefix(arg[:strings.IndexAny(arg+"*", "*?")])
		glob, err := store.ParseGlob(arg)
		if err != nil {
			return nil, err
		}
		has = glob.Match
	}
	namesQueue := strings.Contains(arg+"/", ctl.QueueSuffix+"/")
	var found []source
	for _, ev := range candidates {
		if has(ev.Path) && (namesQueue || !isInQueue(ev)) {
			found = append(found, sourceOf(ev))
		}
	}
	return found, nil
}

func isInQueue(ev client.Event) bool {
	return ev.Session != "" && strings.HasSuffix(path.Dir(ev.Path), ctl.QueueSuffix)
}

// in returns the sources that are entries of a directory.
func (s sources) in(dir string) (found []source) {
	prefix := paths.Join(path.Clean(absolute(dir)), "")
	for s = s.withPrefix(prefix); len(s) > 0; {
		name, _, isDir := strings.Cut(s[0].Path[len(prefix):], "/")
		if isDir {
			s = s[len(s.withPrefix(prefix+name+"/")):]
		} else {
			found, s = append(found, sourceOf(s[0])), s[1:]
		}
	}
	return found
}

// A directory is one with sources, as the template sees it.
type directory struct{ Path, Name string }

// String returns the name, as lsdir of confd does.
func (d directory) String() string { return d.Name }

// dirs returns the directories in a directory, except for the queues of locks.
func (s sources) dirs(dir string) (found []directory) {
	prefix := paths.Join(dir, "")
	for s = s.withPrefix(prefix); len(s) > 0; {
		name, _, isDir := strings.Cut(s[0].Path[len(prefix):], "/")
		if !isDir || isInQueue(s[0]) {
			s = s[1:]
			continue
		}
		found = append(found, directory{prefix + name, name})
		s = s[len(s.withPrefix(prefix+name+"/")):]
	}
	return found
}

func sourceOf(ev client.Event) source {
	return source{ev.Path, path.Base(ev.Path), strings.TrimRight(string(ev.Body), "\r\n"), ev.Rev}
}
