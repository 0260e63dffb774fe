package scan

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/source"
)

// A chunk ends when it reaches any of these limits.
const chunkBytes, chunkRecords, chunkHeaders, chunkReadBytes = 256 << 10, 1024, 4096, 4 << 20

// Chunk holds the next selected records of one source partition or, in a merge, of several.
type Chunk struct {
	Records []kgo.Record
	Origins []Origin // one for each record
	// After the records, this span continues at Next. No other span ends in the chunk.
	Span int
	Next int64
	// Offsets of that span that the source has deleted, which follow the records and end at Next; nil if none.
	Deleted *source.GapError
	Size    int64 // of all records

	data    []byte
	headers []kgo.RecordHeader
}

// Origin is the place of a record in the source, which stays known when a producer changes the record.
type Origin struct {
	Span              int // index into the spans of the scan
	Offset, Timestamp int64
	Due               int64 // the event time at which a merge sends the record
}

func (c *Chunk) sendTo(ctx context.Context, out chan<- *Chunk) error {
	select {
	case out <- c:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Chunk) full() bool {
	return c.Size >= chunkBytes || len(c.Records) >= chunkRecords || len(c.headers) >= chunkHeaders
}

// add appends a copy of a record.
func (c *Chunk) add(from *kgo.Record, span int, due int64) {
	c.Origins = append(c.Origins, Origin{span, from.Offset, from.Timestamp.UnixMilli(), due})
	first := len(c.headers)
	for _, header := range from.Headers {
		c.headers = append(c.headers, kgo.RecordHeader{Key: header.Key, Value: c.keep(header.Value)})
	}
	c.Records = append(c.Records, *from)
	added := &c.Records[len(c.Records)-1]
	added.Key, added.Value, added.Headers = c.keep(from.Key), c.keep(from.Value), c.headers[first:]
	c.Size += records.Size(added)
}

// keep copies data into the chunk's buffer, preserving the difference between nil and empty. Large values are allocated
// separately, so that pooled chunks stay small.
func (c *Chunk) keep(data []byte) []byte {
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
