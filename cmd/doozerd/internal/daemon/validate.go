package daemon

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// Validate checks the options as far as that is possible without listening or connecting.
// Each error is one line that says what to give instead.
func (o *Config) Validate() error {
	for _, check := range []func() error{
		o.checkListen, o.checkCluster, o.checkWeb, o.checkEtcd, o.checkEtcdURL,
		o.checkAttach, o.checkBoot, o.checkRecover, o.checkSecrets, o.checkTLS,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// checkListen makes sure that -l is an address that other hosts can connect to.
func (o *Config) checkListen() error {
	if o.Name == "" {
		return errors.New("-l: a listen address is required, such as " + defaultListen)
	}
	if !strings.Contains(o.Name, ":") || strings.HasSuffix(o.Name, "]") {
		o.Name = withDefaultPort(o.Name)
	}
	host, _, err := splitAddr("-l", o.Name, defaultListen)
	if err != nil {
		return err
	}
	if isWildcard(host) || isMulticast(host) {
		return fmt.Errorf("-l %s: the address is the node's name in the cluster: "+
			"give the host that others reach it by, such as %s\n"+
			"To listen on all addresses of this machine, add -listen 0.0.0.0:%s", o.Name, defaultListen, wire.DefaultPort)
	}
	if o.Listen != "" {
		_, _, err = splitAddr("-listen", o.Listen, defaultListen)
	}
	return err
}

func (o *Config) checkCluster() error {
	if o.Cluster == "" || strings.Contains(o.Cluster, "/") || store.CheckPath("/ctl/"+o.Cluster) != nil {
		return fmt.Errorf("-c %q: a cluster name must be one path name: letters, digits, '.' and '-'", o.Cluster)
	}
	return nil
}

func (o *Config) checkWeb() error {
	if o.Web == "" {
		return nil
	}
	if _, err := strconv.ParseBool(o.Web); err == nil {
		return nil
	}
	_, _, err := splitAddr("-w", o.Web, defaultWeb+", or false for no WebView")
	return err
}

// checkAttach adds the default port where it is missing: members are identified by the whole address.
func (o *Config) checkAttach() error {
	for k, a := range o.Attach {
		if wire.MayHaveSecret(a) {
			return fmt.Errorf("-a: give host:port, such as %s, with commas between hosts and without a secret", defaultListen)
		}
		if err := (client.Config{Addrs: []string{a}}).Validate(); err != nil {
			return fmt.Errorf("-a %s: give host:port, such as %s", a, defaultListen)
		}
		o.Attach[k] = withDefaultPort(a)
	}
	return nil
}

func withDefaultPort(addr string) string {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return net.JoinHostPort(strings.Trim(addr, "[]"), wire.DefaultPort)
	}
	return addr
}

// BootURI parses -b. It takes the short form, because doozer reads the same variable.
func (o *Config) BootURI() (client.URI, error) {
	return client.ParseURI(wire.ExpandURI(o.Boot))
}

func (o *Config) checkBoot() error {
	if o.Boot == "" {
		return nil
	}
	u, err := o.BootURI()
	if err != nil || len(u.Addrs) == 0 {
		return errors.New("-b (or DOOZER_BOOT_URI): invalid uri: give doozer:?ca=HOST:PORT of the DzNS")
	}
	return nil
}

func (o *Config) checkTLS() error {
	secret, _ := o.memberSecret()
	switch {
	case (o.TLSCert == "") != (o.TLSKey == ""):
		return errors.New("-tlscert and -tlskey go together: give both or neither")
	case o.TLSCA != "" && o.TLSCert == "":
		return errors.New("-tlsca is for TLS: give -tlscert and -tlskey, too")
	case o.TLSCert != "" && o.TLSCA == "" && secret == "" && (len(o.Attach) > 0 || o.Boot != ""):
		return errors.New("-tlscert: members could not prove themselves to each other: give -tlsca, or a secret (DOOZER_PEERSECRET)")
	case o.TLSClients && o.TLSCA == "":
		return errors.New("-tlsclients: give -tlsca, the authority that signs the clients' certificates")
	case o.TLSPlain && o.TLSCert == "":
		return errors.New("-tlsplain: give -tlscert and -tlskey, the certificate that the node will use with TLS")
	case o.TLSPlain && o.TLSClients:
		return errors.New("-tlsplain and -tlsclients exclude each other: add -tlsclients in the last step")
	case o.TLSBoot && o.Boot == "":
		return errors.New("-tlsboot: give -b, the DzNS to speak TLS with")
	case o.TLSBoot && o.TLSCert == "":
		return errors.New("-tlsboot: give -tlscert and -tlskey, which this node shows to the DzNS, and -tlsca, the authority that has signed the DzNS's")
	}
	return nil
}

// splitAddr splits the value of a flag into host and port, which must be a number. example is
// for the error.
func splitAddr(flag, addr, example string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return "", "", fmt.Errorf("%s %s: malformed address: give host:port, such as %s", flag, addr, example)
	}
	return host, port, nil
}

// isWildcard reports whether host stands for all addresses of the machine.
func isWildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.Unmap().IsUnspecified()
}

// isMulticast reports whether host is a multicast or broadcast address.
func isMulticast(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && (ip.Unmap().IsMulticast() || ip.Unmap() == netip.AddrFrom4([4]byte{255, 255, 255, 255}))
}
