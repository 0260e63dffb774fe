package node

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
)

// httpAccess returns the TLS, authentication and authorization settings of the HTTP listener. It reuses the keys, users
// and ACLs that apply to Kafka clients.
func httpAccess(b *base.Base) admin.Access {
	cfg := b.Config.HTTPAccess
	access := admin.Access{
		TLS: b.Channels.Store(b.Config.HTTPKeys()), Authorizer: b.Authorizer, Audit: b.Audit, Memory: b.Memory,
		ClosedMetrics: cfg.MetricsLogin, ReadOnly: !cfg.Write && !b.Config.HTTPOnLoopback(),
		OpenMetrics: cfg.OpenMetrics, Closed: b.Config.AlwaysAuthenticates(), Implied: cfg.Listener == "",
	}
	if logins := b.Logins.Listener(b.Config.HTTPLogins()); logins != nil {
		access.Logins, access.Catalog, access.Closed = logins, logins, access.Closed || cfg.Listener != ""
	}
	if access.TLS != nil && access.TLS.RequiresClientCertificate() {
		access.Closed = true
	}
	if !isBroker(&b.Config) {
		access.ClosedNow = func() bool {
			some, all := securedListeners(b.Meta.Image())
			return all || some && access.ReadOnly
		}
	}
	return access
}

// securedListeners reports whether some, and whether all, of the registered brokers' listeners need a login. A
// dedicated controller must not serve what they protect. TLS counts as a login, unless the broker publishes otherwise.
func securedListeners(img *image.Image) (some, all bool) {
	open := false
	for _, broker := range img.Brokers {
		anonymous := strings.Split(img.BrokerConfig(image.StaticConfigName(broker.ID))[image.AnonymousTLSKey], ",")
		for _, listener := range broker.Listeners {
			plain := listener.Protocol == config.Plaintext || slices.Contains(anonymous, listener.Name)
			some, open = some || !plain, open || plain
		}
	}
	return some, some && !open
}
