package storage

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func TestCheckAppendReportsMissingProducerStateWhileTheLogIsLocked(t *testing.T) {
	var remote RemoteRange
	_, l := newDisk().open(t, Config{}, func(opts *ManagerOptions) {
		opts.Remote = func(kafka.TopicIDPartition) (RemoteRange, bool) { return remote, true }
		opts.Recalls = true
	})
	remote = RemoteRange{StartOffset: 40, EndOffset: 100}
	l.Follow(5)
	if err := l.StartAs(5, 100); err != nil {
		t.Fatal(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.CheckAppend(); kafka.CodeOf(err) != kafka.NotEnoughReplicas {
		t.Errorf("got %v, want NOT_ENOUGH_REPLICAS", err)
	}
}
