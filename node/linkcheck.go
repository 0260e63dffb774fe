package node

import (
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/check"
	"github.com/firnlog/firn/node/base"
)

// newLinkChecker returns the component that runs link checks, and registers it to answer check requests from other
// nodes.
func newLinkChecker(b *base.Base, p *partitions, links *link.Service, deps Dependencies) *check.Checker {
	checker := &check.Checker{
		Source: sourceOptions(b, deps), Brokers: p.questions, Image: b.Meta.Image, Layers: b.Layers, Now: b.Now,
		Authorizer: b.Authorizer != nil, Links: links, Logs: b.Logs.Logs,
		FreeBytes: func() (free int64) {
			// A cap, because elastic file systems report so much free space that the sum would overflow.
			const unlimited = 1 << 50
			for _, dir := range logDirectories(b) {
				free += min(max(dir.UsableBytes-b.Config.Log.ReserveBytes, 0), unlimited)
			}
			return free
		},
	}
	checker.Serve()
	return checker
}
