package node

import (
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/check"
	"github.com/firnlog/firn/node/base"
)

// newLinkChecker returns the node's checker of links, which also responds to the checks of other nodes.
func newLinkChecker(b *base.Base, p *partitions, links *link.Service, deps Dependencies) *check.Checker {
	checker := &check.Checker{
		Source: sourceOptions(b, deps), Brokers: p.questions, Image: b.Meta.Image, Layers: b.Layers, Now: b.Now,
		Authorizer: b.Authorizer != nil, Links: links, Logs: b.Logs.Logs,
		FreeBytes: func() (free int64) {
			const unlimited = 1 << 50 // elastic file systems report so much that a sum would overflow
			for _, dir := range logDirectories(b) {
				free += min(max(dir.UsableBytes-b.Config.Log.ReserveBytes, 0), unlimited)
			}
			return free
		},
	}
	checker.Serve()
	return checker
}
