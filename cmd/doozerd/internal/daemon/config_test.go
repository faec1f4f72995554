package daemon

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestWebAddress(t *testing.T) {
	for _, c := range []struct {
		w     string
		addr  string
		asked bool
	}{
		{"", "10.0.0.1:8000", false},
		{"1", "10.0.0.1:8000", false},
		{"t", "10.0.0.1:8000", false},
		{"T", "10.0.0.1:8000", false},
		{"true", "10.0.0.1:8000", false},
		{"TRUE", "10.0.0.1:8000", false},
		{"True", "10.0.0.1:8000", false},
		{"0", "", false},
		{"f", "", false},
		{"F", "", false},
		{"false", "", false},
		{"FALSE", "", false},
		{"False", "", false},
		{"127.0.0.1:9000", "127.0.0.1:9000", true},
		{":9000", ":9000", true},
	} {
		o := Defaults()
		o.Name, o.Web = "10.0.0.1:8046", c.w
		assert.Equal(t, nil, o.Validate())
		addr, asked := o.WebAddr()
		assert.Equal(t, c.addr, addr, c.w)
		assert.Equal(t, c.asked, asked, c.w)
	}
}

func TestIsLoopback(t *testing.T) {
	for host, want := range map[string]bool{
		"127.0.0.1": true, "127.0.1.1": true, "::1": true, "::ffff:127.0.0.1": true, "localhost": true, "LOCALHOST.": true,
		"db1": false, "localhost.example": false, "10.0.0.1": false, "": false, "0.0.0.0": false,
	} {
		assert.Equal(t, want, isLoopback(host), host)
	}
}

func TestExampleCommand(t *testing.T) {
	keys := Config{TLSCert: "c.pem", TLSKey: "k.pem"}
	for _, c := range []struct {
		addr, ro, want string
		tls            Config
	}{
		{defaultListen, "", "doozer find /", Config{}},
		{"h:1", "", "doozer -a 'doozer:?ca=h:1' find /", Config{}},
		{"h:1", "", "doozer -tls -a 'doozer:?ca=h:1' find /", keys},
		{"h:1", "", "doozer -tlsca a.pem -a 'doozer:?ca=h:1' find /", Config{TLSCert: "c.pem", TLSKey: "k.pem", TLSCA: "a.pem"}},
		{
			"h:1", "", "doozer -tlsca a.pem -tlscert c.pem -tlskey k.pem -a 'doozer:?ca=h:1' find /",
			Config{TLSCert: "c.pem", TLSKey: "k.pem", TLSCA: "a.pem", TLSClients: true},
		},
		{defaultListen, "hidden", "DOOZER_URI='doozer:?ca=" + defaultListen + "&sk='$DOOZER_ROSECRET doozer find /", Config{}},
	} {
		o := &c.tls
		o.ROSecret = c.ro
		d := daemon{Config: o, addr: c.addr}
		assert.Equal(t, c.want, d.example())
	}
}

func TestAttachAddressesGetDefaultPort(t *testing.T) {
	o := &Config{Attach: []string{"host", "10.0.0.1", "[::1]", "::1", "host:1", "[::1]:2"}}
	assert.Equal(t, nil, o.checkAttach())
	assert.Equal(t, []string{"host:8046", "10.0.0.1:8046", "[::1]:8046", "[::1]:8046", "host:1", "[::1]:2"}, o.Attach)
}
