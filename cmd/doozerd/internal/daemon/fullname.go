package daemon

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	// fullNameTimeout limits the lookup of the machine's fully qualified name.
	fullNameTimeout = time.Second

	// fullNameRetry is the pause after a failed lookup. Anybody can cause a lookup, by a request for an unknown name.
	fullNameRetry = time.Second
)

// fullName returns the fully qualified name of the machine, by /etc/hosts or DNS. It is empty if there is none.
func fullName() string {
	ctx, cancel := context.WithTimeout(context.Background(), fullNameTimeout)
	defer cancel()
	name, _ := net.DefaultResolver.LookupCNAME(ctx, hostname()) // empty after an error
	return name
}

// rememberFullName returns a function that repeats lookup until it has found a name with a domain. At a boot, the name
// server or the host's name may come late.
func rememberFullName(lookup func() string) func() string {
	var mu sync.Mutex
	var name string
	var retryAt time.Time
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		hasDomain := strings.Contains(strings.TrimSuffix(name, "."), ".")
		if !hasDomain && !time.Now().Before(retryAt) {
			name = lookup()
			retryAt = time.Now().Add(fullNameRetry)
		}
		return name
	}
}
