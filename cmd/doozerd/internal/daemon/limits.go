package daemon

import (
	"cmp"
	"log/slog"
	"math"
	"syscall"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/server/etcd"
)

const (
	// maxWebConns limits the connections to the WebView.
	maxWebConns = 8192

	// maxMemberFiles is the number of files that are reserved for links between members.
	maxMemberFiles = 256

	// ownFiles is the number of files that a node has open besides its connections.
	ownFiles = 16
)

// connLimits are the limits for each kind of connection. Every connection is an open file, and the
// process may have only so many. So one kind cannot use up the files of another.
type connLimits struct {
	web          int
	unidentified int // see server.Config.MaxUnidentified
	handshakes   int // see peer.Config.MaxHandshakes
	etcd         int // 0 without -etcd
	clients      int
}

// divideFiles returns the limits of a process that may open so many files and should serve maxConns
// clients, and also those of etcd if there is a port for them.
func divideFiles(files, maxConns int, forEtcd bool) connLimits {
	c := connLimits{
		web:          max(1, min(files/8, maxWebConns)),
		unidentified: max(1, min(files/16, server.DefaultMaxUnidentified)),
		handshakes:   max(1, min(files/16, link.DefaultMaxHandshakes)),
	}
	if forEtcd {
		wanted := max(etcd.DefaultMaxConns, maxConns/4) // the defaults of the two ports have this ratio
		c.etcd = max(1, min(files/4, wanted))
	}
	left := files - c.etcd - ownFiles - min(files/8, maxMemberFiles) - c.web - c.unidentified - c.handshakes
	c.clients = max(1, min(left, maxConns))
	return c
}

// maxFiles returns how many files the process may open. The Go runtime has already raised the soft
// limit to the hard one.
func maxFiles() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// warnOfFewFiles warns if the limit of open files allows fewer clients than maxConns.
func (c connLimits) warnOfFewFiles(log *slog.Logger, maxConns int) {
	if c.clients < maxConns {
		log.Warn("too few open files are allowed for -max-conns: raise the limit (ulimit -n), or lower -max-conns",
			"files", maxFiles(), "clients", c.clients, "max-conns", maxConns)
	}
}

// quota returns the limit of the stored bytes, or 0 if there is none.
func (o *Config) quota() int64 { return cmp.Or(o.Quota, memory.Total(o.Memory).Quota()) }

// warnOfHighQuota warns if -quota allows more data than is safe in the memory of the process.
func (o *Config) warnOfHighQuota(log *slog.Logger) {
	if safe := memory.Total(o.Memory).Quota(); safe > 0 && o.Quota > safe {
		log.Warn("-quota is too high for the memory of this process: the node may crash before it refuses writes",
			"quota", memory.Format(o.Quota), "default", memory.Format(safe), "memory", memory.Format(o.Memory))
	}
}
