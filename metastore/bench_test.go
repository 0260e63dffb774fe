package metastore

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// BenchmarkCreateTopics applies one topic a command, beside as many as there are already: the cost must not grow with
// them.
func BenchmarkCreateTopics(b *testing.B) {
	db := openState(b, vfs.NewMem())
	defer closeState(b, db)
	m := newMachine(b, db)
	mustApply(b, m, registration(1))
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		mustApply(b, m, command.CreateTopics{Topics: []command.NewTopic{newTopic(fmt.Sprint("topic-", i), 1)}})
	}
}

// BenchmarkStart measures from opening the databases of a sole voter on a real disk until it is ready.
func BenchmarkStart(b *testing.B) {
	dir := b.TempDir()
	for b.Loop() {
		start := time.Now()
		_, _, stop := onRealDisk(b, dir)
		b.ReportMetric(float64(time.Since(start).Milliseconds()), "ms/ready")
		stop()
	}
}

// onRealDisk has a node alone lead its quorum until it is stopped.
func onRealDisk(b *testing.B, dir string) (s *Store, db *state.DB, stop func()) {
	b.Helper()
	db, err := state.Open(state.Options{FS: vfs.Default, Dir: dir + "/state", Logger: quiet()})
	if err != nil {
		b.Fatal(err)
	}
	s, err = Open(Options{FS: vfs.Default, Dir: dir + "/raft", NodeID: 1, State: db, Logger: quiet()})
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	if err := s.WaitReady(ctx); err != nil {
		b.Fatal(err)
	}
	return s, db, func() {
		cancel()
		if err := <-done; err != nil {
			b.Error(err)
		}
		if err := s.Close(); err != nil {
			b.Error(err)
		}
		closeState(b, db)
	}
}

// BenchmarkPropose measures proposals of many callers at once on a real disk, which share its syncs.
func BenchmarkPropose(b *testing.B) {
	s, _, stop := onRealDisk(b, b.TempDir())
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := s.Propose(b.Context(), command.AllocateProducerIDs{Broker: 1, Count: 1}); err != nil {
				b.Error(err)
			}
		}
	})
	b.StopTimer()
	stop()
}

// BenchmarkSnapshot measures how long commits take, on a real disk, while a snapshot of 100 MB is written.
func BenchmarkSnapshot(b *testing.B) {
	s, db, stop := onRealDisk(b, b.TempDir())
	defer stop()
	entries := db.Space(state.SpaceTier)
	for i := range uint64(500_000) { // of manifests
		if err := entries.Set(binary.BigEndian.AppendUint64([]byte{keyHead}, i), make([]byte, 200)); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		began := time.Now()
		written := make(chan error, 1)
		go func() { written <- s.raft.Load().Snapshot().Error() }()
		beside := commitTimes(b, s, written)
		took := time.Since(began)
		alone := commitTimes(b, s, time.After(took))
		b.ReportMetric(took.Seconds(), "s/snapshot")
		b.ReportMetric(percentile(beside, 99), "ms-p99")
		b.ReportMetric(percentile(beside, 50), "ms-p50")
		b.ReportMetric(percentile(alone, 99), "ms-p99-alone")
		b.ReportMetric(percentile(alone, 50), "ms-p50-alone")
	}
}

// commitTimes proposes one command after the other until something happens.
func commitTimes[T any](b *testing.B, s *Store, until <-chan T) (times []time.Duration) {
	for {
		select {
		case <-until:
			return times
		default:
		}
		began := time.Now()
		if _, err := s.Propose(b.Context(), command.AllocateProducerIDs{Broker: 1, Count: 1}); err != nil {
			b.Fatal(err)
		}
		times = append(times, time.Since(began))
	}
}

func percentile(times []time.Duration, percent int) float64 {
	slices.Sort(times)
	return times[len(times)*percent/100].Seconds() * 1e3
}
