package packages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"go.yaml.in/yaml/v3"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// runScript runs a script of testdata in namespaces of its own.
func runScript(t *testing.T, script string, args ...string) {
	t.Helper()
	namespaces := []string{"--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"}
	need.Root(t)
	need.Namespaces(t, namespaces...)
	need.Programs(t, "ip", "nft", "nsenter", "openssl")
	ctx, cancel := context.WithTimeout(t.Context(), 5*e2e.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", append(append(namespaces, "bash", "testdata/"+script), args...)...)
	cmd.Env = append(e2e.Environ(), "PATH="+filepath.Dir(programs.Doozerd)+":"+os.Getenv("PATH"),
		fmt.Sprint("patience=", e2e.Patience.Seconds()))
	cmd.WaitDelay = 30 * time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// Three hosts with a real systemd follow install.md, and run the units of systemd.md. Then they restart, reboot, upgrade
// the package and remove it.
func TestServiceUnderSystemd(t *testing.T) {
	t.Parallel()
	runScript(t, "systemd.bash", t.TempDir(), string(newDebian(t)), deb, nextRelease(t))
}

// A container is what an engine would run.
type container struct {
	name      string // by which the others reach it
	args, env []string
}

const containerSecret = "secret-of-the-test"

// formCluster checks that three containers form a durable cluster. If published is HOSTPORT:PORT, each is behind the NAT
// of its host.
func formCluster(t *testing.T, containers []container, published string) {
	assert.Equal(t, 3, len(containers))
	dir := t.TempDir()
	write := func(name string, lines ...string) {
		assert.Equal(t, nil, os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	}
	for k, c := range containers {
		write(fmt.Sprint(k+1, ".name"), c.name)
		write(fmt.Sprint(k+1, ".args"), c.args...)
		write(fmt.Sprint(k+1, ".env"), c.env...)
	}
	if published != "" {
		write("published", published)
	}
	runScript(t, "containers.bash", dir)
}

func readDoc(t *testing.T, name string) string {
	text, err := os.ReadFile("../../doc/" + name)
	assert.Equal(t, nil, err)
	return string(text)
}

func TestDockerRunFormsCluster(t *testing.T) {
	t.Parallel()
	command := regexp.MustCompile(`(?s)docker run .* -p (\S+) .*\n +doozerd (-.*?)\n\n`)
	found := command.FindStringSubmatch(readDoc(t, "containers.md"))
	assert.T(t, found != nil)
	var containers []container
	for _, name := range []string{"db1.example", "db2.example", "db3.example"} {
		args := strings.NewReplacer("\\\n", " ", "-l db1.example", "-l "+name).Replace(found[2])
		containers = append(containers, container{name, strings.Fields(args), []string{"DOOZER_RWSECRET=" + containerSecret}})
	}
	formCluster(t, containers, found[1])
}

func TestComposeFormsCluster(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]struct {
			Command     string
			Environment map[string]string
		}
	}
	assert.Equal(t, nil, yaml.Unmarshal([]byte(readDoc(t, "compose.yml")), &file))
	var containers []container
	for name, service := range file.Services {
		c := container{name: name, args: strings.Fields(service.Command)}
		for variable := range service.Environment {
			c.env = append(c.env, variable+"="+containerSecret)
		}
		containers = append(containers, c)
	}
	formCluster(t, containers, "")
}

func TestStatefulSetFormsCluster(t *testing.T) {
	t.Parallel()
	var set struct {
		Metadata struct{ Name string }
		Spec     struct {
			ServiceName string `yaml:"serviceName"`
			Replicas    int
			Template    struct {
				Spec struct {
					Containers []struct {
						Args []string
						Env  []struct{ Name string }
					}
				}
			}
		}
	}
	_, text, _ := strings.Cut(readDoc(t, "kubernetes.yml"), "kind: StatefulSet\n")
	assert.Equal(t, nil, yaml.Unmarshal([]byte(text), &set))
	template := set.Spec.Template.Spec.Containers[0]
	var containers []container
	for k := range set.Spec.Replicas {
		pod := fmt.Sprint(set.Metadata.Name, "-", k)
		c := container{name: pod + "." + set.Spec.ServiceName}
		for _, arg := range template.Args {
			c.args = append(c.args, strings.ReplaceAll(arg, "$(POD)", pod))
		}
		for _, variable := range template.Env {
			c.env = append(c.env, variable.Name+"="+containerSecret+variable.Name)
		}
		containers = append(containers, c)
	}
	formCluster(t, containers, "")
}
