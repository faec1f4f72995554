package journal

import (
	"strings"
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManual(t *testing.T) {
	doc := manual.Section(t, "dev/formats.md")
	doc.States("version", strings.TrimSpace(firstLine))
	doc.States("length", manual.Number(MaxRecord), manual.MiB(MaxRecord))
}
