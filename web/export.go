package web

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/foreign"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// Limits of an export by HTTP, which the node builds in its memory.
const (
	maxExportFiles = 10000
	maxExportBytes = 4 << 20 // of JSON, with the whole path of each file
)

var errExportLimit = fmt.Errorf("the directory has more than %d files or %d MiB as JSON, the limit: read its subdirectories at one rev, or use doozer export",
	maxExportFiles, maxExportBytes>>20)

// export responds with a directory as doozer export -format json prints it. With the parameter download, which only the
// page sends, a directory that this format cannot hold comes as doozer export -json prints it.
func (v *View) export(w http.ResponseWriter, r *http.Request, snap *store.Snapshot, dir string) {
	switch rev, _ := snap.Stat(dir); {
	case rev == store.Missing && dir != "/":
		http.Error(w, "no such directory", http.StatusNotFound)
		return
	case rev > store.Missing:
		http.Error(w, "this is a file, not a directory: leave out ?export", http.StatusConflict)
		return
	}
	isDownload := r.URL.Query().Has("download")
	size, err := walkExport(snap, dir, func(store.Event) {}) // a request that waits for room must not hold a list
	if isDownload && errors.Is(err, errExportLimit) {
		err = v.tooLargeToDownload(snap, dir, r.URL.Query().Has("rev"))
	}
	if err != nil {
		refuse(w, err, http.StatusUnprocessableEntity)
		return
	}
	var pass *memory.Pass
	if size > memory.LargeMessage {
		pass, err = v.largeExports.Enter(r.Context(), size)
		defer pass.Release()
	}
	if err != nil || v.slices.Wait(r.Context()) != nil {
		http.Error(w, "the request was cancelled", http.StatusServiceUnavailable)
		return
	}
	var files []foreign.File
	_, _ = walkExport(snap, dir, func(f store.Event) { files = append(files, foreign.File{Path: f.Path, Body: f.Body}) }) // it has succeeded above
	body, err := foreign.Write(foreign.JSON, dir, files)
	if err != nil && isDownload {
		body, err = v.encodeCopy(snap, dir, len(files))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	pass.OnStall(memory.StallTimeout, memory.Evictor(r.Context()))
	serveVersion(w, r, snap.Rev(), "application/json", etagOfDirectory(body), body)
}

// tooLargeToDownload suggests doozer export, unless only the journal has the rev. That command reads no journal.
func (v *View) tooLargeToDownload(snap *store.Snapshot, dir string, isPast bool) error {
	text := fmt.Sprintf("the directory has more than %d files or %d MiB as JSON", maxExportFiles, maxExportBytes>>20)
	switch {
	case !isPast:
		return &commandError{text, fmt.Sprintf("%s export -json %s", v.commandPrefix(), dir)}
	case v.history.HasFiles(snap.Rev()):
		return &commandError{text, fmt.Sprintf("%s export -json -r %d %s", v.commandPrefix(), snap.Rev(), dir)}
	}
	return errors.New(text + ", and only the journal has this rev: download its subdirectories")
}

// encodeCopy returns the files of an export in the format of doozer export -json, which can hold every file. doc/doozer.1
// states the format, and TestBrowserDownloadsWhatTheReaderMayRead compares both.
func (v *View) encodeCopy(snap *store.Snapshot, dir string, files int) ([]byte, error) {
	header := struct {
		Doozer  string        `json:"doozer"`
		Version int           `json:"version"`
		Dir     string        `json:"dir"`
		Rev     int64         `json:"rev"`
		Files   int           `json:"files"`
		Scope   *access.Scope `json:"scope,omitempty"`
	}{"copy", 1, dir, snap.Rev(), files, nil}
	if scope := v.rights.Scope(v.config.Node.Store().Snapshot()); !scope.Reads()(dir) {
		header.Scope = scope // so that import -delete spares what the reader could not see
	}
	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	lines.SetEscapeHTML(false)
	failure := lines.Encode(header)
	_, err := walkExport(snap, dir, func(f store.Event) {
		line := map[string]any{"path": f.Path, "rev": f.Rev, "len": len(f.Body)}
		if utf8.Valid(f.Body) {
			line["body"] = string(f.Body)
		} else {
			line["base64"] = f.Body
		}
		failure = cmp.Or(failure, lines.Encode(line))
	})
	return text.Bytes(), cmp.Or(failure, err)
}

// walkExport visits the files of an export, and returns their size. Like the command, it leaves out /ctl and the files
// of sessions and leases.
func walkExport(snap *store.Snapshot, dir string, visit func(store.Event)) (size int64, err error) {
	if store.IsInCtl(dir) {
		return 0, errors.New("/ctl belongs to the servers, and is not exported")
	}
	glob, err := store.ParseGlob(join(dir, "**"))
	if err != nil {
		return 0, err
	}
	count := 0
	for f := range snap.Without("/ctl").All(glob) {
		count++
		if holderOf(f) == "" {
			file := foreign.File{Path: f.Path, Body: f.Body}
			size += int64(len(dir) + foreign.SizeInJSON(dir, file)) // dir counts too, because an error message names full paths
			visit(f)
		}
		if count > maxExportFiles || size > maxExportBytes {
			return 0, errExportLimit
		}
	}
	return size, nil
}
