package manifest

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Summaries reads a partition's tier state and the top level of its manifest into a buffer (metastore.Store.Summaries).
// Reports about all partitions use it: their trees would displace those that consumers need from the cache.
type Summaries func(kafka.TopicIDPartition, []command.Summary) (*image.TierState, []command.Summary, error)

// After returns the items that end after an offset. sealed reports that the offset lies inside the first one, and that
// only a manifest object can tell which of its segments are after it.
func After(items []command.Summary, offset int64) (rest []command.Summary, sealed bool) {
	for len(items) > 0 && items[0].EndOffset <= offset {
		items = items[1:]
	}
	return items, len(items) > 0 && items[0].Level > 0 && items[0].BaseOffset < offset
}
