package scale

import (
	"bytes"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// OffsetsPerHour is the range of each segment of Hourly.
	OffsetsPerHour = 1000

	hourMillis            = 3_600_000
	hourlyBytes           = 100_000_000
	hourlyTailBytes       = 100_000
	leafHours, nodeHours  = 64, 64 * 256 // as in manifest.DefaultShape
	unreadablePartBytes   = 6513
	partitionSpreadMillis = 7919 // partitions do not roll at the same time
)

// Parts says which sealed parts of a made-up manifest are in the store.
type Parts int

// Sealing all parts takes too long for thousands of partitions.
const (
	OldestParts Parts = iota
	AllParts
)

// Hourly returns the history that one segment of 100 MB an hour leaves. Of the segments, only the newest is in the
// store, and it has one record.
func (c *Cluster) Hourly(days int, parts Parts) History {
	hours, now := int64(days)*24, time.Now().UnixMilli()
	newest, err := NewSegment(c.Ctx(),
		Shape{BaseOffset: (hours - 1) * OffsetsPerHour, FirstTimestamp: now - 1000, Batches: 1, ValueBytes: 1000})
	c.Must(err)
	return func(topic string, partition kafka.TopicIDPartition) (items []command.Item) {
		spread := int64(partition.Partition) * partitionSpreadMillis % hourMillis
		h := hourly{c, topic, partition, parts, now - hours*hourMillis - spread}
		for hour := int64(0); hour < hours-1; hour += items[len(items)-1].Summary().Segments {
			level := 0
			if sealable := hours - hour - leafHours; sealable >= nodeHours {
				level = 2
			} else if sealable >= leafHours {
				level = 1
			}
			items = append(items, h.item(level, hour))
		}
		return append(items, c.Of(newest)(topic, partition)...)
	}
}

// hourly is one partition of Hourly.
type hourly struct {
	cluster   *Cluster
	topic     string
	partition kafka.TopicIDPartition
	parts     Parts
	start     int64 // the first timestamp
}

// item returns the segment (level 0), leaf or node that starts at an hour.
func (h hourly) item(level int, hour int64) command.Item {
	spans := [...]int64{1, leafHours, nodeHours}
	span := spans[level]
	base, end := hour*OffsetsPerHour, (hour+span)*OffsetsPerHour
	first, last := h.start+hour*hourMillis, h.start+(hour+span)*hourMillis-1
	if level == 0 {
		return command.SegmentEntry{
			BaseOffset: base, EndOffset: end, UploadID: kafka.NewUUID(), DataBytes: hourlyBytes,
			ObjectBytes: hourlyBytes + hourlyTailBytes, TailBytes: hourlyTailBytes, MinTimestamp: first,
			MaxTimestamp: last, MaxTimestampOffset: end - 1, FirstAppendedAt: first, LastAppendedAt: last,
		}
	}
	if hour > 0 && h.parts == OldestParts {
		return command.Reference{
			Level: level, BaseOffset: base, EndOffset: end, UploadID: kafka.NewUUID(), Segments: span,
			DataBytes: span * hourlyBytes, ObjectBytes: span * (hourlyBytes + hourlyTailBytes),
			SealedBytes: unreadablePartBytes, MinTimestamp: first, MaxTimestamp: last, MaxTimestampOffset: end - 1,
			FirstAppendedAt: first, LastAppendedAt: last,
		}
	}
	var inner []command.Item
	for at := hour; at < hour+span; at += spans[level-1] {
		inner = append(inner, h.item(level-1, at))
	}
	cluster := h.cluster.Image().ClusterID
	key := segment.Key{ClusterID: cluster, Partition: h.partition, UploadID: kafka.NewUUID()}
	data, reference := manifest.Seal(key, h.topic, 0, inner)
	h.cluster.Store.makeUp(segment.KeyOfItem(cluster, h.partition, reference).String(),
		&madeUp{ReaderAt: bytes.NewReader(data), size: int64(len(data))})
	return reference
}
