package history

import (
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// maxPlainSizes bounds the cache of plainSizes to about 20 MB.
const maxPlainSizes = 1 << 18

// plainSizes caches the plain size of each partition's remote segments, which takes a scan of the state database.
type plainSizes struct {
	mu     sync.Mutex // guards the fields below
	known  map[kafka.TopicIDPartition]plainSize
	buffer []command.Summary // nil while it is in use
}

type plainSize struct{ version, stored, plain int64 }

// plainBytes returns the size of a partition's remote batches before packing. It does not access the bucket.
// Below feature level 3, where nothing is packed, it saves the scan and returns 0.
func (t *Tier) plainBytes(tp kafka.TopicIDPartition, tier *image.TierState) int64 {
	if tier.Segments == 0 || t.Image().FeatureLevel(command.Feature) < command.Level3 {
		return 0
	}
	t.sizes.mu.Lock()
	if size, found := t.sizes.known[tp]; found && size.version == tier.Version && size.stored == tier.Bytes {
		t.sizes.mu.Unlock()
		return size.plain
	}
	buffer := t.sizes.buffer
	t.sizes.buffer = nil
	t.sizes.mu.Unlock()
	now, items, err := t.Summaries(tp, buffer)
	if err != nil || now == nil {
		return tier.Bytes // the topic was just deleted, or the node is stopping
	}
	size := plainSize{version: now.Version, stored: now.Bytes, plain: sumPlain(now.Bytes, items)}
	t.sizes.mu.Lock()
	defer t.sizes.mu.Unlock()
	t.sizes.buffer = items
	if t.sizes.known == nil || len(t.sizes.known) >= maxPlainSizes {
		t.sizes.known = map[kafka.TopicIDPartition]plainSize{}
	}
	t.sizes.known[tp] = size
	return size.plain
}

// sumPlain adds up the plain sizes of items, of which stored bytes are part of the log. The rest is the part of the
// first item below the log start offset, which is assumed to compress like the whole item.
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
