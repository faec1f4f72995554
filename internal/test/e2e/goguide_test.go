package e2e

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// buildGuide makes a module of the files in go.md, runs its test, and returns its program.
func buildGuide(t *testing.T) string {
	dir := t.TempDir()
	source, err := filepath.Abs("../../..")
	assert.Equal(t, nil, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(source, name))
		assert.Equal(t, nil, err)
		return string(text)
	}
	files := map[string]string{
		"go.mod": "module service\ngo 1.26.0\nrequire github.com/ha/doozerd v0.0.0\n",
		"go.sum": read("go.sum"),
	}
	for _, block := range regexp.MustCompile("(?s)```go\n// (\\S+)\n(.*?)```").FindAllStringSubmatch(read("doc/go.md"), -1) {
		files[block[1]] = block[2]
	}
	for name, text := range files {
		assert.Equal(t, nil, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	goTool := func(args ...string) string {
		cmd := exec.Command("go", args...)
		cmd.Dir = dir
		cmd.Env = append(Environ(), "GOWORK=off")
		out, err := cmd.CombinedOutput()
		assert.Equal(t, nil, err, string(out))
		return string(out)
	}
	goTool("mod", "edit", "-replace", "github.com/ha/doozerd="+source)
	assert.T(t, strings.Contains(goTool("test", "-mod=mod", "-vet=off", "-count=1", "-v"), "--- PASS"))
	goTool("build")
	return filepath.Join(dir, "service")
}

// A guideService is a running instance of that program.
type guideService struct {
	*exec.Cmd
	log *bufio.Scanner
}

func startGuideService(t *testing.T, program, addr string, env ...string) guideService {
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, program, addr)
	cmd.Env = append(Environ(), env...)
	stderr, err := cmd.StderrPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, cmd.Start())
	return guideService{cmd, bufio.NewScanner(stderr)}
}

func (s guideService) logs(t *testing.T, text string) {
	t.Helper()
	for s.log.Scan() {
		t.Log(s.Args[1], s.log.Text())
		if strings.Contains(s.log.Text(), text) {
			return
		}
	}
	t.Fatalf("%s never logs %s", s.Args[1], text)
}

// The service of go.md does what the table below it says, with TLS and the token of a team.
func TestServiceOfTheGoGuide(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	program, certs, addr := buildGuide(t), t.TempDir(), "127.0.0.50:8046"
	secret, trust := "DOOZER_RWSECRET=admin", "DOOZER_TLSCA="+certs+"/ca.pem"
	run := func(args ...string) string {
		cmd := exec.Command(bins.Doozer, args...)
		cmd.Env = append(Environ(), secret, trust, "DOOZER_URI="+addr)
		out, err := cmd.Output()
		assert.Equal(t, nil, err, args)
		return strings.TrimSpace(string(out))
	}
	run("cert", certs, "127.0.0.50")
	own := certs + "/127.0.0.50"
	options := Options{Env: []string{secret}, Flags: []string{"-l", addr, "-tlscert", own + "/cert.pem", "-tlskey", own + "/key.pem"}}
	node := startWith(t, options)
	token := run("grant", "app", "-read", "/app", "-write", "/service/app", "-write", "/master")
	run("put", "/app/limit", "1")

	a := startGuideService(t, program, "a:80", trust, "DOOZER_URI=127.0.0.50:1, "+addr+"&sk="+token)
	a.logs(t, `limit "1"`)
	b := startGuideService(t, program, "b:80", trust, "DOOZER_URI="+addr+"&sk=admin")
	run("wait", "-r", "1", "/service/app/b:80")
	run("put", "/app/limit", "2")
	a.logs(t, `limit "2"`)

	assert.Equal(t, nil, a.Process.Signal(syscall.SIGTERM))
	assert.Equal(t, nil, a.Wait())
	assert.Equal(t, "b:80", run("ls", "/service/app"), "a has closed its session")
	b.logs(t, `limit "2"`)

	run("unlock", run("ls", "/ctl/session"))
	b.logs(t, "stopped")
	b.logs(t, "master at work")

	node.Kill()
	startWith(t, options)
	run("put", "/app/limit", "3")
	b.logs(t, `limit "3"`)
	assert.Equal(t, "b:80", run("ls", "/service/app"))
}
