package storage

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// sent is a batch as a leader sends it.
func sent(batch record.Batch, baseOffset int64, epoch kafka.LeaderEpoch) record.Batch {
	batch.SetBaseOffset(baseOffset)
	batch.SetLeaderEpoch(epoch)
	return batch
}

func joined(batches ...record.Batch) (all []byte) {
	for _, batch := range batches {
		all = append(all, batch...)
	}
	return all
}

// follower is a log that follows in epoch 5 and has the offsets 0 to 3 of epoch 2.
func follower(t *testing.T, config Config, change ...func(*ManagerOptions)) (*disk, *Manager, *Log) {
	t.Helper()
	d := newDisk()
	m, l := d.open(t, config, change...)
	l.Follow(5)
	if end, err := l.AppendFetched(5, sent(batchOf(3, 1000), 0, 2)); end != 3 || err != nil {
		t.Fatal(end, err)
	}
	return d, m, l
}

func TestAFollowerTakesWholeSoundBatchesThatContinueItsLog(t *testing.T) {
	damaged := sent(batchOf(2, 1000), 5, 2)
	damaged[len(damaged)-1]++
	good := sent(batchOf(2, 1000), 3, 2)
	torn := joined(good, sent(batchOf(2, 1000), 5, 2))
	for name, c := range map[string]struct {
		records []byte
		end     int64
		code    kafka.Errno
		says    string
	}{
		"nothing":               {nil, 3, kafka.None, ""},
		"a torn batch":          {torn[:len(torn)-1], 5, kafka.None, ""},
		"only part of a header": {good[:9], 3, kafka.None, ""},
		"a damaged batch":       {joined(good, damaged), 5, kafka.CorruptMessage, "offset 5"},
		"another format":        {joined(good, slices.Concat(good[:16], []byte{1}, good[17:])), 5, kafka.CorruptMessage, "offset 5"},
		"offsets that go back":  {sent(batchOf(2, 1000), 2, 2), 3, kafka.CorruptMessage, "offset 3"},
		"an epoch that is over": {joined(good, sent(batchOf(1, 1000), 5, 1)), 5, kafka.CorruptMessage, "epoch 1 after epoch 2"},
		"an epoch to come":      {joined(good, sent(batchOf(1, 1000), 5, 6)), 5, kafka.UnknownLeaderEpoch, "epoch 6"},
		"a gap":                 {joined(good, sent(batchOf(2, 1000), 50, 4)), 52, kafka.None, ""},
		"a large gap":           {joined(good, sent(batchOf(2, 1000), 1<<40, 4)), 1<<40 + 2, kafka.None, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d, m, l := follower(t, Config{})
			end, err := l.AppendFetched(5, c.records)
			if end != c.end || end != l.EndOffset() || kafka.CodeOf(err) != c.code {
				t.Errorf("the log ends at %d: %v", end, err)
			}
			if err != nil && !strings.Contains(err.Error(), c.says) {
				t.Errorf("%q does not say %q", err, c.says)
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
			m, l = d.open(t, Config{})
			if l.EndOffset() != c.end {
				t.Errorf("after a restart the log ends at %d", l.EndOffset())
			}
			if err := m.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Where records were deleted the log start lies within a batch, which followers get as a whole.
func TestAFollowerBeginsWithTheBatchThatHoldsTheLogStart(t *testing.T) {
	_, m, l := follower(t, Config{})
	if err := l.StartAs(5, 102); err != nil {
		t.Fatal(err)
	}
	first := sent(batchOf(4, 1000), 100, 4)
	if end, err := l.AppendFetched(5, joined(first, sent(batchOf(1, 1000), 104, 4))); end != 105 || err != nil {
		t.Fatal(end, err)
	}
	l.SetHighWatermark(105)
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(105)
	if err := l.MoveLogStart(102); err != nil {
		t.Fatal(err)
	}
	if got := readAll(t, l, 102); !bytes.HasPrefix(got, first) {
		t.Errorf("the log begins with %v", record.Batch(got))
	}
	if _, err := l.AppendFetched(5, first); kafka.CodeOf(err) != kafka.CorruptMessage {
		t.Errorf("the batch again: %v", err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestAFollowerWritesOnceForEachSegment(t *testing.T) {
	d := newDisk()
	config := Config{SegmentBytes: 2000, IndexIntervalBytes: 100}
	leading, leader := d.open(t, config)
	for i := range 100 {
		appendBatch(t, leader, batchOf(1+i%3, int64(1000+i)), 5, 1000)
	}
	writes := 0
	counting := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, logSuffix) {
			writes++
		}
		return nil
	})
	counted := &disk{fs: counting, store: newMemoryStore()}
	following, l := counted.open(t, config)
	l.Follow(5)
	if end, err := l.AppendFetched(5, readAll(t, leader, 0)); end != leader.EndOffset() || err != nil {
		t.Fatal(end, err)
	}
	if want := len(leader.Segments()); writes != want || len(l.Segments()) != want {
		t.Errorf("%d writes and %d segments, and the leader has %d", writes, len(l.Segments()), want)
	}
	for _, m := range []*Manager{leading, following} {
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAFollowerKeepsWhatItHasWhereTheDiskIsNearlyFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		d := &disk{fs: mem, store: newMemoryStore()}
		m, l := d.open(t, Config{}, func(o *ManagerOptions) { o.ReserveBytes = 1000 })
		l.Follow(5)
		take := func(free int64, wantEnd int64, want error) {
			t.Helper()
			mem.SetFreeBytes(free)
			time.Sleep(time.Second) // until the free space is looked at again
			end, err := l.AppendFetched(5, sent(batchOf(3, 1000), l.EndOffset(), 2))
			if end != wantEnd || !errors.Is(err, want) {
				t.Errorf("with %d bytes free the log ends at %d: %v", free, end, err)
			}
		}
		take(2000, 3, nil)
		take(1001, 3, ErrNoSpace)
		if got := len(readAll(t, l, 0)); got != len(batchOf(3, 1000)) {
			t.Errorf("the log has %d bytes", got)
		}
		take(2000, 6, nil)
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestAFollowerLearnsTheProducerEpochFromACompactedMarker(t *testing.T) {
	marker := record.NewEndMarker(7, 3, 1000, record.EndMarker{Type: record.Abort})
	emptied, _, err := new(record.Filter).Append(nil, marker, record.FilterOptions{RetainEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	d, m, l := follower(t, Config{})
	if _, err := l.AppendFetched(5, joined(sent(produced(7, 1, 0, 1), 3, 2), sent(emptied, 9, 2))); err != nil {
		t.Fatal(err)
	}
	expectFenced := func(when string, l *Log) {
		t.Helper()
		want := LastRecord{LastDataOffset: -1, Epoch: 3}
		if got := l.LastRecordsOfProducers()[7]; got != want {
			t.Errorf("%s, the producer state is %+v, want %+v", when, got, want)
		}
	}
	expectFenced("after the fetch", l)
	killed := &disk{fs: d.fs.(*vfs.Mem).KillClone(), store: newMemoryStore()}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	m, l = killed.open(t, Config{})
	expectFenced("after a recovery", l)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

// A leader that copied the log after the records were deleted does not know the transaction, and never ends it.
func TestAFollowerDoesNotWaitForATransactionWhoseRecordsAreDeleted(t *testing.T) {
	_, m, l := follower(t, Config{})
	expect := func(when string, err error, want int64) {
		t.Helper()
		err = errors.Join(err, l.Flush())
		l.SetHighWatermark(l.EndOffset())
		if got := l.LastStableOffset(); got != want || err != nil {
			t.Fatalf("the last stable offset %s is %d, want %d; error: %v", when, got, want, err)
		}
	}
	_, err := l.AppendFetched(5, joined(sent(inTransaction(produced(1, 0, 0, 2)), 3, 2), sent(batchOf(3, 1000), 5, 2)))
	expect("at first", err, 3)
	expect("with one record left", l.MoveLogStart(4), 4)
	expect("with no record left", l.MoveLogStart(5), 8)
	l.Lead(6)
	expect("of a leader, which can end the transaction,", nil, 5)
	l.Follow(7)
	expect("of a former leader", nil, 8)
	_, err = l.AppendFetched(7, sent(inTransaction(produced(1, 0, 2, 1)), 8, 7))
	expect("after another record", err, 8)
	_, err = l.AppendFetched(7, sent(batchOf(2, 1000), 9, 7))
	expect("while the transaction stays open", err, 8)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestTheHighWatermarkStaysBelowATruncationInProgress(t *testing.T) {
	var truncating atomic.Pointer[Log]
	_, _, l := follower(t, Config{}, func(options *ManagerOptions) {
		options.Policy = FlushOS
		options.SyncStore = func() error {
			if l := truncating.Swap(nil); l != nil {
				l.SetHighWatermark(3) // as a late fetch response does
			}
			return nil
		}
	})
	truncating.Store(l)
	if err := l.StartAs(5, 1); err != nil || l.HighWatermark() != 1 || truncating.Load() != nil {
		t.Errorf("the log ends at %d with the high watermark %d: %v", l.EndOffset(), l.HighWatermark(), err)
	}
}
