package replica

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// emptied is a partition whose remote segments an earlier release has deleted. Its log starts at offset 0.
func emptied(epoch kafka.LeaderEpoch, isr ...kafka.BrokerID) *image.Image {
	img := replicated(epoch, isr[0], 3-isr[0])
	id := kafka.TopicIDPartition{ID: kafka.TopicID{1}}
	spec, _ := img.PartitionByID(id)
	spec.ISR = isr
	return img.WithTier(id, &image.TierState{})
}

// withGap returns broker 1 with a local log that starts at offset 10, where the remote segments used to end.
func withGap(t *testing.T) *Manager {
	t.Helper()
	m := onDisk(t, Options{BrokerID: 1})
	m.follow(t, replicated(1, 2, 1).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
		&image.TierState{End: 10, Segments: 1}))
	return m
}

func TestAReplicaDiscardsItsLogOnlyWhenNobodyReliesOnIt(t *testing.T) {
	m := withGap(t)
	p := m.follow(t, emptied(1, 2, 1))
	if next, err := p.NextFetch(); err != nil || next.LocalStart != (LocalStart{Offset: 10, Reported: true}) {
		t.Fatalf("the follower sends %+v, %v", next, err)
	}
	if err := p.TakeFetched(1, Fetched{Err: kafka.ReplicaNotAvailable}); err != nil || !p.resigns() {
		t.Fatalf("the follower does not resign: %v", err)
	}
	if next, err := p.NextFetch(); err != nil || next.Offset != 10 || next.LocalStart.Reported {
		t.Errorf("in the ISR it sends %+v, %v", next, err)
	}
	m.follow(t, emptied(1, 2))
	if _, err := p.NextFetch(); err == nil || p.log.EndOffset() != 10 || !p.resigns() {
		t.Errorf("while the leader remembers its fetches, its log ends at %d: %v", p.log.EndOffset(), err)
	}
	m.follow(t, emptied(2, 2))
	if next, err := p.NextFetch(); err != nil || next.Offset != 0 || p.resigns() {
		t.Errorf("in the next leader epoch it sends %+v, %v", next, err)
	}
}

// pausingStore calls a function before it writes.
type pausingStore struct {
	*mapStore
	before func()
}

func (s *pausingStore) Set(key, value []byte) error {
	s.before()
	return s.mapStore.Set(key, value)
}

// The leader would add the replica to the ISR, although its log is empty a moment later.
func TestAReplicaDoesNotReportTheEndOfALogThatItIsDiscarding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &pausingStore{mapStore: &mapStore{keys: map[string][]byte{}}, before: func() {}}
		m := onDiskWith(t, Options{BrokerID: 1}, store)
		m.follow(t, replicated(1, 2, 1).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
			&image.TierState{End: 10, Segments: 1}))
		p := m.follow(t, emptied(1, 2, 1))
		if err := p.TakeFetched(1, Fetched{Err: kafka.ReplicaNotAvailable}); err != nil {
			t.Fatal(err)
		}
		m.follow(t, emptied(2, 2))
		resume := make(chan struct{})
		store.before = func() { <-resume }
		var callers sync.WaitGroup
		for caller := range 2 {
			callers.Go(func() {
				if next, err := p.NextFetch(); err != nil || next.Offset != 0 {
					t.Errorf("caller %d sends %+v, %v", caller, next, err)
				}
			})
			synctest.Wait()
		}
		close(resume)
		callers.Wait()
	})
}

func TestAFollowerThatLacksCommittedRecordsDoesNotJoinTheISR(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	p := m.follow(t, emptied(1, 1))
	for start, want := range map[int64]error{0: nil, 10: kafka.ReplicaNotAvailable} {
		wanted := &FetchPartition{CurrentLeaderEpoch: 1, LocalStart: LocalStart{Offset: start, Reported: true}}
		if err := p.checkLocalStart(2, wanted); !errors.Is(err, want) {
			t.Errorf("a follower whose local log starts at %d gets %v", start, err)
		}
	}
}

func TestALeaderThatLacksRecordsResignsInsteadOfMovingTheLogStart(t *testing.T) {
	m := withGap(t)
	p := m.follow(t, emptied(2, 1, 2))
	for _, fetched := range []bool{false, true} {
		if fetched {
			wanted := &FetchPartition{Offset: 10, CurrentLeaderEpoch: 2, LastFetchedEpoch: kafka.NoLeaderEpoch}
			if err := p.noteFetch(&Follower{ID: 2, Epoch: -1}, wanted); err != nil {
				t.Fatal(err)
			}
		}
		if _, ready, err := m.PrepareEmptyTier(t.Context(), p.id); ready || err != nil || p.resigns() != fetched {
			t.Errorf("the follower has fetched: %v. Ready: %v, %v; the leader resigns: %v", fetched, ready, err, p.resigns())
		}
	}
}

// checkedRemote is a RemoteLog whose CheckReadable returns err.
type checkedRemote struct {
	RemoteLog
	err error
}

func (r *checkedRemote) CheckReadable(context.Context, kafka.TopicIDPartition, int64) error {
	return r.err
}

// A replica that starts again at the remote end reads its producer state from the bucket before it fetches.
func TestAReplicaIsNotRepairedDuringABucketOutage(t *testing.T) {
	m, remote := withGap(t), &checkedRemote{}
	m.options.Remote = remote
	img := emptied(2, 1, 2).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}}, &image.TierState{End: 5, Segments: 1})
	topic, _ := img.Topic("t")
	tiered := *topic
	tiered.Configs = map[string]string{"remote.storage.enable": "true"}
	p := m.follow(t, img.WithTopic(&tiered))
	wanted := &FetchPartition{Offset: 10, CurrentLeaderEpoch: 2, LastFetchedEpoch: kafka.NoLeaderEpoch}
	if err := p.noteFetch(&Follower{ID: 2, Epoch: -1}, wanted); err != nil {
		t.Fatal(err)
	}
	for _, remote.err = range []error{errors.New("unreachable"), nil} {
		m.RepairLocalStarts(t.Context(), p.id)
		if p.resigns() != (remote.err == nil) {
			t.Errorf("the bucket returns %v, and the replica resigns: %v", remote.err, p.resigns())
		}
	}
}

// oldRemote is a RemoteLog that has only old records.
type oldRemote struct{ checkedRemote }

func (*oldRemote) OffsetForTimestamp(context.Context, kafka.TopicIDPartition, int64) (
	storage.TimestampOffset, bool, error,
) {
	return storage.TimestampOffset{}, false, nil
}

func (*oldRemote) FirstWithoutTimestamps(_ context.Context, _ kafka.TopicIDPartition, _, to, _ int64) (int64, error) {
	return to, nil
}

// The leader has an old record at offset 10. Only the follower has those from the remote end to there.
func TestALeaderDoesNotTreatRecordsThatItCannotReadAsOld(t *testing.T) {
	for remoteEnd, want := range map[int64]int64{5: 0, 10: 10} {
		m := withGap(t)
		m.options.Remote = &oldRemote{}
		p := m.follow(t, emptied(2, 1, 2).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
			&image.TierState{End: remoteEnd, Segments: 1}))
		wanted := &FetchPartition{
			Offset: appendTo(t, p), CurrentLeaderEpoch: 2, LastFetchedEpoch: 2, LocalStart: LocalStart{Reported: true},
		}
		if err := p.noteFetch(&Follower{ID: 2, Epoch: -1}, wanted); err != nil || p.log.HighWatermark() != 11 {
			t.Fatalf("the high watermark is %d: %v", p.log.HighWatermark(), err)
		}
		start, ready, err := m.PrepareEmptyTier(t.Context(), p.id)
		if start != want || ready != (want > 0) || err != nil || p.log.LogStartOffset() != 0 || p.resigns() == ready {
			t.Errorf("with the remote end at %d: start %d, ready %v, %v. The log starts at %d; the leader resigns: %v",
				remoteEnd, start, ready, err, p.log.LogStartOffset(), p.resigns())
		}
	}
}
