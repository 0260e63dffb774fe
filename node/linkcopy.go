package node

import (
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/copier"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
)

func newCopier(b *base.Base, replicas *replica.Manager, clientFor func(*image.Link) *source.Client) *copier.Copier {
	return copier.New(copier.Options{
		Logger: b.Logger, Registerer: b.Registerer, Metadata: b.Meta, Replicas: replicas, Source: clientFor,
	})
}

func newLatestGate(b *base.Base, p *partitions) *link.LatestGate {
	return link.NewLatestGate(link.LatestGateOptions{Image: b.Meta.Image, Source: p.sourceOf, Reports: p.copier.Reports})
}
