package channel

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/node/config"
)

const (
	// endsSoon is how long before a certificate expires the warnings start. They repeat every reminderInterval.
	endsSoon         = 30 * 24 * time.Hour
	reminderInterval = 24 * time.Hour
)

// TLS is the TLS state of one listener.
type TLS struct {
	listener config.Listener
	store    *keystore.Store
	logger   *slog.Logger
	notices  *notices
	metrics  metrics
	scrub    func(error) error

	mu       sync.Mutex // serializes renew, and guards the fields below
	trouble  string     // the last logged reload error
	reminded time.Time
}

// Accept performs the TLS handshake with a client, and logs failures. principal is "" on SASL_SSL, where SASL
// determines it. If the client's CA is removed from the trust store before Forget is called, cut is called to close the
// connection.
func (t *TLS) Accept(ctx context.Context, conn net.Conn, cut func()) (_ *tls.Conn, principal string, err error) {
	secured, serverName, err := t.store.Accept(ctx, conn)
	if err == nil && !t.listener.SASL {
		principal, err = t.store.Principal(secured.ConnectionState())
	}
	if err != nil {
		if !errors.Is(err, keystore.ErrSilent) && ctx.Err() == nil {
			t.metrics.failed.Inc()
			t.notices.warn("TLS handshake failed", t.listener.Name, conn.RemoteAddr(), err, "server_name", serverName)
		}
		return nil, "", err
	}
	t.watch(secured, cut)
	return secured, principal, nil
}

func (t *TLS) watch(conn *tls.Conn, cut func()) {
	t.store.Watch(conn, func(reason error) {
		t.metrics.cut.Inc()
		t.notices.warn("closed connection because its CA was removed from the trust store",
			t.listener.Name, conn.RemoteAddr(), reason)
		cut()
	})
}

// Forget stops checking conn against changes of the trust store. Call it when the connection is closed.
func (t *TLS) Forget(conn *tls.Conn) { t.store.Forget(conn) }

// renew reloads the key store and the trust store, and logs the outcome.
func (t *TLS) renew() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	changed, err := t.store.Reload()
	if changed {
		t.metrics.reloads.Inc()
		t.describe("reloaded key store or trust store")
	}
	t.remind()
	if err == nil {
		t.trouble = ""
		return nil
	}
	t.metrics.badReloads.Inc()
	if err.Error() != t.trouble {
		t.trouble = err.Error()
		t.logger.Warn("failed to reload key store or trust store; keeping its previous contents", "reason", t.scrub(err))
	}
	return t.scrub(err)
}

// describe logs the certificate in use, and warns of problems for which clients may reject it.
func (t *TLS) describe(message string) {
	for _, warning := range t.store.Warnings() {
		t.logger.Warn("ignoring part of the TLS configuration", "reason", warning)
	}
	own := t.store.Certificate()
	if own == nil {
		t.logger.Info(message)
		return
	}
	t.logger.Info(message, "subject", keystore.Subject(own), "until", own.NotAfter)
	host, _, _ := net.SplitHostPort(t.listener.Address)
	if t.listener.Advertised != nil {
		host = t.listener.Advertised.Host
	}
	switch err := own.VerifyHostname(host); {
	case err == nil, host == "", net.ParseIP(host).IsUnspecified():
	case keystore.CommonNameMatches(own, host):
		t.logger.Warn("certificate has the advertised host only as its common name, which Go clients reject; add it as a "+
			"subject alternative name", "host", host)
	default:
		t.logger.Warn("certificate does not cover the advertised host, so clients will reject it; add the host as a "+
			"subject alternative name", "host", host, "reason", err)
	}
	t.reminded = time.Time{}
	t.remind()
}

func (t *TLS) remind() {
	own := t.store.Certificate()
	if own == nil || time.Until(own.NotAfter) > endsSoon || time.Since(t.reminded) < reminderInterval {
		return
	}
	t.reminded = time.Now()
	if t.reminded.After(own.NotAfter) {
		t.logger.Error("certificate has expired; replace its file", "until", own.NotAfter)
		return
	}
	t.logger.Warn("certificate expires soon; replace its file", "until", own.NotAfter)
}
