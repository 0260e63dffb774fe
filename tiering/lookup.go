package tiering

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/segment"
)

// Lookup implements replica.RemoteLog.
func (m *Manager) Lookup(ctx context.Context, tp kafka.TopicIDPartition, lookup skip.Lookup) (skip.Answer, error) {
	topic, _ := m.options.Metadata.Image().TopicInfoByID(tp.ID)
	terms := settings.IndexTerms(topic.Configs)
	if len(terms) == 0 {
		return skip.Answer{}, nil
	}
	tree, err := m.manifests.Get(ctx, tp)
	if err != nil {
		return skip.Answer{}, err
	}
	return m.finder.Lookup(ctx, tree, terms, lookup)
}

// OnUnusableIndex sets the function that lookups call with a segment whose index is missing or damaged. Call it before
// Run.
func (m *Manager) OnUnusableIndex(unusable func(segment.Key)) { m.unusableIndex = unusable }

// deleteUnwantedIndex deletes the index of a segment that has left the log, or of a topic without firn.index. Unlike a
// segment, an index need not wait for checkpoints, pins or an undo, because it can be built again.
func (m *Manager) deleteUnwantedIndex(ctx context.Context, of segment.Key) error {
	if err := m.options.Metadata.WaitReady(ctx); err != nil {
		return err
	}
	img := m.options.Metadata.Image()
	topic, _ := img.TopicInfoByID(of.Partition.ID)
	if p, found := img.PartitionByID(of.Partition); found && p.Tier != nil && topic.Configs[settings.Index] != "" {
		tree, err := m.manifests.Get(ctx, of.Partition)
		if err != nil {
			return err
		}
		if item, err := tree.Lookup(ctx, of); item != nil || err != nil {
			return err
		}
	}
	return m.deleteObject(ctx, of.IndexKey(), of.Partition.ID)
}
