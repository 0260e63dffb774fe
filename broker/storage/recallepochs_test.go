package storage

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// movedBack is a follower that had deleted the offsets below 30 when another replica uploaded those below 20.
type movedBack struct {
	disk    *disk
	remote  RemoteRange
	manager *Manager
	log     *Log
}

// newMovedBack has epoch 1 from offset 0, 2 from 10, 3 from 20 and 4 from 30 to 40, each in its own segment.
func newMovedBack(t *testing.T) *movedBack {
	t.Helper()
	b := &movedBack{disk: newDisk()}
	b.open(t)
	b.log.Follow(5)
	for i := range int64(4) {
		if _, err := b.log.AppendFetched(5, sent(produced(i, 0, 0, 10), 10*i, kafka.LeaderEpoch(i+1))); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.log.Flush(); err != nil {
		t.Fatal(err)
	}
	b.log.SetHighWatermark(40)
	if removed, err := b.log.MoveLocalStart(20, "test"); removed != 2 || err != nil {
		t.Fatal(removed, err)
	}
	if err := b.log.MoveLogStart(30); err != nil {
		t.Fatal(err)
	}
	b.remote = RemoteRange{StartOffset: 5, EndOffset: 20}
	if err := b.log.RestoreLogStart(); err != nil || b.log.LogStartOffset() != 5 {
		t.Fatal(b.log.LogStartOffset(), err)
	}
	return b
}

func (b *movedBack) open(t *testing.T) {
	t.Helper()
	b.manager, b.log = b.disk.open(t, Config{SegmentBytes: int64(len(produced(0, 0, 0, 10)))}, func(opts *ManagerOptions) {
		opts.Remote = func(kafka.TopicIDPartition) (RemoteRange, bool) { return b.remote, b.remote.EndOffset > 0 }
		opts.Recalls = true
	})
}

func (b *movedBack) close(t *testing.T) {
	t.Helper()
	if err := b.manager.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestALogStartThatMovesBackGetsItsLeaderEpochsAgain(t *testing.T) {
	for name, restarts := range map[string]bool{"at once": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			b := newMovedBack(t)
			defer b.close(t)
			unreachable := func(context.Context, kafka.TopicIDPartition, int64) (*RestoredLog, error) {
				return nil, errors.New("unreachable")
			}
			if b.manager.recallAll(t.Context(), unreachable) || b.log.AwaitsRecall() {
				t.Errorf("without the bucket, waits for epochs: %t, rejects appends: %t", b.log.AwaitsEpochs(),
					b.log.AwaitsRecall())
			}
			if restarts {
				b.close(t)
				b.open(t)
			}
			b.manager.recallAll(t.Context(), func(context.Context, kafka.TopicIDPartition, int64) (*RestoredLog, error) {
				return &RestoredLog{Epochs: epochs.History{epochFrom(1, 0), epochFrom(2, 10)}}, nil
			})
			want := epochs.History{epochFrom(1, 5), epochFrom(2, 10), epochFrom(3, 20), epochFrom(4, 30)}
			if got := b.log.Epochs(); !slices.Equal(got, want) || b.log.AwaitsEpochs() {
				t.Errorf("the epochs are %v, want %v; waits: %t", got, want, b.log.AwaitsEpochs())
			}
			b.close(t)
			b.open(t)
			if got := b.log.Epochs(); !slices.Equal(got, want) {
				t.Errorf("after a restart the epochs are %v, want %v", got, want)
			}
		})
	}
}

func TestALogStartThatMovesBackKeepsTheProducerState(t *testing.T) {
	b := newMovedBack(t)
	defer b.close(t)
	if err := b.log.TruncateAs(5, 35); err != nil {
		t.Fatal(err)
	}
	if got := b.log.Producers(); len(got) != 3 {
		t.Errorf("the producers are %+v, want the three below offset 30", got)
	}
}

func TestEarlierEpochsAreJoinedToTheKnownOnes(t *testing.T) {
	for name, c := range map[string]struct{ own, earlier, want epochs.History }{
		"an epoch spans both":   {epochs.History{epochFrom(2, 30), epochFrom(3, 40)}, epochs.History{epochFrom(1, 0), epochFrom(2, 10), epochFrom(3, 40)}, epochs.History{epochFrom(1, 0), epochFrom(2, 10), epochFrom(3, 40)}},
		"the log is empty":      {nil, epochs.History{epochFrom(1, 0), epochFrom(2, 30)}, epochs.History{epochFrom(1, 0)}},
		"the log has diverged":  {epochs.History{epochFrom(2, 30)}, epochs.History{epochFrom(1, 0), epochFrom(4, 20)}, epochs.History{epochFrom(1, 0), epochFrom(2, 30)}},
		"the bucket lacks them": {epochs.History{epochFrom(2, 30)}, epochs.History{epochFrom(2, 30)}, epochs.History{epochFrom(2, 30)}},
	} {
		epochs := leaderEpochs{entries: c.own}
		epochs.prepend(c.earlier, 30)
		if !slices.Equal(epochs.entries, c.want) {
			t.Errorf("%s: %v, want %v", name, epochs.entries, c.want)
		}
	}
}
