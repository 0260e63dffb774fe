package upkeep

import (
	"log/slog"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/retention"
)

// noStore is the state database of a log that is never reopened.
type noStore struct{}

func (noStore) Get([]byte) ([]byte, error)                 { return nil, nil }
func (noStore) Set(_, _ []byte) error                      { return nil }
func (noStore) Delete([]byte) error                        { return nil }
func (noStore) Scan([]byte, func(_, _ []byte) error) error { return nil }

func TestBytesAboveTheRemoteEndAreMeasuredInTheSegment(t *testing.T) {
	logs, err := storage.NewManager(storage.ManagerOptions{
		FS: vfs.NewMem(), Dirs: []storage.Directory{{Path: "log"}}, Store: noStore{}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := logs.Close(); err != nil {
			t.Error(err)
		}
	}()
	created := logs.CreateAll([]storage.NewLog{{
		TopicPartition: kafka.TopicPartition{Topic: "t"}, TopicID: kafka.TopicID{1},
		Config: storage.Config{SegmentBytes: 1 << 20, SegmentMs: 1000, SegmentIndexBytes: 1 << 10, FlushMessages: 1000},
	}})[0]
	if created.Err != nil {
		t.Fatal(created.Err)
	}
	created.Log.Follow(0)
	var size int64
	for offset := range int64(4) {
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(1, nil, []byte("value"))
		batch := builder.Build()
		batch.SetBaseOffset(offset)
		batch.SetLeaderEpoch(0)
		size = int64(len(batch))
		if _, err := created.Log.AppendFetched(0, batch); err != nil {
			t.Fatal(err)
		}
	}
	for remoteEnd, batches := range map[int64]int64{1: 3, 3: 1, 4: 0} {
		got := bytesAbove(created.Log, []retention.Segment{{EndOffset: 4, Bytes: 4 * size}}, remoteEnd)
		if got != batches*size {
			t.Errorf("%d bytes lie above offset %d, not %d", got, remoteEnd, batches*size)
		}
	}
}
