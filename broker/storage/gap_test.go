package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/vfs"
)

// withGaps runs a test on a log of the offsets [0, 3) of epoch 2. The higher ceilings are beyond the reach of an index.
func withGaps(t *testing.T, body func(t *testing.T, d *disk, l *Log, ceiling int64)) {
	for _, ceiling := range []int64{1_000_000, 1 << 31, 1<<31 + 2, 1 << 40} {
		for _, rolled := range []bool{false, true} {
			t.Run(fmt.Sprint(ceiling, " rolled=", rolled), func(t *testing.T) {
				d, m, l := follower(t, Config{IndexIntervalBytes: 1})
				if rolled {
					mustSucceed(t, l.Roll())
				}
				mustSucceed(t, l.Flush())
				body(t, d, l, ceiling)
				mustSucceed(t, m.Close())
			})
		}
	}
}

func mustSucceed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func appendAbove(t *testing.T, l *Log, batch record.Batch, ceiling int64) AppendInfo {
	t.Helper()
	opts := AppendOptions{LeaderEpoch: 6, AppendedAt: 2000, Ceiling: ceiling}
	if batch.IsTransactional() {
		opts.Guard = l.BeginVerification(startOf(batch, false))
	}
	info, err := tryAppendWith(l, batch, opts)
	mustSucceed(t, err)
	return info
}

func ofProducer(sequence int32) appendOpt {
	return func(o *record.BuilderOptions) { o.ProducerID, o.ProducerEpoch, o.BaseSequence = 7, 0, sequence }
}

func expectEpochs(t *testing.T, got epochs.History, want ...epochs.Start) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the epochs are %v, want %v", got, want)
	}
}

func TestTheBatchAtACeilingAndTheStartOfItsEpochSurviveAPowerLoss(t *testing.T) {
	withGaps(t, func(t *testing.T, d *disk, l *Log, ceiling int64) {
		first, second := batchOf(2, 2000, ofProducer(0)), batchOf(2, 3000)
		if a, b := appendAbove(t, l, first, ceiling), appendAbove(t, l, second, ceiling); a.BaseOffset != ceiling ||
			b.BaseOffset != ceiling+2 {
			t.Fatalf("the batches are at %d and %d", a.BaseOffset, b.BaseOffset)
		}
		mustSucceed(t, l.Flush())
		crashed := &disk{fs: d.fs.(*vfs.Mem).CrashCloneStrict(), store: newMemoryStore()}
		crashed.store.values = maps.Clone(d.store.durable)
		m, recovered := crashed.open(t, Config{})
		for _, l := range []*Log{l, recovered} {
			expectEpochs(t, l.Epochs(), epochFrom(2, 0), epochFrom(6, 3))
			for _, offset := range []int64{3, 4, ceiling - 1, ceiling} {
				if !bytes.Equal(readAll(t, l, offset), joined(first, second)) {
					t.Errorf("a read from offset %d does not return the new batches", offset)
				}
			}
			if found, _, err := l.OffsetForTimestamp(3001, l.EndOffset()); err != nil || found.Offset != ceiling+3 {
				t.Errorf("the last timestamp is at offset %d: %v", found.Offset, err)
			}
			if retry := appendAbove(t, l, batchOf(2, 2000, ofProducer(0)), ceiling); !retry.Duplicate ||
				retry.BaseOffset != ceiling {
				t.Errorf("a retry gets %+v", retry)
			}
			for _, s := range l.Segments() {
				if s.LastAppendedAt < 0 {
					t.Errorf("retention would never pass the segment %+v", s)
				}
			}
		}
		mustSucceed(t, m.Close())
	})
}

func TestAFollowerKeepsTheProducersOfBeforeAGap(t *testing.T) {
	withGaps(t, func(t *testing.T, d *disk, l *Log, ceiling int64) {
		_, err := l.AppendFetched(5, sent(batchOf(1, 1000, ofProducer(0)), 3, 2))
		batch := sent(batchOf(2, 2000), ceiling, 5)
		mustSucceed(t, err, l.AppendWithEpochs(5, batch, epochs.History{epochFrom(5, 4)}, func() error {
			_, err := l.AppendFetched(5, batch)
			return err
		}), l.Flush())
		_, err = l.MoveLocalStart(ceiling, "test")
		mustSucceed(t, err)
		state, err := l.producersAt(l.EndOffset())
		mustSucceed(t, err)
		if len(state.snapshot()) != 1 {
			t.Errorf("a restart would find the producers %+v", state.snapshot())
		}
	})
}

func TestATruncationIntoAGapEndsTheLogBeforeIt(t *testing.T) {
	withGaps(t, func(t *testing.T, _ *disk, l *Log, ceiling int64) {
		appendAbove(t, l, batchOf(2, 2000), ceiling)
		mustSucceed(t, truncate(l, ceiling-1))
		if l.EndOffset() != 3 {
			t.Fatalf("the log ends at offset %d", l.EndOffset())
		}
		expectEpochs(t, l.Epochs(), epochFrom(2, 0))
		if info := appendAbove(t, l, batchOf(1, 2000), ceiling); info.BaseOffset != ceiling {
			t.Errorf("the next batch is at offset %d", info.BaseOffset)
		}
	})
}

func TestAGapStartsAfterTheMarkersOfItsLeaderEpoch(t *testing.T) {
	withGaps(t, func(t *testing.T, _ *disk, l *Log, ceiling int64) {
		for range 2 {
			appendTransactional(t, l, record.NewEndMarker(7, 0, 2000, record.EndMarker{Type: record.Abort}), 6)
			mustSucceed(t, l.Roll())
		}
		appendAbove(t, l, batchOf(2, 2000), ceiling)
		mustSucceed(t, l.Roll())
		if l.GapStart(ceiling) != 5 {
			t.Errorf("the gap starts at offset %d", l.GapStart(ceiling))
		}
	})
}

// The next leader may have records of the previous epoch at those offsets.
func TestARejectedBatchOpensNoGap(t *testing.T) {
	withGaps(t, func(t *testing.T, d *disk, l *Log, ceiling int64) {
		_, err := tryAppendWith(l, inTransaction(batchOf(1, 2000, ofProducer(0))),
			AppendOptions{LeaderEpoch: 6, Ceiling: ceiling})
		if err == nil || l.EndOffset() != 3 {
			t.Fatalf("an unverified transaction gets %v, and the log ends at offset %d", err, l.EndOffset())
		}
		l.Follow(7)
		_, err = l.AppendFetched(7, sent(batchOf(9, 1000), 3, 2))
		mustSucceed(t, err, l.Flush())
		expectEpochs(t, epochsAfterKill(t, d), epochFrom(2, 0))
	})
}

func TestTheLastStableOffsetStaysBeforeAGapWhileTheFirstTransactionIsOpen(t *testing.T) {
	withGaps(t, func(t *testing.T, _ *disk, l *Log, ceiling int64) {
		appendAbove(t, l, inTransaction(batchOf(1, 2000, ofProducer(0))), ceiling)
		l.SetHighWatermark(l.EndOffset())
		if l.LastStableOffset() != 3 {
			t.Errorf("the last stable offset is %d", l.LastStableOffset())
		}
		appendTransactional(t, l, record.NewEndMarker(7, 0, 2000, record.EndMarker{Type: record.Commit}), 6)
		mustSucceed(t, l.Flush())
		l.SetHighWatermark(l.EndOffset())
		if l.LastStableOffset() != ceiling+2 {
			t.Errorf("after the commit, the last stable offset is %d", l.LastStableOffset())
		}
	})
}
