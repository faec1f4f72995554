package journal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManual(t *testing.T) {
	manual.Says(t, "backup.md",
		fmt.Sprintf("begins with the line `%s` and a line feed", strings.TrimSpace(firstLine)),
		fmt.Sprintf("At most %s (%s)", manual.Number(MaxRecord), manual.MiB(MaxRecord)))
}
