package link

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
)

// The process may listen at another address of the same name.
func TestErrNobodyRequiresAllAddressesToRefuse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	_, port, err := net.SplitHostPort(l.Addr().String())
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, l.Close())
	for _, test := range []struct {
		second error // result of dialling it
		nobody bool
	}{
		{syscall.ECONNREFUSED, true},
		{syscall.ETIMEDOUT, false},
		{syscall.ENETUNREACH, false},
	} {
		d := &net.Dialer{Control: func(_, addr string, _ syscall.RawConn) error {
			if strings.HasPrefix(addr, "127.0.0.9:") {
				return test.second
			}
			return nil
		}}
		conn, err := dialAny(t.Context(), d, []string{"127.0.0.1:" + port, "127.0.0.9:" + port})
		assert.T(t, conn == nil && err != nil, err)
		assert.Equal(t, test.nobody, errors.Is(explain(err), ErrNobody), err)
	}
}

// One of them does not answer.
func TestAllAddressesOfNameAreTried(t *testing.T) {
	l, err := net.Listen("tcp", "0.0.0.0:0")
	assert.Equal(t, nil, err)
	defer l.Close()
	_, port, err := net.SplitHostPort(l.Addr().String())
	assert.Equal(t, nil, err)
	for _, silent := range []string{"127.0.0.1:", "127.0.0.9:"} {
		synctest.Test(t, func(t *testing.T) {
			d := &net.Dialer{ControlContext: func(ctx context.Context, _, addr string, _ syscall.RawConn) error {
				if strings.HasPrefix(addr, silent) {
					<-ctx.Done()
				}
				return ctx.Err()
			}}
			conn, err := dialAny(t.Context(), d, []string{"127.0.0.1:" + port, "127.0.0.9:" + port})
			assert.Equal(t, nil, err)
			conn.Close()
		})
	}
}

// Nobody can listen at an address of a kind that this host does not support.
func TestUnsupportedAddressesAreIgnored(t *testing.T) {
	for _, test := range []struct {
		addr    string
		err     error
		foreign bool
	}{
		{"[2001:db8::1]:8046", syscall.ENETUNREACH, true},
		{"[2001:db8::1]:8046", syscall.EADDRNOTAVAIL, true},
		{"[2001:db8::1]:8046", syscall.ETIMEDOUT, false},
		{"192.0.2.1:8046", syscall.ENETUNREACH, false},
		{"", syscall.EINVAL, false},
	} {
		assert.Equal(t, test.foreign, isForeign(test.addr, test.err), test)
	}
}
