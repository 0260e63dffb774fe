package node

import (
	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/routes"
	"github.com/firnlog/firn/cluster/link/check"
	"github.com/firnlog/firn/node/base"
)

// linkRoutes returns the HTTP routes for cluster links. It also registers their metrics, and adds them to the health
// report.
func linkRoutes(b *base.Base, p *partitions, checker *check.Checker) []call.Route {
	api := &routes.Links{Metadata: b.Meta, Check: checker.Run}
	b.Registerer.MustRegister(routes.NewLinkCollector(api.Describe))
	p.reports.health.Links = api.Describe
	return api.Routes()
}
