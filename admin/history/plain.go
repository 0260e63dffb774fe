package history

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// PlainBytes returns the size of a partition's remote batches before packing. It does not access the bucket.
func (t *Tier) PlainBytes(tp kafka.TopicIDPartition, tier *image.TierState) int64 {
	if tier.Segments == 0 {
		return 0
	}
	overview, err := t.Manifests.Overview(tp)
	if err != nil || overview.Tier == nil {
		return tier.Bytes // the topic was just deleted, or the node is stopping
	}
	return sumPlain(overview.Tier.Bytes, overview.Ranges)
}

// sumPlain returns the unpacked size of manifest items, excluding data below the log start offset. stored is the size
// that the remaining data takes in the bucket. All excluded data is in the first item, and is assumed to have that
// item's compression ratio.
func sumPlain(stored int64, items []command.Summary) int64 {
	if len(items) == 0 {
		return 0
	}
	var objectBytes, dataBytes int64
	for _, s := range items {
		objectBytes, dataBytes = objectBytes+s.ObjectBytes, dataBytes+s.DataBytes
	}
	below := float64(objectBytes-stored) / float64(max(items[0].ObjectBytes, 1))
	return dataBytes - int64(below*float64(items[0].DataBytes))
}
