package scale

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// Shape describes a made-up segment. Each batch has one record, 10 ms after the previous one.
type Shape struct {
	BaseOffset     int64
	FirstTimestamp int64
	Batches        int
	ValueBytes     int
	Packed         bool
	// MarkerTimestamp, if set, makes the second batch a control batch with this timestamp. It keeps its size.
	MarkerTimestamp int64
	TimeBounds      bool
	// Key, if set, is the key of the record in batch number KeyAt, which keeps its size. It has less than 64 bytes.
	Key   string
	KeyAt int
	// Order makes the values JSON, in which the field order has the key.
	Order bool
}

// Segment is the content of a made-up segment, which any number of partitions can share. Its batches differ only in
// their headers.
type Segment struct {
	batch   []byte
	keyed   map[int64]record.Batch // the exception, by its number
	headers [][record.HeaderSize]byte
	object  *segment.Object
}

// NewSegment makes up a segment with the indexes of a default log.
func NewSegment(ctx context.Context, shape Shape) (*Segment, error) {
	s, value := &Segment{}, make([]byte, shape.ValueBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value[:len(value)/4])
	if shape.Order {
		value = fmt.Appendf(nil, "%-*s", len(value), `{"order":""}`)
	}
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(shape.FirstTimestamp, nil, value)
	batch := slices.Clone(builder.Build())
	builder.Reset(0)
	if shape.Order {
		copy(value[len(shape.Key):], `{"order":"`+shape.Key+`"}`)
	}
	builder.Append(shape.FirstTimestamp, []byte(shape.Key), value[len(shape.Key):])
	if shape.Key != "" {
		s.keyed = map[int64]record.Batch{int64(shape.KeyAt): builder.Build()}
	}
	const crcAt, attributesAt, baseTimestampAt, maxTimestampAt = 17, 21, 27, 35
	const transactionalControl = 0x30
	var indexes segment.Indexes
	for i := range int64(shape.Batches) {
		batch := batch
		if s.keyed[i] != nil {
			batch = s.keyed[i]
		}
		batch.SetLeaderEpoch(0)
		batch.SetBaseOffset(shape.BaseOffset + i)
		timestamp, attributes := shape.FirstTimestamp+10*i, uint16(0)
		if i == 1 && shape.MarkerTimestamp != 0 {
			timestamp, attributes = shape.MarkerTimestamp, transactionalControl
		}
		binary.BigEndian.PutUint16(batch[attributesAt:], attributes)
		binary.BigEndian.PutUint64(batch[baseTimestampAt:], uint64(timestamp))
		binary.BigEndian.PutUint64(batch[maxTimestampAt:], uint64(timestamp))
		binary.BigEndian.PutUint32(batch[crcAt:], record.UpdateCRC(0, batch[attributesAt:]))
		s.headers = append(s.headers, [record.HeaderSize]byte(batch))
		indexes.Add(batch, i*int64(len(batch)), shape.BaseOffset)
	}
	tail := segment.Tail{
		ClusterID: kafka.UUID{1}, Partition: kafka.TopicIDPartition{ID: kafka.UUID{1}}, Topic: "t", UploadID: kafka.UUID{1},
		BaseOffset: shape.BaseOffset, IndexBaseOffset: shape.BaseOffset, EndOffset: shape.BaseOffset + int64(shape.Batches),
		OffsetIndex: indexes.Offsets, TimeIndex: indexes.Times, WantsTimeBounds: shape.TimeBounds,
	}
	s.batch, tail.DataBytes = batch, int64(shape.Batches)*int64(len(batch))
	var err error
	if s.object, err = segment.New(ctx, s, tail); err != nil || !shape.Packed {
		return s, err
	}
	scratch, err := vfs.NewMem().Create("packed")
	if err == nil {
		s.object, err = segment.NewCodec(nil).Pack(ctx, s.object, scratch, segment.PackOptions{})
	}
	return s, err
}

// ReadAt reads the plain batches.
func (s *Segment) ReadAt(dst []byte, position int64) (n int, err error) {
	for size := int64(len(s.batch)); n < len(dst); {
		switch i, inside := (position+int64(n))/size, (position+int64(n))%size; {
		case i >= int64(len(s.headers)):
			return n, io.EOF
		case inside < record.HeaderSize:
			n += copy(dst[n:], s.headers[i][inside:])
		case s.keyed[i] != nil:
			n += copy(dst[n:], s.keyed[i][inside:])
		default:
			n += copy(dst[n:], s.batch[inside:])
		}
	}
	return n, nil
}

// Of returns the history in which every partition has the same segments.
func (c *Cluster) Of(segments ...*Segment) History {
	return func(topic string, partition kafka.TopicIDPartition) (items []command.Item) {
		for _, s := range segments {
			model := s.object.Tail
			tail := &segment.Tail{
				ClusterID: c.Image().ClusterID, Partition: partition, Topic: topic, UploadID: kafka.NewUUID(),
				BaseOffset: model.BaseOffset, IndexBaseOffset: model.BaseOffset, EndOffset: model.EndOffset,
				Contents: model.Contents, StoredEnds: model.StoredEnds, OffsetIndex: model.OffsetIndex,
				TimeIndex: model.TimeIndex, FirstAppendedAt: model.MinTimestamp, LastAppendedAt: model.MaxTimestamp,
				TimeBounds:   model.TimeBounds,
				LeaderEpochs: epochs.History{{}}, ProducerSnapshot: storage.AppendProducerSnapshot(nil, nil),
			}
			ends := tail.StoredEnds
			for len(ends) < len(tail.Checksums) {
				ends = append(ends, min(int64(len(ends)+1)*tail.ChunkBytes, tail.DataBytes))
			}
			entry := tail.Entry()
			c.Store.makeUp(tail.Key().String(),
				&madeUp{ReaderAt: withTail{s.object, tail}, size: entry.ObjectBytes, chunkEnds: ends})
			items = append(items, entry)
		}
		return items
	}
}

// withTail is shared data followed by one partition's tail, which is encoded for each read to save memory.
type withTail struct {
	data io.ReaderAt
	tail *segment.Tail
}

func (o withTail) ReadAt(dst []byte, position int64) (n int, err error) {
	start := o.tail.StoredBytes()
	if position == start && len(dst) == int(o.tail.EncodedBytes()) {
		return len(o.tail.AppendTo(dst[:0])), nil
	}
	if position < start {
		n, err = o.data.ReadAt(dst[:min(int64(len(dst)), start-position)], position)
	}
	if err == nil && n < len(dst) {
		n += copy(dst[n:], o.tail.AppendTo(nil)[max(position-start, 0):])
	}
	return n, err
}
