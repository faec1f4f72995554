package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/scripts"
	"github.com/ha/doozerd/internal/test/reaper"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "doozerd" {
		reaper.Supervise()
	}
	testscript.Main(m, map[string]func(){"doozerd": main})
}

// scriptCommands are the commands of the transcripts in testdata, besides testscript's own. CA is the file of an authority,
// and CERT and KEY are the files of a client.
var scriptCommands = map[string]func(*testscript.TestScript, []string){
	// Doozerd with these options ends with status N and the line "doozerd: TEXT…". After it comes at most one more line,
	// which for status 2 names the help.
	"mistake N TEXT [option]...": mistakeCommand,

	// Run doozerd in the background until it logs "serving". It sets $NAME_addr, $NAME_web and $NAME_id, and prints the
	// example command of the log.
	"serve NAME [option]...": serveCommand,

	"logged NAME":             loggedCommand,   // print the log of NAME
	"manage":                  manageCommand,   // be the service manager of the nodes that serve starts
	"notified":                notifiedCommand, // print the next message to the service manager
	"signal NAME SIG":         signalCommand,   // send INT or TERM; it must end with status 0 and an empty stdout
	"crash NAME":              crashCommand,    // kill it
	"occupy NAME [ADDR]":      occupyCommand,   // listen on ADDR, or on a free port, which sets $NAME_addr
	"appears NAME GLOB [N]":   appearsCommand,  // wait until node NAME has a file that matches, or N of them
	"await NAME GLOB":         awaitCommand,    // wait until a matching file is deleted there
	"keys CERT KEY [expired]": keysCommand,     // write a certificate for 127.0.0.1 and its key
	"tree NAME [secret]":      treeCommand,     // print the files of node NAME with their bodies
	"tls-tree NAME CA [CERT]": tlsTreeCommand,  // the same over TLS; the key of CERT follows it
	"tls-refused NAME CA":     tlsRefusedCommand,
	"put NAME PATH BODY":      putCommand,    // set a file at node NAME
	"remove NAME PATH":        removeCommand, // delete one
	"fetch N URL [option]...": fetchCommand,  // get a page with status N by curl with these options
}

func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata", Setup: setup, Cmds: scripts.Commands(scriptCommands)})
}

type (
	nodesKey   struct{}
	managerKey struct{}
)

// A manager receives what nodes tell their service manager.
type manager struct{ conn *net.UnixConn }

func setup(e *testscript.Env) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	e.Values[managerKey{}] = new(manager)
	e.Setenv("hostname", host)
	e.Values[nodesKey{}] = make(map[string]*e2e.Node)
	return nil
}

func nodeNamed(ts *testscript.TestScript, name string) *e2e.Node {
	n := ts.Value(nodesKey{}).(map[string]*e2e.Node)[name]
	if n == nil {
		ts.Fatalf("no node %s", name)
	}
	return n
}

func mistakeCommand(ts *testscript.TestScript, args []string) {
	err := ts.Exec("doozerd", args[2:]...)
	var exit *exec.ExitError
	if !errors.As(err, &exit) || strconv.Itoa(exit.ExitCode()) != args[0] {
		ts.Fatalf("doozerd ended with %v, want status %s", err, args[0])
	}
	if ts.ReadFile("stdout") != "" {
		ts.Fatalf("something on stdout")
	}
	line, rest, _ := strings.Cut(ts.ReadFile("stderr"), "\n")
	if !strings.HasPrefix(line, "doozerd: "+args[1]) {
		ts.Fatalf("it said %q", line)
	}
	if (args[0] == "2") != strings.Contains(rest, "doozerd -h") || strings.Count(rest, "\n") > 1 {
		ts.Fatalf("then it said %q", rest)
	}
}

func serveCommand(ts *testscript.TestScript, args []string) {
	bin, err := exec.LookPath("doozerd")
	ts.Check(err)
	o := e2e.Options{Flags: append([]string{"-w=", "-pulse=1"}, args[1:]...), Dir: ts.Getenv("WORK")}
	for _, name := range []string{"DOOZER_BOOT_URI", "DOOZER_RWSECRET", "DOOZER_ROSECRET", "NOTIFY_SOCKET"} {
		o.Env = append(o.Env, name+"="+ts.Getenv(name))
	}
	n, err := e2e.Binaries{Doozerd: bin}.Start(o)
	ts.Check(err)
	ts.Defer(func() { n.Kill() }) // also if the script uses the name again
	ts.Value(nodesKey{}).(map[string]*e2e.Node)[args[0]] = n
	ts.Setenv(args[0]+"_addr", n.Addr)
	ts.Setenv(args[0]+"_web", n.Web)
	ts.Setenv(args[0]+"_id", n.ID)
	fmt.Fprintln(ts.Stdout(), n.Try)
}

func loggedCommand(ts *testscript.TestScript, args []string) {
	fmt.Fprint(ts.Stdout(), nodeNamed(ts, args[0]).Stderr())
}

func manageCommand(ts *testscript.TestScript, _ []string) {
	socket := ts.MkAbs("notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	ts.Check(err)
	ts.Defer(func() { conn.Close() })
	ts.Check(conn.SetReadDeadline(time.Now().Add(e2e.Patience)))
	ts.Value(managerKey{}).(*manager).conn = conn
	ts.Setenv("NOTIFY_SOCKET", socket)
}

func notifiedCommand(ts *testscript.TestScript, _ []string) {
	text := make([]byte, 4096)
	n, err := ts.Value(managerKey{}).(*manager).conn.Read(text)
	ts.Check(err)
	fmt.Fprintf(ts.Stdout(), "%s\n", text[:n])
}

func signalCommand(ts *testscript.TestScript, args []string) {
	n := nodeNamed(ts, args[0])
	sig := map[string]os.Signal{"INT": syscall.SIGINT, "TERM": syscall.SIGTERM}[args[1]]
	ts.Check(n.StopBy(sig))
	if cause := fmt.Sprintf(`"msg":"stopping","cause":"signal: %v"`, sig); !strings.Contains(n.Stderr(), cause) {
		ts.Fatalf("it did not log %s", cause)
	}
}

func crashCommand(ts *testscript.TestScript, args []string) { ts.Check(nodeNamed(ts, args[0]).Kill()) }

func occupyCommand(ts *testscript.TestScript, args []string) {
	l, err := net.Listen("tcp", append(args, "127.0.0.1:0")[1])
	if errors.Is(err, syscall.EADDRINUSE) {
		return // another program uses it already
	}
	ts.Check(err)
	ts.Defer(func() { l.Close() })
	ts.Setenv(args[0]+"_addr", l.Addr().String())
}

func awaitCommand(ts *testscript.TestScript, args []string) {
	ctx, conn := dial(ts, args[0], client.Config{})
	for e, err := range conn.Watch(ctx, args[1], 1) {
		ts.Check(err)
		if e.IsDel() {
			return
		}
	}
}

func appearsCommand(ts *testscript.TestScript, args []string) {
	times, err := strconv.Atoi(append(args, "1")[2])
	ts.Check(err)
	ctx, conn := dial(ts, args[0], client.Config{})
	for files := map[string]bool{}; len(files) < times; {
		clear(files)
		rev, err := conn.Rev(ctx)
		ts.Check(err)
		for e, err := range conn.Walk(ctx, args[1], rev) {
			ts.Check(err)
			files[e.Path] = true
		}
		if len(files) < times {
			_, err = conn.Wait(ctx, args[1], rev+1)
			ts.Check(err)
		}
	}
}

func keysCommand(ts *testscript.TestScript, args []string) {
	template := x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	if len(args) > 2 {
		template.NotAfter = time.Now().Add(-time.Hour)
	}
	c, err := e2e.Certify(template, nil)
	ts.Check(err)
	ts.Check(e2e.WritePEM(c, ts.MkAbs(args[0]), ts.MkAbs(args[1])))
}

// dial connects to the node that a script knows as name.
func dial(ts *testscript.TestScript, name string, c client.Config) (context.Context, *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	ts.Defer(cancel)
	c.Addrs = []string{ts.Getenv(name + "_addr")}
	conn, err := client.DialConfig(ctx, c)
	ts.Check(err)
	ts.Defer(func() { conn.Close() })
	return ctx, conn
}

func treeCommand(ts *testscript.TestScript, args []string) {
	var c client.Config
	if len(args) > 1 {
		c.Secret = &args[1]
	}
	printTree(ts, args[0], c)
}

func tlsTreeCommand(ts *testscript.TestScript, args []string) {
	printTree(ts, args[0], client.Config{TLS: tlsOf(ts, args[1:])})
}

// tlsRefusedCommand connects without a certificate, which must fail.
func tlsRefusedCommand(ts *testscript.TestScript, args []string) {
	c := client.Config{Addrs: []string{ts.Getenv(args[0] + "_addr")}, TLS: tlsOf(ts, args[1:]), RetryFor: time.Nanosecond}
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	conn, err := client.DialConfig(ctx, c)
	if err == nil {
		defer conn.Close()
		_, err = conn.Rev(ctx)
	}
	if err == nil {
		ts.Fatalf("served without a certificate")
	}
	fmt.Fprintln(ts.Stdout(), err)
}

// tlsOf returns a configuration with these files: an authority, and optionally a certificate and its key.
func tlsOf(ts *testscript.TestScript, files []string) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AppendCertsFromPEM([]byte(ts.ReadFile(files[0])))
	if len(files) > 1 {
		pair, err := tls.X509KeyPair([]byte(ts.ReadFile(files[1])), []byte(ts.ReadFile(files[2])))
		ts.Check(err)
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

func printTree(ts *testscript.TestScript, name string, c client.Config) {
	ctx, conn := dial(ts, name, c)
	for e, err := range conn.Walk(ctx, "/**", client.Now) {
		ts.Check(err)
		fmt.Fprintf(ts.Stdout(), "%s %s\n", e.Path, e.Body)
	}
}

func putCommand(ts *testscript.TestScript, args []string) {
	ctx, conn := dial(ts, args[0], client.Config{})
	_, err := conn.Set(ctx, args[1], client.Clobber, []byte(args[2]))
	ts.Check(err)
}

func removeCommand(ts *testscript.TestScript, args []string) {
	ctx, conn := dial(ts, args[0], client.Config{})
	ts.Check(conn.Del(ctx, args[1], client.Clobber))
}

// healthCheck matches the pages that fail for a moment while a node starts, or on a busy machine.
var healthCheck = regexp.MustCompile(`/(livez|readyz)$`)

func fetchCommand(ts *testscript.TestScript, args []string) {
	again := time.NewTicker(50 * time.Millisecond) // there is no event to wait for
	defer again.Stop()
	tooLate := time.After(e2e.Patience)
	for {
		err := ts.Exec("curl", append(args[1:], "--silent", "--write-out", "%{stderr}%{http_code}")...)
		if status := ts.ReadFile("stderr"); status == args[0] {
			return
		} else if args[0] != "200" || !healthCheck.MatchString(args[1]) {
			ts.Fatalf("status %s, want %s (%v)", status, args[0], err)
		}
		select {
		case <-again.C:
		case <-tooLate:
			ts.Fatalf("still not healthy")
		}
	}
}
