package gc

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Indexes are in no metadata, and outlive the setting firn.index. The collector therefore finds them by listing. It
// remembers the prefixes without any, so that a partition that was never indexed costs one listing per process.

// Apply handles a metadata change. It notices a topic that has firn.index only between two rounds.
func (c *Collector) Apply(img *image.Image, delta image.Delta) {
	indexed := func(resource image.ConfigResource) bool {
		topic, found := img.Topic(resource.Name)
		return resource.Topic && (!found || topic.Configs[settings.Index] != "")
	}
	if delta.Reset || slices.ContainsFunc(delta.ConfigsChanged, indexed) {
		c.indexingBegun.Store(true)
	}
}

// indexSearch looks for the indexes of segments that share a prefix.
type indexSearch struct {
	prefix   string
	segments map[segment.Key]bool
	expired  []offsets
	from, to int64 // the lowest and highest base offset
	probe    bool  // the topic does not have firn.index now

	found  []string
	others []segment.Key // not in segments, but within expired: missing from the bucket, or uploaded again
	empty  bool          // the prefix has no objects; only a probe sets it
}

// findIndexes returns the keys of the existing indexes of the given garbage.
func (c *Collector) findIndexes(ctx context.Context, batch []found) (indexes []string, err error) {
	window := limit.Window[*indexSearch]{Items: objectstore.MaxRequests}
	for search, err := range limit.Ordered(ctx, window, limit.Each(c.indexSearches(batch)), c.listIndexes) {
		var orphans []string
		if err == nil {
			orphans, err = c.orphansAmong(ctx, search.others)
		}
		if err != nil {
			return nil, fmt.Errorf("find the indexes of deleted segments: %w", err)
		}
		indexes = append(append(indexes, search.found...), orphans...)
		if search.empty {
			c.unindexed[search.prefix] = true
		}
	}
	return indexes, nil
}

// orphansAmong takes segments of one partition's expired ranges, and returns the indexes of those that are garbage, by
// the rule of deleteExpired.
func (c *Collector) orphansAmong(ctx context.Context, keys []segment.Key) (indexes []string, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var above []segment.Key
	tp := keys[0].Partition
	start := c.logStart(tp)
	for _, key := range keys {
		if key.EndOffset <= start {
			indexes = append(indexes, key.IndexKey())
		} else {
			above = append(above, key)
		}
	}
	garbage, err := c.filterUnreferenced(ctx, tp, above)
	for _, key := range garbage {
		indexes = append(indexes, key.IndexKey())
	}
	return indexes, err
}

// maxUnindexed limits the remembered prefixes to about 20 MB, because those of deleted topics are never removed.
const maxUnindexed = 200_000

func (c *Collector) indexSearches(batch []found) (searches []*indexSearch) {
	if c.indexingBegun.Swap(false) || len(c.unindexed) > maxUnindexed {
		clear(c.unindexed)
	}
	img, byPrefix := c.options.Metadata.Image(), map[string]*indexSearch{}
	if breakage.GCKeepsIndexes {
		return nil
	}
	// covering returns the search of a prefix, extended to the base offsets from first to last.
	covering := func(cluster kafka.UUID, tp kafka.TopicIDPartition, first, last int64) *indexSearch {
		prefix := segment.IndexPrefix(cluster, tp)
		search := byPrefix[prefix]
		if search == nil {
			topic, _ := img.TopicInfoByID(tp.ID)
			probe := topic.Configs[settings.Index] == ""
			search = &indexSearch{prefix: prefix, segments: map[segment.Key]bool{}, from: first, probe: probe}
			byPrefix[prefix], searches = search, append(searches, search)
		}
		search.from, search.to = min(search.from, first), max(search.to, last)
		return search
	}
	for _, f := range batch {
		for _, name := range f.keys[0] {
			if key, err := segment.ParseKey(name); err == nil && key.Kind == segment.KindSegment {
				covering(key.ClusterID, key.Partition, key.BaseOffset, key.BaseOffset).segments[key] = true
			}
		}
		for _, cluster := range f.clusters {
			search := covering(cluster, f.partition, f.expired.from, f.expired.to-1)
			search.expired = append(search.expired, f.expired)
		}
	}
	return slices.DeleteFunc(searches, func(s *indexSearch) bool { return s.probe && c.unindexed[s.prefix] })
}

func (c *Collector) listIndexes(ctx context.Context, s *indexSearch) (*indexSearch, error) {
	s.empty = s.probe
	if s.probe {
		err := c.options.Bucket.List(ctx, s.prefix, "", func(objectstore.ObjectInfo) error {
			s.empty = false
			return fs.SkipAll
		})
		if err != nil || s.empty {
			return s, err
		}
	}
	after := segment.StartAfterIn(s.prefix, s.from)
	return s, c.options.Bucket.List(ctx, s.prefix, after, func(object objectstore.ObjectInfo) error {
		switch key, err := segment.ParseIndexKey(object.Key); {
		case err != nil: // leave foreign objects alone
		case key.BaseOffset > s.to:
			return fs.SkipAll
		case s.segments[key]:
			s.found = append(s.found, object.Key)
		case slices.ContainsFunc(s.expired, func(r offsets) bool { return r.contains(key) }):
			s.others = append(s.others, key)
		}
		return nil
	})
}
