package storage

import (
	"context"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// Otherwise the last stable offset would fall later, when the high watermark moves and clients have seen a higher one.
func TestATransactionThatIsOpenAtTheRemoteEndHoldsTheLastStableOffsetAtOnce(t *testing.T) {
	var remote RemoteRange
	manager, log := newDisk().open(t, Config{}, func(opts *ManagerOptions) {
		opts.Remote = func(kafka.TopicIDPartition) (RemoteRange, bool) { return remote, remote.EndOffset > 0 }
		opts.Recalls = true
	})
	remote.EndOffset = 10
	log.Follow(1)
	if err := log.StartAs(1, 10); err != nil {
		t.Fatal(err)
	}
	open := AppendProducerSnapshot(nil, []SnapshotEntry{{ProducerID: 1, LastOffset: 7, TxnFirstOffset: 7}})
	manager.recallAll(t.Context(), func(context.Context, kafka.TopicIDPartition, int64) (*RestoredLog, error) {
		return &RestoredLog{Producers: open}, nil
	})
	if got := log.LastStableOffset(); got != 7 {
		t.Errorf("the last stable offset is %d, want 7", got)
	}
	if err := manager.Close(); err != nil {
		t.Fatal(err)
	}
}
