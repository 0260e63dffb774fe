package storage

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func TestSoonPolicyFlushesAfterASecondOrEnoughBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, l := newDisk().open(t, Config{})
		l.SetPolicy(FlushSoon)
		defer runManager(t, m)()
		flushedAfter := func(bytes int, wait time.Duration) bool {
			for appended := 0; appended < bytes; {
				batch := batchOfBytes(512 << 10)
				appendBatch(t, l, batch, 0, 1)
				appended += len(batch)
			}
			time.Sleep(wait)
			synctest.Wait()
			return l.FlushedOffset() == l.EndOffset()
		}
		if flushedAfter(soonFlushBytes/2, soonFlushDelay/2) {
			t.Error("a few bytes were flushed before the delay")
		}
		if !flushedAfter(0, soonFlushDelay) {
			t.Error("a few bytes were not flushed after the delay")
		}
		if !flushedAfter(soonFlushBytes, 0) {
			t.Error("many bytes waited for the delay")
		}
	})
}

func TestSoonPolicyTakesTurnsAtTheDiskOnlyForLargeFlushes(t *testing.T) {
	for name, c := range map[string]struct {
		policy FlushPolicy
		bytes  int
		waits  bool
	}{
		"large":                   {FlushSoon, soonFlushBytes, true},
		"small":                   {FlushSoon, soonFlushBytes / 2, false},
		"awaited by the producer": {FlushGroup, soonFlushBytes, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, l := newDisk().open(t, Config{})
				l.SetPolicy(c.policy)
				for range c.bytes / (512 << 10) {
					appendBatch(t, l, batchOfBytes(600<<10), 0, 1)
				}
				steps := l.dir().committer.steps
				for range writeBackSteps { // other logs occupy the disk
					steps <- struct{}{}
				}
				defer runManager(t, m)()
				time.Sleep(2 * soonFlushDelay)
				if waits := l.FlushedOffset() < l.EndOffset(); waits != c.waits {
					t.Errorf("the flush waits: %t, want %t", waits, c.waits)
				}
				<-steps
				synctest.Wait()
				if l.FlushedOffset() != l.EndOffset() {
					t.Error("the log is not flushed although a step is free")
				}
			})
		})
	}
}

// appendAtLeast appends batches of at least the given total size.
func appendAtLeast(t *testing.T, l *Log, bytes int64) {
	for want := l.Size() + bytes; l.Size() < want; {
		appendBatch(t, l, batchOfBytes(600<<10), 0, 1)
	}
}

func TestSoonPolicyDelaysAwaitedFlushesOnlyBrieflyIfTurnsAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, awaited := newDisk().open(t, Config{})
		awaited.SetPolicy(FlushGroup)
		steps := awaited.dir().committer.steps
		for range writeBackSteps {
			steps <- struct{}{}
		}
		logs := []*Log{awaited}
		for i := range flushWorkers {
			l, err := m.Create(kafka.TopicPartition{Topic: "busy", Partition: int32(i)}, kafka.TopicID{9}, Config{},
				kafka.UUID{})
			if err != nil {
				t.Fatal(err)
			}
			l.SetPolicy(FlushSoon)
			appendAtLeast(t, l, soonFlushBytes)
			logs = append(logs, l)
		}
		defer runManager(t, m)()
		synctest.Wait()
		appendAtLeast(t, awaited, 1)
		awaited.RequestFlush()
		time.Sleep(maxPacedAge)
		synctest.Wait()
		for _, l := range logs {
			if l.FlushedOffset() < l.EndOffset() {
				t.Errorf("%s is not flushed", l.topicPartition)
			}
		}
		for range writeBackSteps {
			<-steps
		}
	})
}

func TestSoonPolicyWritesBackExactlyTheUnflushedBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l := newDisk().open(t, Config{})
		l.SetPolicy(FlushSoon)
		var written [][2]int64
		l.dir().committer.writeStep = func(_ vfs.File, position, length int64) error {
			written = append(written, [2]int64{position, position + length})
			time.Sleep(maxPacedAge) // a flush that need not wait for its turns continues in steps
			return nil
		}
		flush := func(bytes int64) int64 {
			appendAtLeast(t, l, bytes)
			if err := l.Flush(); err != nil {
				t.Fatal(err)
			}
			return l.Size()
		}
		const step = soonFlushBytes
		from := flush(1)
		to := flush(2*step + 1)
		want := [][2]int64{{from, from + step}, {from + step, from + 2*step}, {from + 2*step, to}}
		if !slices.Equal(written, want) {
			t.Errorf("wrote back %v, want %v", written, want)
		}
	})
}

func TestSoonPolicyTreatsAFailedWriteBackAsAFailedSync(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		_, l := newDisk().open(t, Config{})
		l.SetPolicy(FlushSoon)
		c, calls := l.dir().committer, 0
		c.writeStep = func(vfs.File, int64, int64) error {
			calls++
			if calls > 1 {
				return nil // Linux reports an error only once
			}
			return &fs.PathError{Op: string(vfs.OpSyncData), Err: errno}
		}
		appendAtLeast(t, l, 2*soonFlushBytes)
		if err := l.Flush(); !errors.Is(err, errno) {
			t.Errorf("the flush returned %v, want %v", err, errno)
		}
		if err := l.Flush(); err == nil || l.FlushedOffset() > 0 {
			t.Errorf("after %v, a second flush returned %v, and the flushed offset is %d", errno, err, l.FlushedOffset())
		}
		if len(c.steps) > 0 {
			t.Errorf("after %v, the flush has kept its turn", errno)
		}
	}
}
