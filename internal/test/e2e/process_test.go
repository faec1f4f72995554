package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A process is a doozerd whose standard error belongs to the test.
type process struct {
	cmd       *exec.Cmd
	addr, web string // of the client port, and the URL of the WebView
	ended     chan error
	logFile   string // of its standard error, unless that is a pipe
}

// newProcess returns one that is not started yet. stderr may be nil.
func newProcess(t *testing.T, stderr *os.File, flags ...string) *process {
	t.Helper()
	p := &process{addr: freeAddr(t), ended: make(chan error, 1)}
	web := freeAddr(t)
	p.web = "http://" + web
	p.cmd = exec.Command(bins.Doozerd, append([]string{"-l", p.addr, "-w", web}, flags...)...)
	p.cmd.Env = Environ()
	if stderr == nil {
		var err error
		stderr, err = os.Create(filepath.Join(t.TempDir(), "log"))
		assert.Equal(t, nil, err)
		t.Cleanup(func() { stderr.Close() })
	}
	p.cmd.Stderr = stderr
	if info, err := stderr.Stat(); err == nil && info.Mode().IsRegular() {
		p.logFile = stderr.Name()
	}
	return p
}

// launch starts doozerd with this standard error and returns once it serves, which
// it need not say.
func launch(t *testing.T, stderr *os.File, flags ...string) *process {
	t.Helper()
	p := newProcess(t, stderr, flags...)
	p.begin(t)
	p.await(t, "/readyz")
	return p
}

// runBy makes another program start doozerd, in its own place.
func (p *process) runBy(program string, args ...string) {
	by := exec.Command(program, append(args, p.cmd.Args...)...)
	p.cmd.Path, p.cmd.Args, p.cmd.Err = by.Path, by.Args, by.Err
}

func (p *process) begin(t *testing.T) {
	t.Helper()
	assert.Equal(t, nil, p.cmd.Start())
	var exit atomic.Pointer[os.ProcessState]
	go func() {
		err := p.cmd.Wait()
		exit.Store(p.cmd.ProcessState)
		p.ended <- err
	}()
	t.Cleanup(func() {
		if status := exit.Load(); status != nil && t.Failed() {
			log, _ := os.ReadFile(p.logFile) // a pipe leaves no log
			ReportExit(p.addr, status, string(log))
		}
		p.cmd.Process.Kill()
	})
}

// await waits until a probe finds all well.
func (p *process) await(t *testing.T, probe string) {
	t.Helper()
	eventually(t, probe+" finds all well", func() bool {
		select {
		case err := <-p.ended:
			t.Fatal("the node has ended: ", err)
		default:
		}
		status, _ := fetch(p.web + probe)
		return status == http.StatusOK
	})
}

// lastPort is below all ports that the system chooses itself, so nobody else takes one of these before the node does.
var lastPort atomic.Int32

// freeAddr returns an address with a free port, another one each time.
func freeAddr(t *testing.T) string {
	t.Helper()
	addr := fmt.Sprintf("%s:%d", aloneHost, 20000+lastPort.Add(1))
	l, err := net.Listen("tcp", addr)
	assert.Equal(t, nil, err)
	l.Close()
	return addr
}

// fetch gets a page over a new connection, as probes do. Status 0: there is no answer.
func fetch(url string) (status int, body string) {
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get(url)
	if err != nil {
		return 0, ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text)
}

// awaitDropped waits until the metrics count lines of the log that were dropped.
func (p *process) awaitDropped(t *testing.T) {
	t.Helper()
	counted := regexp.MustCompile(`(?m)^doozerd_log_dropped_total [1-9]`)
	eventually(t, "dropped lines are counted", func() bool {
		_, metrics := fetch(p.web + "/metrics")
		return counted.MatchString(metrics)
	})
}

// serves checks that the node decides, reads, and finds itself well.
func (p *process) serves(t *testing.T) {
	t.Helper()
	c := dial(t, p.addr)
	assert.Equal(t, "", call(t, c, "NOP"))
	for _, probe := range []string{"/livez", "/readyz"} {
		status, why := fetch(p.web + probe)
		assert.Equal(t, http.StatusOK, status, why)
	}
}

// end sends signals to the process and checks that it ends by itself.
func (p *process) end(t *testing.T, signals ...os.Signal) {
	t.Helper()
	for _, s := range signals {
		assert.Equal(t, nil, p.cmd.Process.Signal(s))
	}
	select {
	case err := <-p.ended:
		assert.Equal(t, nil, err)
	case <-time.After(Patience):
		t.Fatal("doozerd does not end")
	}
}

// pipe returns a pipe for the length of a test.
func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	return r, w
}

// The reader of the log ends; other members make the node log nevertheless.
func TestLogReaderEnds(t *testing.T) {
	need.Slow(t)
	r, w := pipe(t)
	p := launch(t, w)
	w.Close()
	r.Close()
	member := start(t, "-a", p.addr, "-l", alone)
	member.Kill()
	p.awaitDropped(t)
	p.serves(t)
	p.end(t, syscall.SIGTERM)
}

// The reader of the log is blocked from the start. When it continues, it must get the whole log.
func TestLogReaderIsBlocked(t *testing.T) {
	r, w := pipe(t)
	fill(t, w)
	p := launch(t, w, "-log-level", "debug")
	w.Close()
	start(t, "-a", p.addr, "-l", alone)
	p.serves(t)
	p.cmd.Process.Signal(syscall.SIGTERM)
	log := bufio.NewScanner(r)
	log.Buffer(nil, 1<<20)
	said := ""
	for log.Scan() {
		said += log.Text() + "\n"
	}
	assert.Equal(t, nil, <-p.ended)
	for _, want := range []string{"msg=serving", "msg=stopping"} {
		assert.T(t, strings.Contains(said, want), want, len(said))
	}
}

// A reader that stays blocked must not keep the process from ending.
func TestStopWhileLogReaderIsBlocked(t *testing.T) {
	_, w := pipe(t)
	fill(t, w)
	p := launch(t, w)
	p.serves(t)
	p.end(t, syscall.SIGTERM)

	mistake := exec.Command(bins.Doozerd, "-l", "nonsense")
	mistake.Env, mistake.Stderr = Environ(), w
	var exit *exec.ExitError
	assert.T(t, errors.As(mistake.Run(), &exit))
	assert.Equal(t, 1, exit.ExitCode())
}

// fill writes into a pipe until it takes no more.
func fill(t *testing.T, w *os.File) {
	t.Helper()
	assert.Equal(t, nil, w.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	_, err := w.Write(make([]byte, 16<<20))
	assert.T(t, errors.Is(err, os.ErrDeadlineExceeded), err)
}

// SIGHUP ends the process at no time: neither while it looks for its cluster, nor
// while it serves, nor while it hands over.
func TestHangUp(t *testing.T) {
	p := launch(t, nil)
	assert.Equal(t, nil, p.cmd.Process.Signal(syscall.SIGHUP))
	p.serves(t)
	p.end(t, syscall.SIGTERM, syscall.SIGHUP)
}

func TestHangUpBeforeThereIsACluster(t *testing.T) {
	p := newProcess(t, nil)
	p.cmd.Args = append(p.cmd.Args, "-a", p.addr, "-a", freeAddr(t))
	p.begin(t)
	p.await(t, "/livez")
	assert.Equal(t, nil, p.cmd.Process.Signal(syscall.SIGHUP))
	p.end(t, syscall.SIGTERM)
}

// Ctrl-\ must not lose data: the process hands over, as after SIGTERM.
func TestQuit(t *testing.T) {
	p := launch(t, nil)
	p.end(t, syscall.SIGQUIT)
}

// A node that had not joined its cluster exited without a word.
func TestSignalBeforeJoiningIsLogged(t *testing.T) {
	t.Parallel()
	p := newProcess(t, nil, "-a", freeAddr(t))
	p.begin(t)
	p.await(t, "/livez")
	p.end(t, syscall.SIGTERM)
	log, err := os.ReadFile(p.logFile)
	assert.Equal(t, nil, err)
	assert.T(t, !strings.Contains(string(log), "msg=serving"), string(log))
	assert.Equal(t, 1, strings.Count(string(log), `msg=stopping cause="signal: terminated"`), string(log))
}
