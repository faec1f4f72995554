package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strconv"
	"sync"
)

//go:embed assets
var embedded embed.FS

// An asset is a file that pages load.
type asset struct {
	contentType string
	plain       []byte
	gzipped     func() []byte // compresses the file when a browser asks for it first
}

// assets has all of them. The hash of their contents is part of their URLs. So browsers
// cache them without asking again, and never mix two versions.
type assets struct {
	hash  string
	files map[string]asset
}

func loadAssets() (*assets, error) {
	a := &assets{files: make(map[string]asset)}
	sum := sha256.New()
	err := fs.WalkDir(embedded, "assets", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || path.Ext(name) == ".html" {
			return err
		}
		data, err := embedded.ReadFile(name)
		if err != nil {
			return err
		}
		data = withoutComments(data)
		sum.Write(data)
		a.files[path.Base(name)] = asset{contentType: contentTypeOf(name), plain: data, gzipped: sync.OnceValue(func() []byte { return compressBest(data) })}
		return nil
	})
	a.hash = hex.EncodeToString(sum.Sum(nil))[:12]
	return a, err
}

// compressBest takes more time than compress for a smaller result. Each asset is compressed only once.
func compressBest(data []byte) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // fails only for an invalid level
	z.Write(data)                                         // cannot fail for a buffer
	z.Close()
	return b.Bytes()
}

// withoutComments removes indentation, and most comments. Browsers need neither. The lines stay, so the
// browser's errors name the right ones.
func withoutComments(data []byte) []byte {
	short := make([]byte, 0, len(data))
	for line := range bytes.Lines(data) {
		line = bytes.TrimLeft(line, " \t")
		code, comment, hasComment := bytes.Cut(line, []byte(" // "))
		switch {
		case bytes.HasPrefix(line, []byte("//")), bytes.HasPrefix(line, []byte("/*")) && bytes.HasSuffix(line, []byte("*/\n")):
			line = []byte("\n")
		case hasComment && !bytes.ContainsAny(comment, "\"'`"): // a quote could end a string that has the slashes
			line = append(slices.Clip(code), '\n')
		}
		short = append(short, line...)
	}
	return short
}

// pageHeaders are only for pages. The files of a page are many, and each would repeat them.
var pageHeaders = []string{"Content-Security-Policy", "Cross-Origin-Opener-Policy", "Permissions-Policy", "Referrer-Policy"}

// contentTypeOf returns the type by the file name. It does not use the system's table,
// which may be wrong.
func contentTypeOf(name string) string {
	switch path.Ext(name) {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	}
	return "application/octet-stream"
}

// onDemand are the scripts that app.js imports only when the reader needs them.
var onDemand = []string{"check.js", "cluster.js", "form.js", "history.js", "lines.js", "locks.js", "merge.js", "undo.js"}

// modules returns the scripts that app.js imports, so that the page can preload them.
func (a *assets) modules() []string {
	var names []string
	for name := range a.files {
		if path.Ext(name) == ".js" && name != "app.js" && !slices.Contains(onDemand, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (a *assets) serve(w http.ResponseWriter, r *http.Request) {
	file, ok := a.files[r.PathValue("name")]
	if !ok || r.PathValue("hash") != a.hash {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	for _, name := range pageHeaders {
		h.Del(name)
	}
	h.Set("Cache-Control", "public, max-age=31536000, immutable")
	h.Set("Content-Type", file.contentType)
	h.Add("Vary", "Accept-Encoding")
	data := file.plain
	if acceptsGzip(r) {
		h.Set("Content-Encoding", "gzip")
		data = file.gzipped()
	}
	h.Set("Content-Length", strconv.Itoa(len(data)))
	w.Write(data)
}
