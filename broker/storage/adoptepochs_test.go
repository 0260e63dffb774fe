package storage

import (
	"errors"
	"maps"
	"path"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// A follower whose log ended at 10 has copied batches of epoch 1, of epoch 4 from 30 on and of epoch 5 from 40 to 50.
func TestAFollowerAdoptsTheEpochStartsOfItsLeader(t *testing.T) {
	own := epochs.History{epochFrom(1, 0), epochFrom(4, 30), epochFrom(5, 40)}
	for name, c := range map[string]struct{ leaders, want epochs.History }{
		"the same":              {own, own},
		"first batches removed": {epochs.History{epochFrom(1, 0), epochFrom(4, 12), epochFrom(5, 35)}, epochs.History{epochFrom(1, 0), epochFrom(4, 12), epochFrom(5, 35)}},
		"a whole epoch removed": {epochs.History{epochFrom(2, 10), epochFrom(4, 20)}, epochs.History{epochFrom(1, 0), epochFrom(2, 10), epochFrom(4, 20), epochFrom(5, 40)}},
		"only the newest":       {epochs.History{epochFrom(5, 35), epochFrom(6, 50)}, epochs.History{epochFrom(1, 0), epochFrom(4, 30), epochFrom(5, 35)}},
		"before the fetch":      {epochs.History{epochFrom(4, 5)}, epochs.History{epochFrom(1, 0), epochFrom(4, 10), epochFrom(5, 40)}},
		"against a batch":       {epochs.History{epochFrom(5, 25)}, own},
		"against the last one":  {epochs.History{epochFrom(6, 45)}, own},
	} {
		epochs := leaderEpochs{entries: slices.Clone(own)}
		changed := epochs.adopt(c.leaders, 10, 10, 50)
		if !slices.Equal(epochs.entries, c.want) || changed == slices.Equal(own, c.want) {
			t.Errorf("%s: %v, changed: %t; want %v", name, epochs.entries, changed, c.want)
		}
	}
}

// appendAfterGap appends a batch of epoch 4 at offset 8, and calls appended before the log adopts the leader's epochs.
func appendAfterGap(l *Log, leaders epochs.History, appended func() error) error {
	batch := sent(batchOf(1, 1000), 8, 4)
	return l.AppendWithEpochs(5, batch, leaders, func() error {
		_, err := l.AppendFetched(5, batch)
		return errors.Join(err, appended())
	})
}

// epochsAfterKill returns the epochs that the log would have if its process were killed now.
func epochsAfterKill(t *testing.T, d *disk) epochs.History {
	t.Helper()
	killed := &disk{fs: d.fs.(*vfs.Mem).KillClone(), store: &memoryStore{values: maps.Clone(d.store.values)}}
	m, l := killed.open(t, Config{})
	epochs := l.Epochs()
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	return epochs
}

func TestAKillRightAfterAnAppendKeepsTheEpochStartsOfTheLeader(t *testing.T) {
	d, m, l := follower(t, Config{})
	want := epochs.History{epochFrom(2, 0), epochFrom(3, 3), epochFrom(4, 5)}
	err := appendAfterGap(l, want, func() error {
		if got := epochsAfterKill(t, d); !slices.Equal(got, want) {
			t.Errorf("the epochs are %v, want %v", got, want)
		}
		return nil
	})
	if err := errors.Join(err, m.Close()); err != nil {
		t.Fatal(err)
	}
}

// The next leader may have records of the previous epoch at those offsets.
func TestTheEpochStartsOfAFailedAppendAreForgotten(t *testing.T) {
	d, m, l := follower(t, Config{})
	err := l.AppendWithEpochs(5, sent(batchOf(1, 1000), 8, 4), epochs.History{epochFrom(4, 5)}, func() error { return ErrNoSpace })
	if !errors.Is(err, ErrNoSpace) {
		t.Fatal(err)
	}
	l.Follow(6)
	if _, err := l.AppendFetched(6, sent(batchOf(9, 1000), 3, 2)); err != nil {
		t.Fatal(err)
	}
	if got, want := epochsAfterKill(t, d), (epochs.History{epochFrom(2, 0)}); !slices.Equal(got, want) {
		t.Errorf("the epochs are %v, want %v", got, want)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

// Retention has emptied the follower's log, which keeps its last epoch at the log start offset.
func TestAnEmptyFollowerAdoptsAnEpochThatStartsAtItsLogStart(t *testing.T) {
	_, m, l := follower(t, Config{})
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(3)
	if err := l.MoveLogStart(3); err != nil {
		t.Fatal(err)
	}
	want := epochs.History{epochFrom(4, 3)}
	if err := appendAfterGap(l, want, func() error { return nil }); err != nil || !slices.Equal(l.Epochs(), want) {
		t.Errorf("the epochs are %v, want %v; error: %v", l.Epochs(), want, err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

// The epoch file starts at the log start offset, and recovery also reads the batches below it.
func TestRecoveryKeepsTheStartOfAnEpochWhoseFirstBatchesAreCompacted(t *testing.T) {
	d, m, l := follower(t, Config{})
	if err := appendAfterGap(l, epochs.History{epochFrom(4, 3)}, l.Flush); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(9)
	if err := errors.Join(l.MoveLogStart(1), l.Flush()); err != nil {
		t.Fatal(err)
	}
	if got, want := epochsAfterKill(t, d), (epochs.History{epochFrom(2, 1), epochFrom(4, 3)}); !slices.Equal(got, want) {
		t.Errorf("the epochs are %v, want %v", got, want)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestACrashThatLosesANewLogStartOffsetKeepsTheFirstEpochs(t *testing.T) {
	d := verified(t)
	m, l := d.open(t, Config{SegmentBytes: 1200, IndexIntervalBytes: 100})
	want, saved := l.Epochs(), maps.Clone(d.store.values)
	l.publishHighWatermark(l.EndOffset())
	if err := errors.Join(l.MoveLogStart(30), l.Flush()); err != nil {
		t.Fatal(err)
	}
	if got := epochsAfterKill(t, &disk{fs: d.fs, store: &memoryStore{values: saved}}); !slices.Equal(got, want) {
		t.Errorf("the epochs are %v, want %v", got, want)
	}

	file, err := d.fs.OpenReadWrite(path.Join(scenarioFolder, "00000000000000000000"+logSuffix))
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte{7}, 109+16) // the format version of the second batch
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	if got := epochsAfterKill(t, &disk{fs: d.fs, store: &memoryStore{values: saved}}); !slices.Equal(got, l.Epochs()) {
		t.Errorf("with a corrupt first segment the epochs are %v, want %v", got, l.Epochs())
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func epochFrom(epoch kafka.LeaderEpoch, offset int64) epochs.Start {
	return epochs.Start{Epoch: epoch, StartOffset: offset}
}
