package web

import (
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"path"
	"testing"

	"github.com/bmizerany/assert"
)

func TestAssetsAreCached(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10)})
	for name, kind := range map[string]string{"app.js": "text/javascript", "style.css": "text/css", "icon.svg": "image/svg+xml"} {
		url := "/_/a/" + v.assets.hash + "/" + name
		contains(t, get(v, "/").Body.String(), url)
		plain, packed := get(v, url), get(v, url, "Accept-Encoding", "gzip")
		contains(t, plain.Header().Get("Content-Type"), kind)
		contains(t, plain.Header().Get("Cache-Control"), "immutable")
		assert.Equal(t, "Accept-Encoding", plain.Header().Get("Vary"))
		assert.Equal(t, "gzip", packed.Header().Get("Content-Encoding"))
		for accepted, want := range map[string]string{"gzip;q=0": "", "br, gzip; q=0.000": "", "br, GZIP;q=0.5": "gzip", "xgzip": ""} {
			assert.Equal(t, want, get(v, url, "Accept-Encoding", accepted).Header().Get("Content-Encoding"), accepted)
		}
		z, err := gzip.NewReader(packed.Body)
		assert.Equal(t, nil, err)
		unpacked, err := io.ReadAll(z)
		assert.Equal(t, nil, err)
		assert.Equal(t, plain.Body.String(), string(unpacked))
		assert.Equal(t, http.StatusNotFound, get(v, "/_/a/other/"+path.Base(url)).Code)
	}
	assert.Equal(t, http.StatusNotFound, get(v, "/_/a/"+v.assets.hash+"/page.html").Code)
	assert.NotEqual(t, fmt.Sprintf("%x", sha256.Sum256(nil))[:len(v.assets.hash)], v.assets.hash, "the hash is that of nothing")
}

func TestScriptsLoseOnlyTheirComments(t *testing.T) {
	const script = "// first\n  a(); // why\nb(\"x // y\");\n"
	assert.Equal(t, "\na();\nb(\"x // y\");\n", string(withoutComments([]byte(script))))
}
