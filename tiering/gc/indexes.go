package gc

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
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
	from, to int64 // the lowest and highest base offset
	probe    bool  // the topic does not have firn.index now

	found []string
	empty bool // the prefix has no objects; only a probe sets it
}

// findIndexes returns the keys of the existing indexes of the given objects.
func (c *Collector) findIndexes(ctx context.Context, keys []string) (indexes []string, err error) {
	window := limit.Window[*indexSearch]{Items: objectstore.MaxRequests}
	for search, err := range limit.Ordered(ctx, window, limit.Each(c.indexSearches(keys)), c.listIndexes) {
		if err != nil {
			return nil, fmt.Errorf("find the indexes of deleted segments: %w", err)
		}
		if indexes = append(indexes, search.found...); search.empty {
			c.unindexed[search.prefix] = true
		}
	}
	return indexes, nil
}

// maxUnindexed limits the remembered prefixes to about 20 MB, because those of deleted topics are never removed.
const maxUnindexed = 200_000

func (c *Collector) indexSearches(keys []string) (searches []*indexSearch) {
	if c.indexingBegun.Swap(false) || len(c.unindexed) > maxUnindexed {
		clear(c.unindexed)
	}
	img, byPrefix := c.options.Metadata.Image(), map[string]*indexSearch{}
	if breakage.GCKeepsIndexes {
		return nil
	}
	for _, name := range keys {
		key, err := segment.ParseKey(name)
		if err != nil || key.Kind != segment.KindSegment {
			continue
		}
		topic, _ := img.TopicInfoByID(key.Partition.ID)
		prefix, probe := segment.IndexPrefix(key.ClusterID, key.Partition), topic.Configs[settings.Index] == ""
		if probe && c.unindexed[prefix] {
			continue
		}
		search := byPrefix[prefix]
		if search == nil {
			search = &indexSearch{prefix: prefix, segments: map[segment.Key]bool{}, from: key.BaseOffset, probe: probe}
			byPrefix[prefix], searches = search, append(searches, search)
		}
		search.segments[key], search.from, search.to = true, min(search.from, key.BaseOffset), max(search.to, key.BaseOffset)
	}
	return searches
}

func (c *Collector) listIndexes(ctx context.Context, s *indexSearch) (*indexSearch, error) {
	if s.empty = s.probe; s.probe {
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
		}
		return nil
	})
}
