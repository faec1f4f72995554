package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/ha/doozerd/cmd/doozerd/internal/certs"
	"github.com/ha/doozerd/cmd/internal/expiry"
	"github.com/ha/doozerd/internal/sys/logbuf"
)

// reloadInterval is the time between two checks of the files of -tlscert, -tlskey and -tlsca.
// New files are used after the second check that finds them.
const reloadInterval = 5 * time.Second

// tlsConfigs are the configurations for TLS. Without TLS they are nil.
type tlsConfigs struct {
	*certs.Keeper
	clients  *tls.Config // of the client port
	browsers *tls.Config // of the WebView
}

// members returns how to connect to other members, with the current certificate.
func (k tlsConfigs) members() *tls.Config {
	if k.Keeper == nil {
		return nil
	}
	c := k.Client()
	c.NextProtos = []string{memberProtocol}
	return c
}

// loadCertificates reads the files of -tlscert, -tlskey and -tlsca. With -tlsca, clients may show
// a certificate, and members prove with it who they are. With -tlsclients, clients must. In the
// WebView, requireCertificate checks that for each request instead: health checks need no
// certificate, and may have one of another authority.
func (o *Config) loadCertificates() (tlsConfigs, error) {
	if o.TLSCert == "" {
		return tlsConfigs{}, nil
	}
	keeper, err := certs.Load(certs.Files{Cert: o.TLSCert, Key: o.TLSKey, Authorities: o.TLSCA})
	if err != nil {
		return tlsConfigs{}, o.certificateError(err)
	}
	clients := tls.VerifyClientCertIfGiven
	if o.TLSClients {
		clients = tls.RequireAndVerifyClientCert
	}
	configs := tlsConfigs{keeper, keeper.Server(clients), nil}
	if !o.TLSPlain { // browsers and health checks change once, in the last step
		configs.browsers = keeper.Server(tls.RequestClientCert, "h2", "http/1.1")
	}
	return configs, nil
}

// watchCertificates reloads the files when they have changed, and on request, until ctx ends. The
// caller must not wait for its return: reading a file can block forever, for example on a network
// file system or a pipe.
func (d *daemon) watchCertificates(ctx context.Context) {
	look := time.NewTicker(reloadInterval)
	defer look.Stop()
	for {
		select {
		case <-look.C:
			d.reloadCertificates(false)
		case <-d.Reload:
			d.reloadCertificates(true)
		case <-ctx.Done():
			return
		}
	}
}

// reloadCertificates loads changed files. If an operator has asked for it, it also logs that
// nothing has changed.
func (d *daemon) reloadCertificates(asked bool) {
	changed, err := d.tls.Reload(asked)
	switch {
	case err != nil:
		d.log.Warn("the certificate files have changed and cannot be used: the old certificate stays in use", "err", d.certificateError(err))
	case changed:
		d.log.Info("certificate files reloaded", "until", d.tls.Certificate().NotAfter)
	case asked:
		d.log.Info("certificate files reloaded: nothing has changed")
	}
	d.checkCertificate()
}

// A certWarning is logged once.
type certWarning struct {
	cert *x509.Certificate
	msg  string
}

// checkCertificate warns, once for each reason, if others may refuse the certificate. That does not
// end the node: others may use another name for it, have another clock, or not check.
func (d *daemon) checkCertificate() {
	if d.tls.Keeper == nil {
		return
	}
	cert := d.tls.Certificate()
	warn := func(msg string, attrs ...any) {
		if d.certWarnings.AllowEvery(logbuf.Ever, certWarning{cert, msg}) {
			d.log.Warn(msg, attrs...)
		}
	}
	if err := d.tls.Damage(); err != nil {
		warn("a certificate file is partly damaged: the rest is used", "cause", err)
	}
	if err := cert.VerifyHostname(d.host()); err != nil {
		warn("the certificate is not for the host of -l, so clients and members may refuse this node: give -tlscert a certificate for that host",
			"tlscert", d.TLSCert, "cause", err)
	}
	now, first := time.Now(), d.tls.FirstToExpire()
	switch {
	case now.Before(cert.NotBefore) || now.After(cert.NotAfter):
		warn("the certificate is not valid now, so clients and members may refuse this node: give -tlscert a valid one, or set the clock",
			"tlscert", d.TLSCert, "from", cert.NotBefore, "until", cert.NotAfter)
	case expiry.IsNear(cert, now):
		warn("the certificate expires soon: replace the files of -tlscert and -tlskey", "tlscert", d.TLSCert, "until", cert.NotAfter)
	case expiry.IsNear(first, now):
		warn("an intermediate certificate in -tlscert expires soon, or has expired: replace the file",
			"tlscert", d.TLSCert, "intermediate", first.Subject, "until", first.NotAfter)
	}
	if ca := d.tls.Authority(); ca != nil {
		d.checkAuthority(ca, now, warn)
	}
}

// checkIntroduction returns an error if TLS is introduced with a certificate that other members refuse. They would notice only when they use
// TLS, too: then the cluster falls apart.
func (d *daemon) checkIntroduction() error {
	if !d.TLSPlain || len(d.Attach) == 0 {
		return nil
	}
	if err := d.tls.Certificate().VerifyHostname(d.host()); err != nil {
		name := "DNS:" + d.host()
		if net.ParseIP(d.host()) != nil {
			name = "IP:" + d.host()
		}
		return fmt.Errorf("-tlscert %s: other members would refuse it: %w. Sign one with subjectAltName=%s, as doozer cert does", d.TLSCert, err, name)
	}
	return nil
}

func (d *daemon) checkAuthority(ca *x509.Certificate, now time.Time, warn func(string, ...any)) {
	if expiry.IsNear(ca, now) {
		warn("an authority in -tlsca expires soon, or has expired: replace or remove it",
			"tlsca", d.TLSCA, "authority", ca.Subject, "until", ca.NotAfter)
	}
	var unknown x509.UnknownAuthorityError
	if err := d.tls.CheckTrust(); errors.As(err, &unknown) && (len(d.Attach) > 0 || d.Boot != "") {
		warn("no authority in -tlsca has signed the certificate, so members with the same -tlsca refuse this node",
			"tlscert", d.TLSCert, "tlsca", d.TLSCA, "cause", err)
	}
}

// certificateAdvice repeats the warnings of the log about expiry, for the status.
func (d *daemon) certificateAdvice() (advice []string) {
	if d.tls.Keeper == nil {
		return nil
	}
	now := time.Now()
	const remedy = ": renew it, and check those of the other hosts"
	cert, first := d.tls.Certificate(), d.tls.FirstToExpire()
	if expiry.IsNear(cert, now) {
		advice = append(advice, "the certificate of "+d.addr+" "+expiry.Describe(cert, now)+remedy)
	}
	if !first.Equal(cert) && expiry.IsNear(first, now) {
		advice = append(advice, "an intermediate certificate in -tlscert of "+d.addr+" "+expiry.Describe(first, now)+remedy)
	}
	if ca := d.tls.Authority(); ca != nil && expiry.IsNear(ca, now) {
		advice = append(advice, "the certificate of a CA in -tlsca of "+d.addr+" "+expiry.Describe(ca, now)+
			": change the CA, as security.md describes")
	}
	return advice
}
