package source

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func batchAt(offset, producer int64) record.Batch {
	builder := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, ProducerID: producer, Transactional: producer >= 0})
	builder.Append(0, nil, []byte("v"))
	return builder.Build()
}

func TestAFetchGivesCommittedBatchesAndPassesMarkers(t *testing.T) {
	marker := func(offset int64, kind record.ControlType) record.Batch {
		batch := record.NewEndMarker(1, 0, 0, record.EndMarker{Type: kind})
		batch.SetBaseOffset(offset)
		return batch
	}
	answer := &kmsg.FetchResponseTopicPartition{
		AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 1, FirstOffset: 6}, {ProducerID: 1, FirstOffset: 0}},
		RecordBatches: slices.Concat(batchAt(1, 1), batchAt(2, 2), marker(3, record.Abort), batchAt(4, 1), marker(5, record.Commit),
			batchAt(6, 1), marker(7, record.Abort), batchAt(8, -1)[:40]),
	}
	var omitted atomic.Int64
	batches, next, err := committed(answer, Reading{Range: Range{From: 1, To: 9}, Omitted: &omitted})
	if omitted.Load() != 5 {
		t.Errorf("%d offsets are omitted, want 2 aborted records and 3 markers", omitted.Load())
	}
	if err != nil || next != 8 || len(batches) != 2 || batches[0].BaseOffset() != 2 || batches[1].BaseOffset() != 4 {
		t.Errorf("%v, %d, %v", batches, next, err)
	}
	answer.RecordBatches[record.HeaderSize]++
	if _, _, err := committed(answer, Reading{Range: Range{From: 1, To: 9}}); !isFinal(err) {
		t.Errorf("a damaged batch: %v", err)
	}
}

func TestMessagesOfOldFormatsAreRead(t *testing.T) {
	old := (&kmsg.MessageV0{Offset: 3, Value: []byte("old")}).AppendTo(nil)
	binary.BigEndian.PutUint32(old[8:], uint32(len(old)-12))
	binary.BigEndian.PutUint32(old[12:], crc32.ChecksumIEEE(old[16:]))
	batches, next, err := committed(&kmsg.FetchResponseTopicPartition{RecordBatches: append(old, batchAt(4, -1)...)}, Reading{Range: Range{From: 3, To: 9}})
	if err != nil || next != 5 || len(batches) != 2 || batches[0].MaxTimestamp() != -1 || !bytes.Contains(batches[0], []byte("old")) {
		t.Errorf("%v, %d, %v", batches, next, err)
	}
}

// upload puts an object for each offset of [start, end), and returns their snapshot and keys.
func upload(t testing.TB, bucket objectstore.Bucket, start, end int64) (snapshot *bulk.Snapshot, keys []string) {
	p := bulk.Partition{Start: start, End: end}
	for offset := start; offset < end; offset++ {
		data := batchAt(offset, -1)
		object, err := segment.New(t.Context(), bytes.NewReader(data), segment.Tail{
			ClusterID: kafka.UUID{1}, Partition: kafka.TopicIDPartition{ID: kafka.TopicID{2}}, Topic: "t", BaseOffset: offset,
			EndOffset: offset + 1, UploadID: kafka.NewUUID(), IndexBaseOffset: offset, LeaderEpochs: epochs.History{{}},
			Contents: segment.Contents{DataBytes: int64(len(data))},
		})
		must(t, err)
		must(t, bucket.Put(t.Context(), object.Tail.Key().String(), object, object.Size(), objectstore.PutOptions{}))
		p.Items, keys = append(p.Items, object.Tail.Entry()), append(keys, object.Tail.Key().String())
	}
	return &bulk.Snapshot{ClusterID: kafka.UUID{1}, Topic: "t", TopicID: kafka.TopicID{2}, Partitions: []bulk.Partition{p}}, keys
}

func readAll(t *testing.T, topic *Topic, to int64) string {
	var offsets []int64
	err := topic.Read(t.Context(), Reading{Range: Range{To: to}}, func(batch record.Batch) error {
		offsets = append(offsets, batch.BaseOffset())
		return nil
	})
	return fmt.Sprint(offsets, err)
}

func TestWithoutABrokerAnObjectThatHasGoneIsLookedUpAnew(t *testing.T) {
	bucket := objectstore.NewMemory()
	first, keys := upload(t, bucket, 0, 4)
	must(t, bucket.Delete(t.Context(), keys[1]))
	rewritten, _ := upload(t, bucket, 0, 4)
	expired, _ := upload(t, bucket, 3, 4)
	short, _ := upload(t, bucket, 0, 2)
	for newer, want := range map[*bulk.Snapshot]string{
		rewritten: "[0 1 2 3] <nil>", expired: "[0] offsets 1 to 2 of partition 0 have been deleted",
		first: "[0] partition 0 from offset 1: object", short: "[0 1] offsets 2 to 3 of partition 0 are not in the bucket",
	} {
		topic := &Topic{Renew: func(context.Context) (*bulk.Snapshot, error) { return newer, nil }}
		topic.Use(bucket, first)
		if got := readAll(t, topic, 4); !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTheLimitPacesReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, topic, size := objectstore.NewMemory(), &Topic{}, int64(len(batchAt(0, -1)))
		snapshot, _ := upload(t, bucket, 0, 11)
		topic.Use(bucket, snapshot)
		topic.Limit(size)
		begun := time.Now()
		if got := readAll(t, topic, 11); time.Since(begun).Round(time.Second) != 10*time.Second || topic.BucketBytes.Load() != 11*size {
			t.Errorf("%s took %v", got, time.Since(begun))
		}
	})
}

func TestAFailedVisitIsNotTakenForAFaultOfTheBucket(t *testing.T) {
	bucket, full := objectstore.NewMemory(), errors.New("the disk is full")
	snapshot, _ := upload(t, bucket, 0, 2)
	topic := &Topic{Brokers: &Brokers{}, Detour: func(err error) { t.Fatal(err) }}
	topic.Use(bucket, snapshot)
	if err := topic.Read(t.Context(), Reading{Range: Range{To: 2}}, func(record.Batch) error { return full }); err != full {
		t.Error(err)
	}
}
