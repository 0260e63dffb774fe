package node

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"github.com/firnlog/firn/broker/api"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
	"github.com/firnlog/firn/tiering/segment"
)

// warehouseOf returns the URL under which the node stores exported tables, or "" if the catalog chooses their
// locations.
func warehouseOf(cfg *config.Config) string {
	warehouse, _ := objectstore.SplitClass(cfg.Export.WarehouseIn(cfg.ObjectStore))
	return warehouse
}

// inheritsSSEC reports whether exported tables are encrypted with a customer-provided key (SSE-C) only because the
// default warehouse inherits that option from firn.object.store.
func inheritsSSEC(cfg *config.Config) bool {
	warehouse, err := url.Parse(warehouseOf(cfg))
	return err == nil && cfg.Export.Warehouse == "" && warehouse.Query().Get("sse") == "c"
}

// firstWarehouse returns the location of the broker's warehouse at its first export, or "" if it is unknown. Only a
// broker that exported before the metadata recorded table locations has this file.
func firstWarehouse(b *base.Base) string {
	// Without it, receipts mention earlier tables in general terms.
	text, _ := vfs.ReadFile(b.FS, path.Join(b.Config.DataDir, "export", "warehouse"))
	if !strings.Contains(string(text), "://") {
		return ""
	}
	return string(text)
}

// newTables creates the manager that continuously exports topics to their tables.
func newTables(b *base.Base, h *history, p *partitions, handlers *api.Handlers, deps Dependencies) *tables.Manager {
	cfg, pins := &b.Config, newPins(b, h, p, deps)
	manager := tables.New(tables.Options{
		Logger: b.Logger, NodeID: cfg.NodeID, Image: b.Meta.Image, Launch: deps.Exporter, Rand: newRand(), Heavy: b.Heavy,
		InheritsSSEC: inheritsSSEC(cfg), Layers: b.Layers,
		Config: tables.Config{
			Warehouse: warehouseOf(cfg), Catalog: cfg.Export.Catalog, Store: pins.Store,
			Scratch: path.Join(cfg.DataDir, "export"), LeaveBytes: 2 * cfg.Log.ReserveBytes,
			NamedRegistry: len(cfg.Messages.Registry.URLs) > 0, Jobs: cfg.Background.TableJobs,
		},
		Permit:  func(ctx context.Context) error { return mayExport(ctx, b, h) },
		Kafka:   api.NewTableReader(handlers, p.questions, cfg.Quorum.BrokerListener).Send,
		Pin:     pins.PinForTable,
		Schemas: tableSchemas(b, p, deps.Network),
		Suspect: func(object tables.Suspect) error {
			key, err := segment.ParseKey(object.Key)
			if err == nil {
				h.tier.Tracker().Suspect(key, object.Corrupt)
			}
			return err
		},
		Propose: func(ctx context.Context, cmd command.Command) error {
			_, err := b.Meta.Propose(ctx, cmd)
			return err
		},
		CatchUp: b.Meta.CatchUp, FirstWarehouse: func() string { return firstWarehouse(b) },
	})
	tables.StatusRPC.Serve(p.questions, manager.Status)
	b.Registerer.MustRegister(tables.NewCollector(manager))
	p.reports.watch.Tables, p.reports.watch.KeptForTables = manager.Statuses, p.upkeep.KeptForTables
	p.reports.watch.HeldForTables = p.upkeep.HeldForTables
	return manager
}

// tableNeeds returns the function that tells retention and compaction which records the managed tables still need.
func tableNeeds(b *base.Base, p *partitions) func(context.Context, kafka.TopicIDPartition) int64 {
	return (&tables.Positions{Brokers: p.questions, Image: b.Meta.Image, Layers: b.Layers}).Needs
}

// writesTable reports whether a topic has an exported table and its export is not failing. It implements
// api.Options.WritesTable.
func (p *partitions) writesTable(ctx context.Context, img *image.Image, topic *image.Topic) bool {
	status, _ := tables.Describe(ctx, p.questions, img, topic)
	return status.Location != "" && status.State != tables.Failing
}

// mayExport returns an error if the node must not write to exported tables at present.
func mayExport(ctx context.Context, b *base.Base, h *history) error {
	switch img := b.Meta.Image(); {
	case b.Config.Export == config.Export{} && !h.proof.Shared(img):
		return errors.New("the brokers share no warehouse: set firn.object.store, firn.export.warehouse or " +
			"firn.export.catalog on each")
	case strings.Contains(b.Config.Export.Warehouse+"/", "/"+img.ClusterID.Hex()+"/"):
		return errors.New("firn.export.warehouse is inside the cluster's own prefix: choose a prefix outside it")
	}
	// Check the bucket's ownership now, not at the next interval: a cluster that was restored from this one writes to
	// the same tables.
	err := h.guard.Ping(ctx)
	if err == nil {
		err = h.guard.Allow(ctx)
	}
	switch {
	case err == nil, errors.Is(err, owner.ErrNotShared):
		return nil
	case errors.Is(err, checkpoint.ErrSuperseded):
		return fmt.Errorf("a superseded cluster exports nothing: %w", err)
	default:
		return fmt.Errorf("tables wait until the cluster is known to own its object store: %w", err)
	}
}
