package reaper

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// partVariable makes the test binary play a part instead of running the tests.
const partVariable = "REAPER_TEST_PART"

// patience is long, because nothing waits for it unless the test fails.
const patience = 3 * time.Minute

func TestMain(m *testing.M) {
	switch os.Getenv(partVariable) {
	case "supervised":
		Supervise()
		playSupervised()
	case "plain":
		_, _ = CombinedOutput(straggler(fmt.Sprintf("echo %d %d >&3; read line <&4", os.Getpid(), os.Getppid())))
	default:
		os.Exit(m.Run())
	}
}

// straggler returns a shell. Its descriptor 3 is the output of this process. Descriptor 4 is its input, which keeps the
// shell alive until the real test is over.
func straggler(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", script)
	cmd.ExtraFiles = []*os.File{os.Stdout, os.Stdin}
	return cmd
}

// playSupervised leaves behind what is hardest to find: an orphan in another session, with a child, that ignores SIGTERM.
func playSupervised() {
	cmd := straggler(`trap "" TERM HUP; (read line <&4 & read line <&4) &`)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Run(); err != nil {
		panic(err)
	}
	fmt.Println(os.Getpid(), os.Getppid())
	if os.Getenv("REAPER_TEST_EXIT") != "" {
		os.Exit(7)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func TestNoProcessOutlivesItsTest(t *testing.T) {
	type pids struct{ outer, inner, tests int }
	for _, c := range []struct {
		name, env string
		victim    func(pids) int
		signal    syscall.Signal
		result    string
	}{
		{"exits", "REAPER_TEST_EXIT=1", nil, 0, "exit status 7"},
		{"go test kills it", "", func(p pids) int { return p.outer }, syscall.SIGKILL, "signal: killed"},
		{"go test asks for stacks", "", func(p pids) int { return p.outer }, syscall.SIGQUIT, "exit status 2"},
		{"terminated", "", func(p pids) int { return p.outer }, syscall.SIGTERM, "exit status 137"},
		{"process group killed", "", func(p pids) int { return -p.outer }, syscall.SIGKILL, "signal: killed"},
		{"inner supervisor killed", "", func(p pids) int { return p.inner }, syscall.SIGKILL, "exit status 137"},
		{"tests killed", "", func(p pids) int { return p.tests }, syscall.SIGKILL, "exit status 137"},
		{"no supervisor", partVariable + "=plain", func(p pids) int { return p.outer }, syscall.SIGKILL, "signal: killed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			input, keepAlive := pipe(t)
			defer keepAlive.Close()
			lines, output := pipe(t)
			cmd := exec.Command(os.Args[0])
			cmd.Env = append(os.Environ(), roleVariable+"=", "GOTRACEBACK=single", partVariable+"=supervised", c.env)
			cmd.Stdin, cmd.Stdout, cmd.SysProcAttr = input, output, &syscall.SysProcAttr{Setpgid: true}
			assert.Equal(t, nil, cmd.Start())
			output.Close()
			assert.Equal(t, nil, lines.SetReadDeadline(time.Now().Add(patience)))
			p, reader := pids{outer: cmd.Process.Pid}, bufio.NewReader(lines)
			_, err := fmt.Fscanln(reader, &p.tests, &p.inner)
			assert.Equal(t, nil, err)
			if c.victim != nil {
				assert.Equal(t, nil, syscall.Kill(c.victim(p), c.signal))
			}
			_, err = io.Copy(io.Discard, reader) // every process has the pipe, so it ends when the last one is dead
			assert.Equal(t, nil, err, "a process is left")
			assert.Equal(t, c.result, fmt.Sprint(cmd.Wait()))
		})
	}
}

func pipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}
