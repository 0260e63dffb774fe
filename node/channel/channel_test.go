package channel

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
	"github.com/firnlog/firn/node/config"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// door is a listener on n:1 that wants certificates and sends back what it gets.
type door struct {
	*Channels
	t       *testing.T
	dir     string
	ca      *certtest.CA
	cfg     config.Config
	memory  *network.Memory
	signals chan os.Signal
	shown   *prometheus.Registry

	mu  sync.Mutex
	log strings.Builder
}

func atDoor(t *testing.T, body func(d *door), more ...string) {
	synctest.Test(t, func(t *testing.T) {
		d := &door{t: t, dir: t.TempDir(), ca: certtest.NewCA("ca"), memory: network.NewMemory(), signals: make(chan os.Signal)}
		own := d.ca.Issue("first", "n")
		d.cfg = must(config.Load(config.Sources{Set: append([]string{
			"listeners=SSL://n:1", "security.inter.broker.protocol=SSL", "ssl.client.auth=none",
			"listener.name.ssl.ssl.client.auth=required", "ssl.keystore.key.file=" + d.put("key", own.KeyPEM()),
			"ssl.keystore.certificate.chain.file=" + d.put("chain", own.CertPEM()),
			"ssl.truststore.certificates.file=" + d.put("trusted", d.ca.PEM()),
		}, more...)}))
		d.shown = prometheus.NewRegistry()
		d.Channels = must(Open(slog.New(slog.NewTextHandler(d, nil)), d.shown, d.cfg))
		listener := must(d.ListenForNodes(t.Context(), d.memory.Host("n"), d.cfg.Listeners[0], Guard{}))
		go d.Run(t.Context(), d.signals)
		go listener.(*Acceptor).Run(t.Context())
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go func() { io.Copy(conn, conn); conn.Close() }()
			}
		}()
		body(d)
	})
}

func (d *door) Write(line []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log.Write(line)
}

func (d *door) expectLines(count int, words string) {
	d.t.Helper()
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if strings.Count(d.log.String(), words) != count {
		d.t.Errorf("not %d lines with %q:\n%s", count, words, &d.log)
	}
}

func (d *door) put(name string, data []byte) string { return certtest.Write(d.dir, name, data) }

func (d *door) hangUp() {
	d.signals <- syscall.SIGHUP
	synctest.Wait()
}

func (d *door) socket() net.Conn {
	conn := must(d.memory.Host("c").Dial(d.t.Context(), "n:1"))
	context.AfterFunc(d.t.Context(), func() { conn.Close() })
	return conn
}

func (d *door) as(id *certtest.Identity) *tls.Config {
	c := &tls.Config{ServerName: "n", RootCAs: d.ca.Pool(), ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	if id != nil {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return new(id.TLS()), nil }
	}
	return c
}

func (d *door) connect(c *tls.Config) *tls.Conn { return tls.Client(d.socket(), c) }

func works(conn net.Conn) bool {
	message := make([]byte, 8)
	conn.Write(message)
	_, err := io.ReadFull(conn, message)
	return err == nil
}

// Requiring client certificates without a trust store prevents startup.
func TestClientCertificatesNeedATrustStore(t *testing.T) {
	key := " ssl.keystore.location=" + certtest.Write(t.TempDir(), "key", certtest.NewCA("ca").Issue("n").PEM())
	const sasl = "listeners=SASL_SSL://n:1 sasl.enabled.mechanisms=SCRAM-SHA-256 "
	for words, want := range map[string]string{
		"listeners=SSL://n:1":                                          "SSL listener SSL: there is no key",
		"listeners=SSL://n:1 ssl.client.auth=required" + key:           "requires a trust store",
		"listeners=SSL://n:1 ssl.client.auth=requested" + key:          "requires a trust store",
		sasl + "listener.name.sasl_ssl.ssl.client.auth=required" + key: "requires a trust store",
		sasl + "ssl.client.auth=required" + key:                        "",
	} {
		_, err := Open(slog.New(slog.DiscardHandler), prometheus.NewRegistry(), must(config.Load(config.Sources{Set: strings.Fields(words)})))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", words, err)
		}
	}
}

// No connection or session ticket survives the removal of its CA.
func TestNeitherATicketNorAnOpenConnectionOutlivesItsCA(t *testing.T) {
	for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
		atDoor(t, func(d *door) {
			other := certtest.NewCA("other")
			d.put("trusted", slices.Concat(d.ca.PEM(), other.PEM()))
			d.hangUp()
			brief := certtest.Template("stays")
			brief.NotAfter = time.Now().Add(time.Second)
			goes := d.as(other.Issue("goes"))
			open, stays := d.connect(goes), d.connect(d.as(d.ca.Sign(brief)))
			d.put("trusted", nil) // a file that is being written
			d.hangUp()
			if !works(open) || !works(stays) {
				d.t.Fatal("a trusted client is refused")
			}
			if _, found := goes.ClientSessionCache.Get("n"); found {
				d.t.Error("there is a ticket")
			}
			d.put("trusted", d.ca.PEM())
			d.put("key", []byte("a bad key store does not keep the CA"))
			time.Sleep(lookInterval + time.Second)
			if a, b, c := works(open), works(d.connect(goes)), works(stays); a || b || !c {
				d.t.Errorf("the open connection works: %v, a new one: %v, that of the CA that stays: %v", a, b, c)
			}
			d.expectLines(1, "its CA was removed")
		}, "ssl.enabled.protocols="+version)
	}
}

// Handshakes succeed while the certificate and key are replaced one by one, or with invalid files.
func TestARenewalFailsNoHandshake(t *testing.T) {
	atDoor(t, func(d *door) {
		client := d.as(d.ca.Issue("c"))
		serves := func(name string) net.Conn {
			d.t.Helper()
			time.Sleep(lookInterval + time.Second)
			conn := d.connect(client)
			if !works(conn) || conn.ConnectionState().PeerCertificates[0].Subject.CommonName != name {
				d.t.Fatalf("%s does not serve", name)
			}
			return conn
		}
		open, second := serves("first"), d.ca.Issue("second", "n")
		d.put("chain", second.CertPEM())
		serves("first")
		d.put("key", second.KeyPEM())
		serves("second")
		d.put("chain", []byte("garbage"))
		serves("second")
		serves("second")
		d.expectLines(2, "failed to reload")

		early := certtest.Template("third", "n")
		early.NotBefore, early.NotAfter = time.Now().Add(lookInterval), time.Now().Add(endsSoon)
		third := d.ca.Sign(early)
		d.put("chain", third.CertPEM())
		d.put("key", third.KeyPEM())
		serves("second")
		serves("third")
		serves("third")
		d.expectLines(1, "expires soon")
		m := d.TLS("SSL").metrics
		if good, bad := testutil.ToFloat64(m.reloads), testutil.ToFloat64(m.badReloads); good != 2 || bad != 4 || !works(open) {
			d.t.Errorf("%v reloads and %v failures, or an open connection is lost", good, bad)
		}
	})
}

// One log line explains a failed handshake.
func TestTheLogSaysOnceWhyAHandshakeFailed(t *testing.T) {
	atDoor(t, func(d *door) {
		expired, ofServer := certtest.Template("old"), certtest.Template("web")
		expired.NotAfter, ofServer.ExtKeyUsage = time.Now().Add(-time.Hour), []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		reasons := map[string]*tls.Config{
			"CN=old has expired":                d.as(d.ca.Sign(expired)),
			"CN=web lacks an extended":          d.as(d.ca.Sign(ofServer)),
			"CN=c is signed by CN=other":        d.as(certtest.NewCA("other").Issue("c")),
			"sent no certificate":               d.as(nil),
			"rules matches CN=7":                d.as(d.ca.Issue("7")),
			`covers the host" server_name=else`: {ServerName: "else", RootCAs: d.ca.Pool()},
			"uses Kafka without TLS":            nil,
		}
		for reason, client := range reasons {
			for range 2 {
				conn := d.socket()
				if client != nil {
					conn = tls.Client(conn, client)
				}
				time.Sleep(time.Second)
				if works(conn) {
					d.t.Errorf("let in although %s", reason)
				}
			}
			d.expectLines(1, reason)
		}
		d.socket().Close()
		began := time.Now()
		io.ReadAll(d.socket())
		if time.Since(began) != keystore.HandshakeTimeout {
			d.t.Errorf("a silent client stays for %v", time.Since(began))
		}
		d.expectLines(len(reasons), "TLS handshake failed")
	}, "ssl.principal.mapping.rules=RULE:CN=([a-z]+)/$1/")
}

func TestSilentClientsOfOneHostKeepNoNodeOut(t *testing.T) {
	atDoor(t, func(d *door) {
		for range maxUnauthenticated {
			d.socket()
			synctest.Wait()
		}
		conn := must(d.ToBrokers(d.memory.Host("m"), d.cfg).Dial(d.t.Context(), "n:1"))
		defer conn.Close()
		if !works(conn) {
			d.t.Error("the node is refused")
		}
		d.expectLines(1, "too many handshakes")
	})
}

func TestANodeChecksWhomItHasDialled(t *testing.T) {
	for _, algorithm := range []string{"https", ""} {
		atDoor(t, func(d *door) {
			reaches := func(server *certtest.Identity) bool {
				d.put("chain", server.CertPEM())
				d.put("key", server.KeyPEM())
				d.hangUp()
				conn, err := d.ToBrokers(d.memory.Host("m"), d.cfg).Dial(d.t.Context(), "n:1")
				return err == nil && conn.Close() == nil
			}
			if reaches(d.ca.Issue("n", "elsewhere")) != (algorithm == "") || reaches(certtest.NewCA("other").Issue("n", "n")) {
				d.t.Errorf("with %q the name or the CA is judged wrongly", algorithm)
			}
			d.expectLines(1, "does not cover the advertised host")
		}, "ssl.endpoint.identification.algorithm="+algorithm)
	}
}

// Certificate expiry is reported and follows renewals.
func TestTheTimeThatIsLeftFollowsARenewal(t *testing.T) {
	atDoor(t, func(d *door) {
		for _, life := range []time.Duration{time.Hour, 48 * time.Hour} {
			template := certtest.Template("renewed", "n")
			template.NotAfter = time.Now().Add(life)
			renewed := d.ca.Sign(template)
			d.put("chain", renewed.CertPEM())
			d.put("key", renewed.KeyPEM())
			time.Sleep(time.Minute)
			var left float64
			for _, family := range must(d.shown.Gather()) {
				if family.GetName() == "firn_tls_certificate_remaining_seconds" {
					left = family.GetMetric()[0].GetGauge().GetValue()
				}
			}
			if left != (life - time.Minute).Seconds() {
				d.t.Errorf("%v s are left of %v after a minute", left, life)
			}
		}
	})
}

func TestAnEmptyFileOfCAsDoesNotStandForThoseOfTheMachine(t *testing.T) {
	atDoor(t, func(d *door) {
		d.put("trusted", nil)
		_, err := Open(slog.New(slog.DiscardHandler), prometheus.NewRegistry(), d.cfg)
		if err == nil || !strings.Contains(err.Error(), "ssl.truststore.certificates: its source is empty") {
			d.t.Error(err)
		}
	}, "listener.name.ssl.ssl.client.auth=none")
}

func TestIgnoredVersionsAreLogged(t *testing.T) {
	atDoor(t, func(d *door) {
		if !works(d.connect(d.as(d.ca.Issue("c")))) {
			d.t.Error("the client is rejected")
		}
		d.expectLines(1, "TLSv1.1 is ignored")
	}, "ssl.enabled.protocols=TLSv1.2,TLSv1.1")
}

func TestTheCommonNameCountsWithoutAlternativeDNSNames(t *testing.T) {
	atDoor(t, func(d *door) {
		limited := certtest.Template("limited")
		limited.IsCA, limited.KeyUsage, limited.PermittedDNSDomains = true, x509.KeyUsageCertSign, []string{"example.com"}
		constrained := (*certtest.CA)(d.ca.Sign(limited))
		d.put("trusted", slices.Concat(d.ca.PEM(), constrained.PEM()))
		for _, test := range []struct {
			name   string
			server *certtest.Identity
			want   bool
		}{
			{"only a common name", d.ca.Issue("N"), true},
			{"a common name and an IP address", d.ca.Issue("n", "127.0.0.1"), true},
			{"another common name", d.ca.Issue("m"), false},
			{"a common name and another DNS name", d.ca.Issue("n", "m"), false},
			{"an unknown CA", certtest.NewCA("other").Issue("n"), false},
			{"a CA for other names", constrained.Issue("n"), false},
		} {
			d.put("chain", test.server.CertPEM())
			d.put("key", test.server.KeyPEM())
			d.hangUp()
			conn, err := d.ToBrokers(d.memory.Host("m"), d.cfg).Dial(d.t.Context(), "n:1")
			if (err == nil) != test.want {
				d.t.Errorf("%s: %v", test.name, err)
			}
			if err == nil {
				conn.Close()
			}
		}
		d.expectLines(4, "only as its common name")
	})
}
