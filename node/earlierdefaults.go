package node

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// recordsDefaultsKey is set in the state database of a node that has run a release that records its defaults.
	recordsDefaultsKey = "records.defaults"
	// earlierDefaultsTimeout limits how long the first start after an upgrade waits for the object store.
	earlierDefaultsTimeout = 10 * time.Second
)

// recordEarlierDefaults runs once, before retention starts. Up to 0.8, a single node stored the retention of its
// settings file only in its checkpoints. This copies it into the metadata, in case the upgrade has lost the line.
func recordEarlierDefaults(ctx context.Context, b *base.Base, bucket objectstore.Bucket) error {
	notes, img := b.State.Space(state.SpaceVerify), b.Meta.Image()
	if note, err := notes.Get([]byte(recordsDefaultsKey)); err != nil || len(note) > 0 {
		return err
	}
	recorded := settings.KeepsAny(img.BrokerConfig(image.DefaultsName))
	if b.Standalone(img) && b.Config.Tier.Enabled && !recorded && img.TopicCount() > 0 {
		reading, cancel := context.WithTimeout(ctx, earlierDefaultsTimeout)
		defer cancel()
		root, err := checkpoint.NewestRoot(reading, bucket, img.ClusterID)
		switch {
		case err == nil:
			if err := b.RecordDefaults(ctx, img, root.Static); err != nil {
				return err
			}
		case ctx.Err() != nil:
			return ctx.Err()
		default:
			b.Logger.Warn("failed to read the retention that this node had before the upgrade; its settings file decides, "+
				"even if it removes more records", "err", err)
		}
	}
	return notes.Set([]byte(recordsDefaultsKey), []byte{1})
}
