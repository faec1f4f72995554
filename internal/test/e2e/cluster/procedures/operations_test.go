package procedures

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// The recipes of scripts.md that move a service between hosts run on hosts with networks of their own.
func TestRecipesThatMoveAService(t *testing.T) {
	need.Slow(t)
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--ipc", "--uts", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "arping", "openssl", "curl", "dash", "python3")
	t.Parallel()
	for _, name := range []string{"floating-address", "move-master", "drain-instance"} {
		for _, shell := range []string{"dash", "bash"} {
			t.Run(name+" in "+shell, func(t *testing.T) {
				t.Parallel()
				run(t, "testdata/recipes.bash", "testdata/programs/"+name+".sh", shell)
			})
		}
	}
}
