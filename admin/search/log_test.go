package search

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// written is a record as a test has put it into a log.
type written struct {
	partition         int32
	offset, timestamp int64
	value             string
}

// memoryLog answers as a broker does: with whole batches from the one that has an offset, and a part of the next.
type memoryLog struct {
	partitions []memoryPartition
	fetches    atomic.Int64
	fail       func(partition int32) error
}

type memoryPartition struct {
	start, end int64
	batches    []record.Batch
	aborted    []Aborted
}

// append writes one batch; the offsets of its records may have gaps.
func (m *memoryLog) append(options record.BuilderOptions, records ...written) {
	options.BaseOffset = records[0].offset
	builder := record.NewBuilder(options)
	for _, one := range records {
		builder.AppendAt(int32(one.offset-options.BaseOffset), one.timestamp, nil, []byte(one.value))
	}
	m.add(records[0].partition, builder.Build())
}

func (m *memoryLog) add(partition int32, batch record.Batch) {
	for len(m.partitions) <= int(partition) {
		m.partitions = append(m.partitions, memoryPartition{})
	}
	p := &m.partitions[partition]
	p.batches, p.end = append(p.batches, batch), batch.NextOffset()
}

// fill appends so many records in batches of a hundred.
func (m *memoryLog) fill(partition int32, from, count int64, value string) {
	var batch []written
	for offset := from; offset < from+count; offset++ {
		if batch = append(batch, written{partition, offset, offset, value}); len(batch) == 100 || offset == from+count-1 {
			m.append(record.PlainProducer(), batch...)
			batch = nil
		}
	}
}

func (m *memoryLog) spans() (spans []Span) {
	for i, p := range m.partitions {
		spans = append(spans, Span{Partition: int32(i), Start: p.start, End: p.end})
	}
	return spans
}

func (m *memoryLog) failure(partition int32) error {
	if m.fail == nil {
		return nil
	}
	return m.fail(partition)
}

func (m *memoryLog) Offsets(_ context.Context, partitions []int32, timestamp int64) (listed []Listed) {
	for _, partition := range partitions {
		p := m.partitions[partition]
		listed = append(listed, Listed{Offset: map[int64]int64{Earliest: p.start, Latest: p.end}[timestamp], Err: m.failure(partition)})
	}
	return listed
}

func (m *memoryLog) Fetch(_ context.Context, spans []Span, maxBytes int, _ time.Duration) (chunks []Chunk) {
	m.fetches.Add(1)
	for _, span := range spans {
		p := m.partitions[span.Partition]
		chunk, limit := Chunk{Start: p.start, End: p.end, Err: m.failure(span.Partition)}, math.MaxInt
		if span.Start < p.start || span.Start > p.end {
			chunk.Err = kafka.OffsetOutOfRange
		}
		for _, batch := range p.batches {
			if chunk.Err != nil || batch.LastOffset() < span.Start || len(chunk.Batches) >= limit {
				continue
			}
			if chunk.Batches == nil {
				limit, chunk.Aborted = max(maxBytes, len(batch)), p.aborted
			}
			chunk.Batches = append(chunk.Batches, batch[:min(len(batch), limit-len(chunk.Batches))]...)
		}
		chunks = append(chunks, chunk)
	}
	return chunks
}
