package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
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

// noteHandOvers makes a broker record the successors to which it offers its leadership.
func noteHandOvers(m *Manager) *[]kafka.BrokerID {
	offered := new([]kafka.BrokerID)
	m.options.HandOver = func(_ context.Context, _ kafka.TopicIDPartition, _ kafka.LeaderEpoch, to []kafka.BrokerID) error {
		*offered = append(*offered, to...)
		return nil
	}
	return offered
}

// fetchAtTheEnd has broker 2 report a local log start offset, with all records of the leader.
func fetchAtTheEnd(t *testing.T, p *Partition, start LocalStart) {
	t.Helper()
	wanted := &FetchPartition{
		Offset: p.log.EndOffset(), CurrentLeaderEpoch: 2, LastFetchedEpoch: kafka.NoLeaderEpoch, LocalStart: start,
	}
	if err := p.noteFetch(&Follower{ID: 2, Epoch: -1}, wanted); err != nil {
		t.Fatal(err)
	}
}

func TestALeaderThatLacksRecordsHandsOverInsteadOfMovingTheLogStart(t *testing.T) {
	m := withGap(t)
	p, offered := m.follow(t, emptied(2, 1, 2)), noteHandOvers(m)
	for _, fetched := range []bool{false, true} {
		if fetched {
			fetchAtTheEnd(t, p, LocalStart{})
		}
		_, ready, err := m.PrepareEmptyTier(t.Context(), p.id)
		if ready || err != nil || (len(*offered) > 0) != fetched || p.log.LogStartOffset() != 0 {
			t.Errorf("the follower has fetched: %v. Ready: %v, %v; the successors: %v", fetched, ready, err, *offered)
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

// uploading is a tiered partition that broker 1 leads, with the remote end at offset 5.
func uploading(minimum int32) *image.Image {
	img := emptied(2, 1, 2).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}}, &image.TierState{End: 5, Segments: 1})
	topic, _ := img.Topic("t")
	tiered := *topic
	tiered.Configs = map[string]string{"remote.storage.enable": "true"}
	tiered.Partitions[0].MinISR = minimum
	return img.WithTopic(&tiered)
}

// A replica that starts again at the remote end reads its producer state from the bucket before it fetches.
func TestAReplicaIsNotRepairedDuringABucketOutage(t *testing.T) {
	remote := &checkedRemote{}
	m := onDisk(t, Options{BrokerID: 1, Remote: remote})
	p := m.follow(t, uploading(1))
	fetchAtTheEnd(t, p, LocalStart{Offset: 10, Reported: true})
	for _, remote.err = range []error{errors.New("unreachable"), nil} {
		m.RepairLocalStarts(t.Context(), p.id)
		err := p.checkLocalStart(2, &FetchPartition{CurrentLeaderEpoch: 2, LocalStart: LocalStart{Offset: 10, Reported: true}})
		if errors.Is(err, kafka.ReplicaNotAvailable) != (remote.err == nil) {
			t.Errorf("the bucket returns %v, and the follower gets %v", remote.err, err)
		}
	}
}

func TestAGapBeforeTheUploadsIsClosedWithoutASpareReplica(t *testing.T) {
	t.Run("on the leader", func(t *testing.T) {
		m := withGap(t)
		p, offered := m.follow(t, uploading(2)), noteHandOvers(m)
		fetchAtTheEnd(t, p, LocalStart{})
		m.RepairLocalStarts(t.Context(), p.id)
		if !slices.Equal(*offered, []kafka.BrokerID{2}) || p.resigns() {
			t.Errorf("the successors are %v, and the leader resigns: %v", *offered, p.resigns())
		}
	})
	t.Run("on a follower", func(t *testing.T) {
		m := onDisk(t, Options{BrokerID: 1})
		p := m.follow(t, uploading(1))
		end := appendTo(t, p)
		m.follow(t, uploading(2))
		fetchAtTheEnd(t, p, LocalStart{Offset: end, Reported: true})
		m.RepairLocalStarts(t.Context(), p.id)
		if segments := p.log.Segments(); segments[len(segments)-1].BaseOffset != end {
			t.Errorf("the records below %d are not sealed for upload: %+v", end, segments)
		}
	})
}

// Both local logs start at the remote end, 10.
func TestOnlyLocalRetentionLetsRemoteRecordsGoWhenTieredStorageIsDisabled(t *testing.T) {
	for _, test := range []struct {
		allowed int64
		err     error
		ready   bool
	}{{allowed: 0}, {allowed: 10, err: errors.New("unreachable")}, {allowed: 10, ready: true}} {
		m := withGap(t)
		m.options.BeyondLocalRetention = func(context.Context, kafka.TopicPartition, *settings.TopicConfig) (int64, error) {
			return test.allowed, test.err
		}
		m.options.Download = func(context.Context, kafka.TopicIDPartition, *storage.Log, func() bool) error {
			return storage.ErrNoSpace
		}
		p := m.follow(t, emptied(2, 1, 2).WithTier(kafka.TopicIDPartition{ID: kafka.TopicID{1}},
			&image.TierState{End: 10, Segments: 1}))
		fetchAtTheEnd(t, p, LocalStart{Offset: 10, Reported: true})
		start, ready, err := m.PrepareEmptyTier(t.Context(), p.id)
		if ready != test.ready || ready && start != 10 || err != nil || p.log.LogStartOffset() != 0 || p.resigns() {
			t.Errorf("%+v: start %d, ready %v, %v. The log starts at %d", test, start, ready, err, p.log.LogStartOffset())
		}
	}
}
