package main

import (
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/ha/doozerd/cmd/doozerd/internal/daemon"
)

// usageColumn is the column at which the description of a flag begins.
const usageColumn = 22

// printUsage writes the text of doozerd -h.
func printUsage(w io.Writer) {
	fmt.Fprint(w, "Usage: doozerd [OPTIONS]\n\n"+
		"Runs one node of a doozer cluster, which keeps a small, consistent tree of files.\n\nOptions:\n")
	defaultOptions().flags().VisitAll(func(f *flag.Flag) { flagUsage(w, f) })
	fmt.Fprint(w, usageEnd)
}

func flagUsage(w io.Writer, f *flag.Flag) {
	arg, text := flag.UnquoteUsage(f)
	if isBoolFlag(f) {
		arg = ""
	} else if f.DefValue != "" {
		text += " (default " + f.DefValue + ")"
	}
	head := strings.TrimSpace("-" + f.Name + " " + arg)
	fmt.Fprintf(w, "  %-*s%s\n", usageColumn, head, text)
}

// isBoolFlag reports whether f needs no value.
func isBoolFlag(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

const usageEnd = `
-w defaults to the host of -l and port ` + daemon.DefaultWebPort + ` (with -listen, to the host of that). If this
default port is in use, there is no WebView. An address that is given with -w must be free.

Environment:
  DOOZER_BOOT_URI       default of -b
  DOOZER_RWSECRET       clients need this secret to write
  DOOZER_ROSECRET       clients need this secret or DOOZER_RWSECRET to read, also in
                        the WebView
  DOOZER_PEERSECRET     members prove this secret to each other (default:
                        DOOZER_RWSECRET)
While you change a secret, set its variable to NEW` + daemon.OrOther + `OLD: both are accepted.

Examples:
  doozerd -l 127.0.0.1:8046 -w 127.0.0.1:8000
  doozerd -l A:8046 -a A:8046 -a B:8046 -a C:8046 -journal FILE   (one of three hosts)

Jobs of an operator, on one host after the other. Before the next one, doozer status must exit with 0:
  Survive a power cut  all data is in memory, so always start doozerd with -journal FILE, on each
                       host. -durable saves the last second, too
  Replace a host       start doozerd on the new one, and change the list of -a on all hosts
  Upgrade              restart doozerd with the new program
  Add a secret         restart with DOOZER_RWSECRET=NEW` + daemon.OrNone + `. When all clients have it,
                       as in DOOZER_URI='HOST:PORT&sk=NEW': NEW
  Introduce TLS        make certificates as in run.md, and restart with -tlscert, -tlskey, -tlsca and
                       -tlsplain. When all clients use TLS: without -tlsplain
  Collect metrics      let Prometheus read http://HOST:` + daemon.DefaultWebPort + `/metrics. With TLS and DOOZER_ROSECRET:
                         {job_name: doozerd, static_configs: [{targets: ['HOST:` + daemon.DefaultWebPort + `']}], scheme: https,
                         tls_config: {ca_file: ca.pem}, basic_auth: {username: any, password: SECRET}}

The manual is in /usr/share/doc/doozerd, or in doc/ of https://github.com/ha/doozerd.
`
