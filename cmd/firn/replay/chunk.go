package replay

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/source"
)

// A chunk ends when it reaches any of these limits.
const chunkBytes, chunkRecords, chunkHeaders, chunkReadBytes = 256 << 10, 1024, 4096, 4 << 20

// chunk holds the next selected records of one source partition or, in a merge, of several. It can be reused once its
// records are all acknowledged.
type chunk struct {
	records []kgo.Record
	origins []origin // one for each record
	// After the records, this span continues at next. No other span ends in the chunk.
	span int
	next int64
	// Offsets of that span that the source has deleted, which follow the records and end at next; nil if none.
	deleted *source.GapError

	data    []byte
	headers []kgo.RecordHeader
	size    int64 // total size of the records
	read    int   // bytes of source batches read
}

// origin is the place of a record in the source. The record itself is changed for the target.
type origin struct {
	span              int // index into plan.Spans
	offset, timestamp int64
	due               int64 // the event time at which a merge sends the record
}

func (c *chunk) sendTo(ctx context.Context, out chan<- *chunk) error {
	select {
	case out <- c:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *chunk) full() bool {
	return c.size >= chunkBytes || len(c.records) >= chunkRecords || len(c.headers) >= chunkHeaders ||
		c.read >= chunkReadBytes
}

// add appends a copy of a record.
func (c *chunk) add(from *kgo.Record, span int, due int64) {
	c.origins = append(c.origins, origin{span, from.Offset, from.Timestamp.UnixMilli(), due})
	first := len(c.headers)
	for _, header := range from.Headers {
		c.headers = append(c.headers, kgo.RecordHeader{Key: header.Key, Value: c.keep(header.Value)})
	}
	c.records = append(c.records, *from)
	added := &c.records[len(c.records)-1]
	added.Key, added.Value, added.Headers = c.keep(from.Key), c.keep(from.Value), c.headers[first:]
	c.size += records.Size(added)
}

// keep copies data into the chunk's buffer, preserving the difference between nil and empty. Large values are allocated
// separately, so that pooled chunks stay small.
func (c *chunk) keep(data []byte) []byte {
	if data == nil || len(data) > chunkBytes/4 {
		return slices.Clone(data)
	}
	// Start a new buffer without copying: earlier records still refer to the old one.
	if len(data) > cap(c.data)-len(c.data) {
		c.data = make([]byte, 0, min(4*(cap(c.data)+len(data)), chunkBytes+chunkBytes/4))
	}
	c.data = append(c.data, data...)
	return c.data[len(c.data)-len(data):]
}
