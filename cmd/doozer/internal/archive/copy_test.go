package archive

import (
	"bytes"
	"testing"

	"github.com/kr/pretty"
	"pgregory.net/rapid"

	"github.com/ha/doozerd/client"
)

// Encoding and decoding a copy keeps all bytes of the files.
func TestCopyRoundTrip(t *testing.T) {
	file := rapid.Custom(func(t *rapid.T) client.Event {
		return client.Event{
			Path: rapid.StringMatching(`(/[a-zA-Z0-9._:@+=,~%-]+)+`).Draw(t, "path"),
			Rev:  rapid.Int64Min(1).Draw(t, "rev"),
			Body: rapid.OneOf(rapid.SliceOfN(rapid.Byte(), 1, -1), rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) })).Draw(t, "body"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		want := Copy{Dir: "/", Rev: rapid.Int64Min(1).Draw(t, "rev"), Files: rapid.SliceOf(file).Draw(t, "files")}
		text, err := want.Encode()
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodeCopy(bytes.NewReader(text))
		if diff := pretty.Diff(want, got); err != nil || len(diff) > 0 {
			t.Fatalf("%v, differs in %v", err, diff)
		}
	})
}
