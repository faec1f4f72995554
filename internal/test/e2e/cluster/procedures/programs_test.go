//go:build recipes

package procedures

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// The recipes for name service and for the master of a database survive a failing check and a dead host. Only make recipes
// installs their programs, and sets the build tag.
func TestRecipesWithRealPrograms(t *testing.T) {
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--ipc", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "openssl", "dash")
	for name, programs := range map[string][]string{
		"coredns": {"coredns", "dig", "curl", "python3"},
		"traefik": {"traefik", "etcdctl", "curl", "python3"},
		"redis":   {"redis-server", "redis-cli"},
		"galera":  {"mariadbd", "mariadb", "rsync"},
	} {
		t.Run(name, func(t *testing.T) {
			need.Programs(t, programs...)
			t.Parallel()
			run(t, "testdata/recipes.bash", "testdata/programs/"+name+".sh", "dash")
		})
	}
}
