package render

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/cmd/doozer/internal/rights"
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/foreign"
)

// This file makes the variables of a program from directories. A program gets all of its variables, or none.

// Layers are directories with one file for each variable. Of two files with one name, that of the later directory wins.
type Layers []string

// Environ returns the present variables as NAME=VALUE.
func (l Layers) Environ(ctx context.Context, cl *client.Client) ([]string, error) {
	files, scope, _, err := l.read(ctx, cl)
	if err != nil {
		return nil, err
	}
	return l.merge(files, scope.Scope, environEntry)
}

// A variableFormat returns the text of a variable, or why it cannot hold the value.
type variableFormat func(name, value string) (text, why string)

func environEntry(name, value string) (entry, why string) {
	if strings.Contains(value, "\x00") {
		return "", "its value has a zero byte"
	}
	return name + "=" + value, ""
}

// environmentFileLine is a line for sh and for systemd.
func environmentFileLine(name, value string) (line, why string) {
	if strings.ContainsFunc(value, func(r rune) bool { return unicode.Is(unicode.Noncharacter_Code_Point, r) }) {
		return "", "its value has a Unicode noncharacter, for which systemd refuses the whole file"
	}
	return foreign.DotenvLine(name, value)
}

// read returns the files of the readable layers as of one rev, and the rights with which they were read. A walk leaves out
// in silence what the user may not read, so read begins again if the rights change meanwhile.
func (l Layers) read(ctx context.Context, cl *client.Client) (files sources, scope access.VersionedScope, rev int64, err error) {
	scope, err = rights.Versioned(ctx, cl)
	for err == nil {
		before := scope
		files, rev, err = l.readable(scope.Scope).walk(ctx, cl)
		if err != nil || scope.Scope == nil { // a secret reads all or nothing
			break
		}
		scope, err = rights.Versioned(ctx, cl)
		if reflect.DeepEqual(before, scope) {
			break
		}
	}
	return files, scope, rev, err
}

// readable returns the layers that a scope includes as a whole.
func (l Layers) readable(scope *access.Scope) Layers {
	reads := scope.Reads()
	return slices.DeleteFunc(slices.Clone(l), func(dir string) bool { return !reads(dir) })
}

// walk leaves out a file of a session or a lease unless it has the name of a variable. So deploy.lock and its queue restart no
// service, and no earlier layer stands in for the address that a master holds.
func (l Layers) walk(ctx context.Context, cl *client.Client) (files sources, rev int64, err error) {
	rev, err = cl.Rev(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, dir := range l {
		for file, err := range cl.Walk(ctx, paths.Join(dir, "**"), rev) {
			if err != nil {
				return nil, 0, console.WithPath(dir, err)
			}
			name, _ := paths.Below(dir, file.Path)
			isHeld := file.Session != "" || file.Key.HasLease()
			if !isHeld || foreign.WhyNoVariable(name) == "" {
				files = append(files, file)
			}
		}
	}
	return files, rev, nil
}

// merge returns the text of each variable, sorted by name. Its error names everything that has to be corrected.
func (l Layers) merge(files sources, scope *access.Scope, format variableFormat) ([]string, error) {
	var problems console.Problems
	winners, reads := map[string]source{}, scope.Reads()
	for _, dir := range l {
		if !reads(dir) {
			problems.Add(dir, fmt.Sprintf("this client sees %s", console.Printable(scope.String())))
			continue
		}
		exists := false
		for _, file := range files {
			name, isBelow := paths.Below(dir, file.Path)
			exists = exists || isBelow
			switch subdirectory, _, isDeeper := strings.Cut(name, "/"); {
			case !isBelow, foreign.IsHidden(name):
			case isDeeper:
				problems.Add(paths.Join(dir, subdirectory), "it is a directory, and no variable")
			default:
				winners[name] = sourceOf(file)
			}
		}
		if !exists {
			problems.Add(dir, "there is no such directory. To keep one without variables, give it a file .keep")
		}
	}
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(winners)) {
		text, why := "", foreign.WhyNoVariable(name)
		if why == "" {
			text, why = format(name, winners[name].Body)
		}
		problems.Add(winners[name].Path, why)
		texts = append(texts, text)
	}
	problems = append(problems, execLimits().check(winners)...)
	slices.Sort(problems)
	if err := slices.Compact(problems).Err("the variables are not complete"); err != nil {
		return nil, err
	}
	return texts, nil
}

// wait returns when a file of any layer has changed at or after rev, or with the first error. One glob for all layers could
// match the whole store.
func (l Layers) wait(ctx context.Context, cl *client.Client, rev int64) error {
	var waits sync.WaitGroup
	defer waits.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, len(l))
	for _, dir := range l {
		waits.Go(func() {
			_, err := cl.Wait(ctx, paths.Join(dir, "**"), rev)
			ended <- err
		})
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done(): // there may be no layer
		return ctx.Err()
	}
}
