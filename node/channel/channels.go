package channel

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/node/config"
)

// lookInterval is how often TLS files are reloaded and connected nodes are reauthorized.
const lookInterval = 10 * time.Second

// Channels holds the TLS state of a node's listeners, and secures connections between nodes. A nil *Channels has no TLS
// listeners.
type Channels struct {
	notices *notices
	tls     map[string]*TLS // by the listener's name
	// unfit is the error from loading the TLS configuration of a single node's optional controller listener, or nil.
	unfit error
}

// Open reads the keys and certificates of all listeners that the node opens or dials.
func Open(logger *slog.Logger, registry prometheus.Registerer, cfg config.Config) (*Channels, error) {
	c := &Channels{notices: newNotices(logger), tls: map[string]*TLS{}}
	for _, l := range cfg.Listeners {
		if err := c.add(l, cfg.Settings); err != nil {
			return nil, err
		}
	}
	if own, needed := cfg.ControllerListener(); own != nil {
		if c.unfit = c.add(*own, cfg.Settings); c.unfit != nil && needed {
			return nil, c.unfit
		}
	}
	if !cfg.Alone() {
		if err := c.add(cfg.Quorum.ToControllers, cfg.Settings); err != nil {
			return nil, err
		}
	}
	for _, t := range c.tls {
		t.metrics = newMetrics(registry, t.listener.Name, t.store)
	}
	return c, nil
}

// add loads the TLS configuration of a listener. A listener without an address is used only for outgoing connections.
func (c *Channels) add(l config.Listener, settings *config.Settings) error {
	if !l.TLS || c.tls[l.Name] != nil {
		return nil
	}
	const clientAuth = "ssl.client.auth"
	logger := c.notices.logger.With("listener", l.Name)
	store, err := keystore.Open(func(key string) (string, error) {
		name := settings.NameAt(l.Name, "", key)
		if l.SASL && name == clientAuth { // as in Kafka, SASL_SSL ignores the global setting (KIP-684)
			if value, _ := settings.Lookup(name); value != "none" && value != "" {
				logger.Warn("ssl.client.auth does not apply to SASL_SSL; to request client certificates, set " +
					"listener.name.NAME.ssl.client.auth")
			}
			return "none", nil
		}
		value, err := settings.Reread(name)
		if err == nil && value == "" && key == "ssl.truststore.certificates" && settings.LiesElsewhere(name) {
			// With an empty value, all public CAs would be trusted.
			return "", errors.New("its source is empty: put the CA certificates there")
		}
		return value, err
	})
	if err == nil && l.Address != "" {
		err = store.CheckServer()
	}
	if err != nil {
		return fmt.Errorf("%s listener %s: %w", l.Protocol(), l.Name, settings.Scrubbed(err))
	}
	if store.OffersMoreSuites() {
		logger.Info("ssl.cipher.suites does not apply to TLS 1.3; all three of its suites are offered")
	}
	t := &TLS{listener: l, store: store, logger: logger, notices: c.notices, scrub: settings.Scrubbed}
	t.describe("TLS is enabled")
	c.tls[l.Name] = t
	return nil
}

// TLS returns the TLS state of a listener, or nil if it has none.
func (c *Channels) TLS(listener string) *TLS {
	if c == nil {
		return nil
	}
	return c.tls[listener]
}

// Store returns the key store and trust store of a listener, or nil if it does not use TLS.
func (c *Channels) Store(listener string) *keystore.Store {
	if t := c.TLS(listener); t != nil {
		return t.store
	}
	return nil
}

// CertificateEnds returns the expiry time of each listener's certificate.
func (c *Channels) CertificateEnds() map[string]time.Time {
	if c == nil {
		return nil
	}
	ends := map[string]time.Time{}
	for listener, t := range c.tls {
		if certificate := t.store.Certificate(); certificate != nil {
			ends[listener] = certificate.NotAfter
		}
	}
	return ends
}

// Run reloads the key stores and trust stores until ctx ends: at intervals, and at once on a signal.
func (c *Channels) Run(ctx context.Context, signals <-chan os.Signal) error {
	look := time.NewTicker(lookInterval)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-look.C:
		case <-signals:
			c.notices.logger.Info("reloading key stores and trust stores")
		}
		for _, t := range c.tls {
			_ = t.renew() // renew logs the error, and the next interval retries
		}
	}
}

// Reload reloads the key store and trust store of a listener, or of all listeners if listener is "". If a file is
// invalid, Reload returns an error and the previous contents stay in use.
func (c *Channels) Reload(listener string) error {
	if c == nil {
		return nil
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(c.tls)) {
		if listener != "" && !strings.EqualFold(listener, name) {
			continue
		}
		if err := c.tls[name].renew(); err != nil {
			errs = append(errs, fmt.Errorf("listener %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
