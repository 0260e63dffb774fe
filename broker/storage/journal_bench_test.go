package storage

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// onDisk puts the log directory into a temporary directory of the real file system.
func onDisk(b *testing.B) (*disk, func(*ManagerOptions)) {
	b.Helper()
	return &disk{fs: vfs.OS(), store: newMemoryStore()}, withDirs(b.TempDir())
}

// BenchmarkSmallBatches appends a batch of ten records to each of 500 logs, and waits until all are durable. It takes
// turns between the ways to flush, and reports the speed of each as a share of that without flushes.
func BenchmarkSmallBatches(b *testing.B) {
	batch, summary, err := record.NewValidator().Validate(batchOf(10, 1), record.AnyOptions())
	if err != nil {
		b.Fatal(err)
	}
	type way struct {
		option  func(*ManagerOptions)
		logs    []*Log
		flushed sync.WaitGroup
		took    time.Duration
	}
	plain := func(*ManagerOptions) {}
	unflushed, segments, journal := &way{option: plain}, &way{option: plain}, &way{option: withJournal}
	ways := []*way{unflushed, segments, journal}
	for _, w := range ways {
		d, dirs := onDisk(b)
		w.logs = runLogs(b, d, 500, dirs, w.option, func(o *ManagerOptions) { o.Policy = FlushOS })
		for _, l := range w.logs {
			l.OnFlush(func(int64) { w.flushed.Done() })
		}
	}
	for b.Loop() {
		for _, w := range ways {
			begun := time.Now()
			for _, l := range w.logs {
				if _, err := l.Append(batch, summary, AppendOptions{LeaderEpoch: 1, AppendedAt: 1}); err != nil {
					b.Fatal(err)
				}
				if w != unflushed {
					w.flushed.Add(1)
					l.RequestFlush()
				}
			}
			w.flushed.Wait()
			w.took += time.Since(begun)
		}
	}
	for _, w := range ways {
		for _, l := range w.logs {
			l.OnFlush(func(int64) {}) // nobody waits for the flushes of the clean stop
		}
	}
	b.ReportMetric(float64(unflushed.took.Microseconds())/float64(b.N), "os-µs/op")
	b.ReportMetric(float64(unflushed.took)/float64(segments.took), "segments/os")
	b.ReportMetric(float64(unflushed.took)/float64(journal.took), "journal/os")
}

// BenchmarkJournalReplay replays both files of a full journal into 500 logs, as a start after kill -9 does.
func BenchmarkJournalReplay(b *testing.B) {
	batch, summary, err := record.NewValidator().Validate(batchOf(40, 1), record.AnyOptions())
	if err != nil {
		b.Fatal(err)
	}
	for range b.N {
		b.StopTimer()
		d, dirs := onDisk(b)
		m, _ := d.start(b, Config{}, dirs, withJournal)
		startJournals(b, m)
		var logs []*Log
		for i := range int32(500) {
			l, err := m.Create(kafka.TopicPartition{Topic: "many", Partition: i}, testID, Config{}, kafka.UUID{})
			if err != nil {
				b.Fatal(err)
			}
			l.Lead(1)
			logs = append(logs, l)
		}
		j := m.dirs[0].journal
		for range 2 {
			for j.active.end < maxJournalFile && err == nil {
				for _, l := range logs {
					_, _ = l.Append(batch, summary, AppendOptions{LeaderEpoch: 1, AppendedAt: 1}) // the flush fails too
				}
				err = flushByRound(logs...)
			}
			j.active, j.spare = j.spare, j.active
		}
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		b.StartTimer()
		if err == nil {
			err = m.replayJournals()
		}
		b.StopTimer()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapSys-before.HeapSys)/(1<<20), "heap-MiB")
		if err != nil || m.dirs[0].err() != nil || m.Close() != nil {
			b.Fatal(err, m.dirs[0].err())
		}
	}
}
