package web

import (
	"errors"
	"fmt"
	"net/http"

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

// export responds with a directory as doozer export -format json prints it.
func (v *View) export(w http.ResponseWriter, r *http.Request, snap *store.Snapshot, dir string) {
	switch rev, _ := snap.Stat(dir); {
	case rev == store.Missing && dir != "/":
		http.Error(w, "no such directory", http.StatusNotFound)
		return
	case rev > store.Missing:
		http.Error(w, "this is a file, not a directory: leave out ?export", http.StatusConflict)
		return
	}
	size, err := walkExport(snap, dir, func(foreign.File) {}) // a request that waits for room must not hold a list
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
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
	_, _ = walkExport(snap, dir, func(f foreign.File) { files = append(files, f) }) // it has succeeded above
	body, err := foreign.Write(foreign.JSON, dir, files)
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	pass.OnStall(memory.StallTimeout, memory.Evictor(r.Context()))
	serveVersion(w, r, snap.Rev(), "application/json", etagOfDirectory(body), body)
}

// walkExport visits the files of an export, and returns their size. Like the command, it leaves out /ctl and the files
// of sessions and leases.
func walkExport(snap *store.Snapshot, dir string, visit func(foreign.File)) (size int64, err error) {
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
			visit(file)
		}
		if count > maxExportFiles || size > maxExportBytes {
			return 0, errExportLimit
		}
	}
	return size, nil
}
