package webdriver

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// This file starts a browser, and speaks W3C WebDriver to its driver.

// Keys, as WebDriver encodes them.
const (
	enter   = "\ue007"
	control = "\ue009"
)

const pollInterval = 50 * time.Millisecond

type object = map[string]any

// A browser is a session of a driver.
type browser struct {
	url  string
	home string // downloads arrive somewhere below it
}

// startBrowser runs a driver and its browser on a display of their own, for the length of a test.
func startBrowser(t *testing.T, capabilities object, program string, args ...string) *browser {
	home, err := os.MkdirTemp("", "webdriver") // t.TempDir fails if a dying process of the browser still writes
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(home) })
	addr := freeAddr(t, "127.0.0.1")
	_, port, _ := net.SplitHostPort(addr)
	driver := exec.Command(program, append(args, "--port="+port)...)
	driver.Dir = home
	driver.Env = []string{ // without the user's proxies, desktop and profiles
		"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, "DISPLAY=" + startDisplay(t),
		"LANG=C.UTF-8", "NO_AT_BRIDGE=1", "WEBKIT_DISABLE_COMPOSITING_MODE=1",
	}
	startGroup(t, driver, syscall.SIGKILL)

	b := &browser{url: "http://" + addr, home: home}
	eventually(t, program+" to answer", func() error { return b.send("GET", "/status", nil, nil) })
	var session struct{ SessionID string }
	capabilities["timeouts"] = object{"script": e2e.Patience.Milliseconds()}
	must(t, b.send("POST", "/session", object{"capabilities": object{"alwaysMatch": capabilities}}, &session))
	b.url += "/session/" + session.SessionID
	return b
}

// startDisplay returns the name of a new X display. WebKitGTK has no headless mode.
func startDisplay(t *testing.T) string {
	server := exec.Command("Xvfb", "-displayfd", "1", "-noreset", "-screen", "0", "1400x1000x24")
	out, err := server.StdoutPipe()
	must(t, err)
	startGroup(t, server, syscall.SIGTERM) // lets the server remove its socket
	number, err := bufio.NewReader(out).ReadString('\n')
	must(t, err)
	return ":" + strings.TrimSpace(number)
}

// startGroup starts a program. The end of the test sends a signal to its process group, and shows its log after a failure.
func startGroup(t *testing.T, cmd *exec.Cmd, end syscall.Signal) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(t, cmd.Start())
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, end)
		cmd.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("the log of %s:\n%s", cmd.Path, text)
		}
	})
}

func freeAddr(t *testing.T, host string) string {
	l, err := net.Listen("tcp", host+":0")
	must(t, err)
	defer l.Close()
	return l.Addr().String()
}

// send runs a command, and decodes its value into result. Both body and result may be nil.
func (b *browser) send(method, path string, body object, result any) error {
	var data []byte
	if body != nil {
		data, _ = json.Marshal(body) // cannot fail for plain values
	}
	request, err := http.NewRequest(method, b.url+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Close = true // a driver may close an idle connection just when a command is sent
	response, err := (&http.Client{Timeout: e2e.Patience}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var answer struct{ Value json.RawMessage }
	err = json.NewDecoder(response.Body).Decode(&answer)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %.300s", path, answer.Value)
	case result == nil:
		return nil
	}
	return json.Unmarshal(answer.Value, result)
}

// execute runs the body of a function in the page, where $ finds an element.
func (b *browser) execute(script string, result any) error {
	const prelude = "const $ = (selector) => document.querySelector(selector); "
	return b.send("POST", "/execute/sync", object{"script": prelude + script, "args": []any{}}, result)
}

// check returns an error with the text of the page, unless an expression is true.
func (b *browser) check(expression string) error {
	var failure string
	err := b.execute("return ("+expression+") ? '' : location.href + ' shows: ' + document.body.innerText.slice(0, 1000)", &failure)
	if err == nil && failure != "" {
		return errors.New(failure)
	}
	return err
}

// onElement sends a command to the first element that matches a selector.
func (b *browser) onElement(selector, command string, body object) error {
	var element struct {
		ID string `json:"element-6066-11e4-a52e-4f735466cecf"` // the name is in the standard
	}
	err := b.send("POST", "/element", object{"using": "css selector", "value": selector}, &element)
	if err != nil {
		return err
	}
	return b.send("POST", "/element/"+element.ID+"/"+command, body, nil)
}

// eventually repeats try until it succeeds. WebDriver has no events.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	tick, deadline := time.Tick(pollInterval), time.After(e2e.Patience)
	for err := try(); err != nil; err = try() {
		select {
		case <-tick:
		case <-deadline:
			t.Fatalf("waited in vain for %s: %v", what, err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
