package node

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/admin/routes"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// newAttachments returns the object stores from which the node reads, both its own and those of attached clusters, and
// the service that keeps attached topics up to date.
func newAttachments(parts *lifecycle.Parts, b *base.Base, own objectstore.Bucket, deps Dependencies) (
	*attach.Stores, *attach.Service,
) {
	stores := attach.NewStores(own, b.Meta, func(ctx context.Context, url string) (
		objectstore.Bucket, func() error, error,
	) {
		if err := attachEndpoints(b).Check(url); err != nil {
			return nil, nil, err
		}
		if deps.Sources != nil {
			return deps.Sources(url), func() error { return nil }, nil
		}
		store, err := open.ForReading(ctx, url, objectstore.Dependencies{
			Logger: deps.Logger, Registerer: deps.Registry, FS: deps.FS, Rand: newRand(), Heavy: b.Heavy,
		})
		if err != nil {
			return nil, nil, err
		}
		return store, store.Close, nil
	})
	parts.OnClose("the attached object stores", stores.Close)
	view := metastore.ControllerView{Store: b.Meta}
	service := attach.New(attach.Options{
		Logger: b.Logger, NodeID: b.Config.NodeID, Metadata: view, AwaitItems: b.Meta.AwaitWatchers, Stores: stores,
		Interval: b.Config.Tier.AttachPoll, Now: b.Now,
	}, confirmedServer{b.Meta})
	view.Watch(service.Apply)
	return stores, service
}

func attachEndpoints(b *base.Base) routes.AttachEndpoints {
	return routes.AttachEndpoints{
		Own: append([]string{b.Config.ObjectStore}, b.Config.Attach...), Allowed: b.Config.AttachAllowedEndpoints,
	}
}

// attachAtStart attaches the clusters listed in firn.attach. It must run before clients are served, or a client could
// create a topic under a name that an attached topic needs.
func (f *front) attachAtStart(ctx context.Context, parts *lifecycle.Parts) error {
	if f.base.Restoring || len(f.base.Config.Attach) == 0 {
		return nil
	}
	if err := f.configured.Start(ctx, f.base.Config.Attach); err != nil {
		return fmt.Errorf("%s: %w", settings.Attach, err)
	}
	parts.Run(settings.Attach, f.configured.Run)
	return nil
}

// Attachments returns the client with which the node manages attachments.
func (i Inspector) Attachments() attach.Client { return attach.Client{Controller: i.node.base.Meta} }
