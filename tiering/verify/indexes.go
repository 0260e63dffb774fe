package verify

import (
	"context"
	"io/fs"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// findUnknownIndexes reports the indexes of a topic with firn.index that start in [from, to) and have outlived their
// segments. A missing or damaged index is no finding: it loses no data, and the leader rebuilds it.
func (p *partition) findUnknownIndexes(ctx context.Context, wanted map[string]command.Item, from, to int64) error {
	if p.topic.Configs[settings.Index] == "" {
		return nil
	}
	var unknown []segment.Key
	visit := func(object objectstore.ObjectInfo) error {
		key, err := segment.ParseIndexKey(object.Key)
		if err == nil && key.BaseOffset >= to {
			return fs.SkipAll
		}
		if err == nil && wanted[key.String()] == nil {
			unknown = append(unknown, key)
		}
		return nil
	}
	for origin := range max(len(p.topic.Origins), 1) {
		prefix := segment.IndexPrefix(p.topic.OriginID(p.options.ClusterID, origin), p.tp)
		if err := p.options.Bucket.List(ctx, prefix, segment.StartAfterIn(prefix, from), visit); err != nil {
			return err
		}
	}
	return p.confirmUnknown(ctx, unknown, segment.Key.IndexKey)
}
