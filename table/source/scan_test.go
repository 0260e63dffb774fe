package source

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Compaction has left one record in each batch, and the whole log fits into one request.
func TestScanCountsBackInACompactedLogWithFewReads(t *testing.T) {
	const end, step, count = 2_000_000, 1000, 500
	var data []byte
	for offset := int64(0); offset < end; offset += step {
		data = append(data, batchAt(offset, -1)...)
	}
	snapshot := &bulk.Snapshot{
		ClusterID: kafka.UUID{1}, Topic: "t", TopicID: kafka.TopicID{2}, Partitions: []bulk.Partition{{End: end}},
	}
	object, err := segment.New(t.Context(), bytes.NewReader(data), segment.Tail{
		ClusterID: snapshot.ClusterID, Partition: kafka.TopicIDPartition{ID: snapshot.TopicID}, Topic: "t",
		EndOffset: end, UploadID: kafka.NewUUID(), LeaderEpochs: epochs.History{{}},
		Contents: segment.Contents{DataBytes: int64(len(data))},
	})
	must(t, err)
	bucket, topic := objectstore.NewMemory(), &Topic{}
	must(t, bucket.Put(t.Context(), object.Tail.Key().String(), object, object.Size(), objectstore.PutOptions{}))
	snapshot.Partitions[0].Items = append(snapshot.Partitions[0].Items, object.Tail.Entry())
	topic.Use(bucket, snapshot)

	reads, scan := 0, topic.ScanOffsets(t.Context(), 0)
	wanted := records.OffsetRange{From: records.Bound{Kind: records.BeforeEnd, Value: count}}
	counted, err := wanted.CountRecords(records.PartitionBounds{End: end},
		func(from, to int64, visit func([]*kgo.Record) error) error {
			reads++
			return scan(from, to, visit)
		})
	if err != nil || counted.From.Value != count*step || reads > 20 {
		t.Errorf("went back %d offsets in %d reads: %v", counted.From.Value, reads, err)
	}
}
