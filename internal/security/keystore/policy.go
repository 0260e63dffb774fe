package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// policy holds the TLS settings other than keys and certificates.
type policy struct {
	tls12, tls13 bool
	dials12      bool     // outgoing connections offer at most TLS 1.2
	suites       []uint16 // TLS 1.2 cipher suites; nil means Go's defaults
	someOf13     bool     // TLS 1.3 is enabled, but the settings omit some of its suites, which Go cannot disable
	checksHost   bool
	clientAuth   tls.ClientAuthType
	rules        Rules
	warnings     []string // warnings about ignored setting values
}

func (s Source) policy() (policy, error) {
	r, p := reading{source: s}, policy{}
	for _, field := range []struct {
		key string
		set func(text string) error
	}{
		{"ssl.enabled.protocols", p.setVersions},
		{"ssl.cipher.suites", p.setSuites},
		{"ssl.protocol", p.setProtocol},
		{"ssl.endpoint.identification.algorithm", p.setIdentification},
		{"ssl.client.auth", p.setClientAuth},
		{"ssl.principal.mapping.rules", func(text string) (err error) { p.rules, err = ParseRules(text); return err }},
	} {
		r.fail(field.key, field.set(strings.TrimSpace(r.get(field.key))))
	}
	return p, r.err
}

func words(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

func (p *policy) setVersions(text string) error {
	names := words(text)
	for _, name := range names {
		if isOldVersion(name) {
			p.warnings = append(p.warnings, "ssl.enabled.protocols: "+name+" is ignored, because it is insecure")
		} else if name != "TLSv1.2" && name != "TLSv1.3" {
			return fmt.Errorf("%s is not a protocol version: use TLSv1.2, TLSv1.3 or both", name)
		}
	}
	p.tls12 = len(names) == 0 || slices.Contains(names, "TLSv1.2")
	p.tls13 = len(names) == 0 || slices.Contains(names, "TLSv1.3")
	if !p.tls12 && !p.tls13 {
		return errors.New("firn supports none of these versions: add TLSv1.2 or TLSv1.3")
	}
	return nil
}

// isOldVersion reports whether name is Java's name for a protocol version older than TLS 1.2.
func isOldVersion(name string) bool {
	return slices.Contains([]string{"SSL", "SSLv2", "SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1"}, name)
}

func (p *policy) setProtocol(text string) error {
	if isOldVersion(text) {
		p.warnings = append(p.warnings, "ssl.protocol: "+text+" is ignored; ssl.enabled.protocols selects the versions")
	} else if !slices.Contains([]string{"", "TLS", "TLSv1.2", "TLSv1.3"}, text) {
		return fmt.Errorf("must be TLSv1.2 or TLSv1.3, not %s", text)
	}
	p.dials12 = text == "TLSv1.2" && p.tls12
	return nil
}

// setSuites applies ssl.cipher.suites. As in Java, it disables a TLS version for which no suite is listed.
func (p *policy) setSuites(text string) error {
	if text == "" {
		return nil
	}
	const suitesOf13 = 3
	known, of13 := tls.CipherSuites(), map[string]bool{}
	var missing []string
	for _, name := range words(text) {
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		switch {
		case i < 0:
			missing = append(missing, name)
		case slices.Contains(known[i].SupportedVersions, tls.VersionTLS13):
			of13[name] = true
		default:
			p.suites = append(p.suites, known[i].ID)
		}
	}
	p.tls12, p.tls13 = p.tls12 && len(p.suites) > 0, p.tls13 && len(of13) > 0
	p.someOf13 = p.tls13 && len(of13) < suitesOf13
	switch usable := p.tls12 || p.tls13; {
	case !usable && len(missing) > 0:
		return fmt.Errorf("firn does not support %s; the closest match is %s", missing[0], nearestSuite(missing[0], known))
	case !usable:
		return errors.New("none of them works with a version in ssl.enabled.protocols")
	case len(missing) > 0:
		p.warnings = append(p.warnings, "ssl.cipher.suites: ignoring suites that firn does not "+
			"support: "+strings.Join(missing, ", "))
	}
	return nil
}

// nearestSuite returns the known suite whose name shares the most parts with name.
func nearestSuite(name string, known []*tls.CipherSuite) string {
	parts := strings.Split(name, "_")
	shared := func(s *tls.CipherSuite) int {
		return len(slices.DeleteFunc(strings.Split(s.Name, "_"), func(p string) bool { return !slices.Contains(parts, p) }))
	}
	return slices.MaxFunc(known, func(a, b *tls.CipherSuite) int { return shared(a) - shared(b) }).Name
}

func (p *policy) setIdentification(text string) error {
	if p.checksHost = strings.EqualFold(text, "https"); !p.checksHost && text != "" && text != "none" {
		return fmt.Errorf("must be https, or empty to disable host name verification, not %s", text)
	}
	return nil
}

func (p *policy) setClientAuth(text string) error {
	switch strings.ToLower(text) {
	case "", "none":
	case "requested":
		p.clientAuth = tls.VerifyClientCertIfGiven
	case "required":
		p.clientAuth = tls.RequireAndVerifyClientCert
	default:
		return fmt.Errorf("must be required, requested or none, not %s", text)
	}
	return nil
}

// config returns the configuration common to client and server. Session resumption is off: connections are long-lived,
// and a ticket would stay valid after its CA is removed.
func (p *policy) config() *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: p.suites,
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
	if !p.tls12 {
		c.MinVersion = tls.VersionTLS13
	}
	if !p.tls13 {
		c.MaxVersion = tls.VersionTLS12 //nolint:gosec // the settings ask for it
	}
	return c
}

func (p *policy) server(own *tls.Certificate, trusted *trust) *tls.Config {
	c := p.config()
	c.ClientAuth, c.ClientCAs = p.clientAuth, trusted.certPool()
	if own != nil {
		c.Certificates = []tls.Certificate{*own}
	}
	return c
}

func (p *policy) client(own *tls.Certificate, trusted *trust) *tls.Config {
	c := p.config()
	c.RootCAs = trusted.certPool()
	if p.dials12 {
		c.MaxVersion = tls.VersionTLS12 //nolint:gosec // the settings ask for it
	}
	if own != nil {
		// Send the certificate even if the server lists other CAs, so that the server can log which client it rejects.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }
	}
	if !p.checksHost {
		c.InsecureSkipVerify = true //nolint:gosec // VerifyConnection, below, checks everything but the host name
		c.VerifyConnection = func(state tls.ConnectionState) error {
			_, err := trusted.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, time.Now())
			return err
		}
	}
	return c
}
