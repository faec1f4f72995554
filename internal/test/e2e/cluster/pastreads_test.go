package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/test/e2e"
)

// This file has the questions of a pastModel. Each answer must be exact. A node may refuse only what its journal lacks.

// A printedChange is a line of doozer -json.
type printedChange struct {
	Rev            int64
	Op, Path, Body string
	Before         struct{ Body string }
}

func (m *pastModel) changesIn(output string) (all []printedChange) {
	for line := range strings.Lines(output) {
		var c printedChange
		assert.Equal(m.t, nil, json.Unmarshal([]byte(line), &c), line)
		all = append(all, c)
	}
	return all
}

func (m *pastModel) filesIn(output string) map[string]string {
	files := map[string]string{}
	for _, c := range m.changesIn(output) {
		files[c.Path] = c.Body
	}
	return files
}

func withPrefix(files map[string]string, prefix string) map[string]string {
	part := maps.Clone(files)
	maps.DeleteFunc(part, func(path, _ string) bool { return !strings.HasPrefix(path, prefix) })
	return part
}

func (m *pastModel) same(what string, want, got map[string]string) {
	m.t.Helper()
	if !maps.Equal(want, got) {
		m.t.Fatalf("%s at host %d after command %d: %d files %.200v, want %d files %.200v",
			what, m.host, len(m.states), len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// selection returns the files or the keys of the model, and the arguments that name them.
func (m *pastModel) selection() (prefix string, args []string) {
	if m.r.IntN(2) == 0 {
		return modelFiles, []string{"/a"}
	}
	return modelKeys, []string{"-etcd", "/e/"}
}

func (m *pastModel) earlierState() pastState {
	back := []int{1, 1, 2, 4, m.r.IntN(len(m.states))}[m.r.IntN(5)]
	return m.states[max(0, len(m.states)-1-back)]
}

// isInJournal reports whether one segment of the host has everything between two revs. A node that is alone misses nothing.
func (m *pastModel) isInJournal(from, to int64) bool {
	names, err := segments.List(m.File("journal", m.host))
	assert.Equal(m.t, nil, err)
	return m.Hosts == 1 || slices.ContainsFunc(names, func(name string) bool { return segmentHas(name, from, to) })
}

func segmentHas(name string, from, to int64) bool {
	file, err := os.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	in, err := journal.NewReader(file)
	for hasState := false; err == nil; {
		var r journal.Record
		r, err = in.Next()
		hasState = hasState || r.Kind == journal.StateEnd && r.Rev <= from
		if hasState && r.Rev >= to {
			return true
		}
	}
	return false
}

// checkLog checks that the listed changes lead from each state to the next one.
func (m *pastModel) checkLog() {
	prefix, args := m.selection()
	stdout, warning, err := m.run("", append([]string{"log", "-json", "-diff"}, args...)...)
	assert.T(m.t, err == nil, warning)
	changes := m.changesIn(stdout)
	for i, after := range m.states[1:] {
		files, hasBefores := withPrefix(m.states[i].files, prefix), true
		for ; len(changes) > 0 && changes[0].Rev <= after.rev; changes = changes[1:] {
			c := changes[0]
			hasBefores = hasBefores && c.Before.Body == files[c.Path]
			delete(files, c.Path)
			if c.Op == "set" {
				files[c.Path] = c.Body
			}
		}
		isExact := hasBefores && maps.Equal(files, withPrefix(after.files, prefix))
		assert.T(m.t, isExact || warning != "" && !m.isInJournal(m.states[i].rev, after.rev), "log", prefix, m.host, after.rev, warning)
	}
	assert.Equal(m.t, 0, len(changes))
}

// checkReads reads an old tree at the client's port, which has only the history, and at that of the WebView.
func (m *pastModel) checkReads() {
	prefix, _ := m.selection()
	then, dir := m.earlierState(), prefix[:strings.LastIndex(prefix, "/")]
	want := withPrefix(then.files, prefix)
	stdout, stderr, err := m.run("", "show", "-json", "-r", fmt.Sprint(then.rev), prefix+"*")
	isTooLate := err != nil && strings.Contains(stderr, "TOO_LATE")
	m.crossed.Note("rev only in the journal", isTooLate)
	if !isTooLate {
		assert.T(m.t, err == nil || strings.Contains(stderr, "No such file"), stderr)
		m.same("show", want, m.filesIn(stdout))
	}

	status, answer, err := m.request("GET", fmt.Sprint("8000/_/files", dir, "?export&rev=", then.rev), nil)
	assert.Equal(m.t, nil, err)
	if status == http.StatusGone && !m.isInJournal(then.rev, then.rev) {
		return
	}
	var values map[string]string
	if status != http.StatusNotFound {
		assert.T(m.t, status == http.StatusOK && json.Unmarshal(answer, &values) == nil, status, string(answer))
	}
	files := map[string]string{}
	for name, value := range values {
		files[dir+"/"+strings.ReplaceAll(name, "/", ":")] = value // the names in /etcd/kv are keys
	}
	m.same("the old tree", want, withPrefix(files, prefix))
}

// checkUndo puts the files or the keys back, after every other command.
func (m *pastModel) checkUndo() {
	if m.r.IntN(2) == 0 {
		return
	}
	prefix, args := m.selection()
	then, files := m.earlierState(), m.present()
	_, stderr, err := m.run("", append([]string{"undo", "-r", fmt.Sprint(then.rev)}, args...)...)
	assert.T(m.t, err == nil || !m.isInJournal(then.rev, then.rev), stderr)
	if err == nil {
		maps.DeleteFunc(files, func(path, _ string) bool { return strings.HasPrefix(path, prefix) })
		maps.Copy(files, withPrefix(then.files, prefix))
	}
	m.note(files)
}

// checkWatch applies the events after an earlier state to that state.
func (m *pastModel) checkWatch() {
	state := m.earlierState()
	var addrs []string
	for host := range m.hosts {
		addrs = append(addrs, m.Addr(1+host))
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), e2e.Patience)
	defer cancel()
	c, err := client.DialConfig(ctx, client.Config{Addrs: addrs, DialTimeout: e2e.Patience})
	assert.Equal(m.t, nil, err)
	defer c.Close()
	end, err := c.Set(ctx, "/watched", client.Clobber, nil)
	assert.Equal(m.t, nil, err)
	files := maps.Clone(state.files)
	for ev, err := range c.Resume(ctx, "/**", state.rev+1) {
		assert.Equal(m.t, nil, err)
		if files[ev.Path] = string(ev.Body); ev.IsDel() {
			delete(files, ev.Path)
		}
		if ev.Rev == end {
			break
		}
	}
	for _, prefix := range []string{modelFiles, modelKeys} {
		m.same("a resumed watch", withPrefix(m.present(), prefix), withPrefix(files, prefix))
	}
}
