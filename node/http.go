package node

import (
	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/node/base"
)

// httpAccess returns the TLS, authentication and authorization settings of the HTTP listener. It reuses the keys, users
// and ACLs that apply to Kafka clients.
func httpAccess(b *base.Base) admin.Access {
	cfg := b.Config.HTTPAccess
	access := admin.Access{
		TLS: b.Channels.Store(cfg.Listener), Authorizer: b.Authorizer, Audit: b.Audit, Memory: b.Memory,
		ClosedMetrics: cfg.MetricsLogin, ReadOnly: !cfg.Write && !b.Config.HTTPOnLoopback(),
	}
	if logins := b.Logins.Listener(b.Config.HTTPLogins()); logins != nil {
		access.Logins, access.Catalog, access.Closed = logins, logins, cfg.Listener != ""
	}
	if access.TLS != nil && access.TLS.RequiresClientCertificate() {
		access.Closed = true
	}
	return access
}
