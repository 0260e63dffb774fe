package node

import (
	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/links"
	"github.com/firnlog/firn/cluster/link/check"
	"github.com/firnlog/firn/node/base"
)

// linkRoutes returns the routes for cluster links, and adds links to the metrics and health.
func linkRoutes(b *base.Base, p *partitions, checker *check.Checker) []call.Route {
	api := &links.API{Metadata: b.Meta, Check: checker.Run}
	b.Registerer.MustRegister(links.NewCollector(api.Describe))
	p.reports.health.Links = api.Describe
	return api.Routes()
}
