package source

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

// windowLookups is the number of partitions in which the offsets of a time window are looked up concurrently. Each
// lookup may buffer one response.
const windowLookups = 16

// Narrow advances the start of each wanted range to the first offset that may be in t.Window, discarding any cached
// lookups first. It may call warn concurrently.
func (t *Topic) Narrow(ctx context.Context, wanted []Wanted, warn func(partition int32, note string)) error {
	t.skips.Clear()
	t.found = nil
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(windowLookups)
	for i, w := range wanted {
		group.Go(func() error {
			skips, err := t.skipsOf(ctx, w.Partition)
			wanted[i].From, _ = skips.Trim(w.From, w.To)
			if skips.Note != "" {
				warn(w.Partition, skips.Note)
			}
			return err
		})
	}
	return group.Wait()
}

// skipsOf returns the offset ranges of a partition that have no records in t.Window. The result is cached, and
// concurrent callers share one lookup.
func (t *Topic) skipsOf(ctx context.Context, partition int32) (records.Skips, error) {
	if skips, narrowed := t.found[partition]; narrowed {
		return skips, nil
	}
	if t.Window.IsZero() {
		return records.Skips{}, nil
	}
	key := struct {
		records.Window
		partition int32
	}{t.Window, partition}
	lookUp, _ := t.skips.LoadOrStore(key, sync.OnceValues(func() (skips records.Skips, err error) {
		err = t.withIndex(ctx, partition, func(index records.Index) (err error) {
			skips, err = t.Window.Skips(ctx, index)
			return err
		})
		return skips, err
	}))
	skips, err := lookUp.(func() (records.Skips, error))()
	if err != nil {
		t.skips.Delete(key)
		return records.Skips{}, fmt.Errorf("look up the time window in partition %d: %w", partition, err)
	}
	return skips, nil
}

// withIndex calls use with a partition's index: that of its leader, again after an election, or else the snapshot's.
func (t *Topic) withIndex(ctx context.Context, partition int32, use func(records.Index) error) error {
	b, age := t.Brokers, leaderAge
	if b == nil {
		return use(t.history.Load().glances.TimeIndex(partition))
	}
	return retry.Do(ctx, b.acrossElection(), func() error {
		leader, err := b.leader(ctx, partition, age)
		age = fetchPause
		if err != nil {
			return err
		}
		topic := kadm.TopicDetail{Topic: b.Topic, ID: kadm.TopicID(b.TopicID), Partitions: kadm.PartitionDetails{
			partition: {Partition: partition, Leader: leader.Leader, LeaderEpoch: leader.LeaderEpoch},
		}}
		return use(records.LeaderIndex{Client: b.Client, Topic: topic, Partition: partition})
	})
}
