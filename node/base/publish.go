package base

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/lifecycle"
)

const (
	// publishBackoff is the wait before a node tries again to store its settings.
	publishBackoff = time.Second
	// firstPublishTimeout limits the first attempt to publish the node's settings, which blocks startup. The broker is
	// registered by then and may lead partitions, so it must serve them even if the quorum has just been lost.
	firstPublishTimeout = 2 * time.Second
)

// PublishSettings stores this node's static values of cluster-wide settings in the metadata, where all nodes compare
// them, and keeps them up to date. It also stores the ids of the cordoned log directories and, if missing, the secret
// for SCRAM salts. A single node without cordoned directories stores no settings.
//
// The first attempt is synchronous. Call PublishSettings before serving clients.
func (b *Base) PublishSettings(ctx context.Context, parts *lifecycle.Parts) {
	m := b.Metadata
	own := settings.Publish(m.Config.Settings.Lookup, m.isBroker())
	if names := m.Config.AnonymousTLSListeners(); len(names) > 0 {
		own[image.AnonymousTLSKey] = strings.Join(names, ",")
	}
	changed := b.republish
	m.Meta.Watch(func(_ *image.Image, delta image.Delta) {
		ofBroker := func(resource image.ConfigResource) bool { return !resource.Topic }
		if delta.Reset || delta.ControllerChanged || delta.VotersChanged || len(delta.BrokersChanged) > 0 ||
			slices.ContainsFunc(delta.ConfigsChanged, ofBroker) {
			retry.Wake(changed)
		}
	})
	first, cancel := context.WithTimeout(ctx, firstPublishTimeout)
	defer cancel()
	done := m.publish(first, b.withState(own))
	parts.Run("published settings", func(ctx context.Context) error {
		for {
			var retry <-chan time.Time
			if !done {
				retry = time.After(publishBackoff)
			}
			select {
			case <-changed:
			case <-retry:
			case <-ctx.Done():
				return nil
			}
			done = m.publish(ctx, b.withState(own))
		}
	})
}

// PublishVerifiedStore adds to the published settings that this node has verified the cluster's object store.
func (b *Base) PublishVerifiedStore() {
	b.storeVerified.Store(true)
	retry.Wake(b.republish)
}

// withState returns the settings in own plus the state of the object store and the ids of the cordoned log directories,
// without modifying own. The controller identifies directories by id, not by path.
func (b *Base) withState(own map[string]string) map[string]string {
	own = maps.Clone(own)
	if b.storeVerified.Load() {
		own[image.VerifiedStoreKey] = "true"
	}
	live, _ := b.At(b.Meta.Image())
	if len(live.CordonedLogDirs) == 0 {
		return own
	}
	var ids []string
	for _, dir := range b.Logs.Directories() {
		if settings.IsCordoned(live.CordonedLogDirs, dir.Path) {
			ids = append(ids, dir.ID.String())
		}
	}
	if len(ids) > 0 {
		own[image.CordonedDirectoriesKey] = strings.Join(ids, ",")
	}
	return own
}

// publish stores this node's settings and, if missing, the SCRAM salt secret in the metadata. On the controller, it
// also records the defaults that remove records, and deletes the settings of nodes that have left. It reports
// whether it succeeded.
func (m *Metadata) publish(ctx context.Context, own map[string]string) bool {
	img, id := m.Meta.Image(), m.Config.NodeID
	wanted := map[kafka.BrokerID]map[string]string{}
	for _, node := range img.StaticConfigNodes() {
		if (img.Controller == id || len(img.Voters) == 0) && !img.PublishesSettings(node) {
			wanted[node] = nil
		}
	}
	if img.PublishesSettings(id) || len(img.Voters) == 0 && own[image.CordonedDirectoriesKey] != "" {
		wanted[id] = own
	}
	// A node also records before it replaces its settings, because the controller may not have, or may run 0.8.
	published := img.BrokerConfig(image.StaticConfigName(id))
	if img.Controller == id || m.Standalone(img) || published != nil && !maps.Equal(published, own) {
		if err := m.RecordDefaults(ctx, img, m.Config.Settings.Lookup); err != nil {
			if ctx.Err() == nil {
				m.Logger.Warn("failed to store the defaults of retention in the metadata", "err", err)
			}
			return false
		}
	}
	for _, node := range slices.Sorted(maps.Keys(wanted)) {
		name := image.StaticConfigName(node)
		ops := replacing(img.BrokerConfig(name), wanted[node])
		if len(ops) == 0 {
			continue
		}
		ctx := ctx
		if wanted[node] == nil && img.Controller == id {
			ctx = command.InTerm(ctx, img.ControllerTerm)
		}
		_, err := m.Meta.Propose(ctx, command.AlterConfigs{Resource: command.ResourceBroker, Name: name, Ops: ops})
		if err != nil {
			if ctx.Err() == nil {
				m.Logger.Warn("failed to store a node's cluster-wide settings in the metadata", "node", node, "err", err)
			}
			return false
		}
	}
	return m.storeSaltSecret(ctx)
}

// replacing returns the operations that turn one set of settings into another.
func replacing(before, after map[string]string) (ops []command.ConfigOp) {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, kept := after[name]; !kept {
			ops = append(ops, command.ConfigOp{Name: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if old, found := before[name]; !found || old != after[name] {
			ops = append(ops, command.ConfigOp{Name: name, Value: new(after[name])})
		}
	}
	return ops
}

func (m *Metadata) isBroker() bool { return len(m.Config.Listeners) > 0 }
