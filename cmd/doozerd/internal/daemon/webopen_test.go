package daemon

import (
	"net"
	"testing"

	"github.com/bmizerany/assert"
)

func TestWebViewThatOthersCanRead(t *testing.T) {
	for _, c := range []struct {
		ip   string
		set  func(*Config)
		open bool
	}{
		{"10.0.0.1", func(*Config) {}, true},
		{"::", func(o *Config) { o.RWSecret = "w" }, true},
		{"127.0.0.1", func(*Config) {}, false},
		{"10.0.0.1", func(o *Config) { o.ROSecret = "r" }, false},
		{"10.0.0.1", func(o *Config) { o.ROSecret, o.oldRO = "r", []string{""} }, true},
		{"10.0.0.1", func(o *Config) { o.TLSClients = true }, false},
	} {
		d := &daemon{Config: new(Config)}
		c.set(d.Config)
		assert.Equal(t, c.open, d.isOpen(&net.TCPAddr{IP: net.ParseIP(c.ip)}), c.ip)
	}
}
