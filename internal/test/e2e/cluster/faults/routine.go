package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"
)

// This file has the routine of a data centre. None of it takes the quorum away, so none may cost a lock.

// FirewallForgets is a firewall between all hosts and clients that drops its state. The open connections are silent
// from then on, and new ones work at once. It lasts until a lock that was not renewed has expired.
func FirewallForgets(ttl time.Duration) Fault {
	forget := func(s *Site, hosts ...int) error {
		_, err := s.Cluster.Sh(fmt.Sprintf(forgetScript, strings.Trim(fmt.Sprint(hosts), "[]")))
		return err
	}
	inject := Steps(All.step(forget), Wait(ttl), CheckClients)
	return Fault{Name: "a firewall drops its state", Inject: inject, Heal: All.step(reconnect), Needs: hasNetwork}
}

// forgetScript first lists the connections of all hosts, so that it drops none that has replaced another. Packets
// among hosts are dropped where they arrive, because the sender must not learn of the loss from its own kernel.
const forgetScript = `
for n in %[1]s; do
	open[n]=$(on $n ss -Htn4 state established | awk '{ sub(/.*:/, "", $3); sub(/:/, " . ", $4); printf "%%s . %%s, ", $4, $3 }')
done
for n in %[1]s; do
	block $n "add rule inet drill in ip saddr . tcp sport . tcp dport { ${open[n]} } drop
		add rule inet drill out ip daddr $net.254 ip daddr . tcp dport . tcp sport { ${open[n]} } drop" &
	blocks+=($!)
done
for pid in "${blocks[@]}"; do wait $pid; done`

// cacheTime is for how long a name server keeps the former address of a host.
const cacheTime = 15 * time.Second

// RolloutWithCachedNames restarts two hosts in turn, as Kubernetes does: the second one stops when the first is ready.
// A third host has cached the former address of the first, so its connections to that one lead nowhere for a while.
func RolloutWithCachedNames() Fault {
	inject := func(s *Site, order []int) error {
		first, second, stale := order[0], order[1], order[2]
		if err := s.Stop(false, first); err != nil {
			return err
		}
		rule := fmt.Sprintf("add rule inet drill out ip daddr %s tcp dport $port drop", s.IP(first))
		if _, err := s.Cluster.Sh(fmt.Sprintf(`block %d "%s"`, stale, rule)); err != nil {
			return err
		}
		expired := make(chan error, 1)
		go func() { expired <- Steps(Wait(cacheTime), Host(stale).step(reconnect))(s, order) }()
		s.Start(first)
		err := s.awaitReady(first)
		if err == nil {
			err = s.Stop(false, second)
		}
		return errors.Join(err, <-expired, CheckClients(s, order))
	}
	return Fault{Name: "a rollout with cached names", Inject: inject, Heal: Start(Another), Needs: hasNetwork}
}

// awaitReady waits until /readyz of a host passes. The manual then allows a stop of the next host, so the earlier faults
// of this one no longer count.
func (s *Site) awaitReady(n int) error {
	url := "http://" + s.EtcdAddr(n) + "/readyz"
	if s.TLS {
		url = strings.Replace(url, "http", "https", 1)
	}
	transport := &http.Transport{TLSClientConfig: s.Cluster.Trust(), DisableKeepAlives: true}
	prober := http.Client{Transport: transport, Timeout: requestTimeout}
	err := s.Await(fmt.Sprintf("host %d is ready", n), func(context.Context) error {
		answer, err := prober.Get(url)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode == http.StatusOK {
			return nil
		}
		reason, _ := io.ReadAll(answer.Body)
		return errors.New(string(reason))
	})
	s.Note("host %d: the wait for /readyz ends: %v", n, err)
	s.recovered(n)
	return err
}

// CertificateRenewed gives the programs another certificate in the same files. Then the hosts are restarted in turn,
// and refuse the former one as if it had expired.
func CertificateRenewed() Fault {
	renew := func(s *Site, _ []int) error {
		_, err := s.Cluster.Sh(certificateScript + "renew")
		return err
	}
	f := InTurn("the certificate of the clients is renewed", Restarted, Healthy)
	f.Inject = Steps(renew, f.Inject)
	return f.If(func(s *Site) bool { return s.TLS })
}

// certificateScript has functions for the certificates of a site. The nodes trust the authority of the hosts, that of the
// programs' certificate, and that of their next one. The last two have the same name, so a client cannot tell that its
// certificate will be refused.
const certificateScript = `
new='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
authority() { openssl req -x509 $new -days 365 -subj "/CN=$2" -keyout $1-key.pem -out $1.pem; }
issue() {
	openssl req -new $new -subj /CN=$2 -keyout key$2.pem |
		openssl x509 -req -days 30 -extfile <(echo "$3") -CA $1.pem -CAkey $1-key.pem -CAcreateserial -out cert$2.pem
}
renew() {
	issue next programs extendedKeyUsage=clientAuth
	mv next.pem present.pem
	authority next programs-authority
	cat hosts.pem present.pem next.pem >bundle
	mv bundle ca.pem
}
`

// certify makes the certificates of the hosts and of the programs.
func (s *Site) certify() error {
	script := "authority hosts hosts; authority next programs-authority; renew\n"
	for n := 1; n <= s.Cluster.Hosts; n++ {
		script += fmt.Sprintf("issue hosts %d subjectAltName=IP:%s,IP:%s\n", n, s.IP(n), balancerIP)
	}
	_, err := s.Cluster.Sh(certificateScript + script)
	return err
}

// programVariables returns how programs reach the cluster otherwise than the commands of the operator do.
func (s *Site) programVariables() (variables []string) {
	if s.Balancer {
		variables = append(variables, "DOOZER_URI="+uriOf(s.Token, s.BalancerAddr()))
	}
	if s.TLS {
		dir := filepath.Dir(s.Cluster.Authority())
		variables = append(variables, "DOOZER_TLSCERT="+dir+"/certprograms.pem", "DOOZER_TLSKEY="+dir+"/keyprograms.pem")
	}
	return variables
}
