package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// noteStart records a follower's log start offset, and reports whether it has changed. f.mu must be held.
func (f *followers) noteStart(follower kafka.BrokerID, start int64) bool {
	if start == f.starts[follower] {
		return false
	}
	if f.starts == nil {
		f.starts = map[kafka.BrokerID]int64{}
	}
	f.starts[follower] = start
	return true
}

// AwaitDeletion makes a DeleteRecords up to offset survive a change of leader. It waits for the in-sync replicas, and
// the eligible ones on unfenced brokers, to delete the records. If another replica still has them, it commits the
// offset to the metadata, unless the partition is linked. It returns at once for a single replica, and for a
// tiered log, whose start offset is already in the metadata.
func (p *Partition) AwaitDeletion(ctx context.Context, offset int64, timeout time.Duration) error {
	if state := p.state.Load(); state.replicas == 1 || state.tier != nil {
		return nil
	}
	wait := &deletion{partition: p, offset: offset, done: make(chan error, 1)}
	p.manager.waiters.Watch(wait, timeout, p)
	select {
	case err := <-wait.done:
		if err != nil {
			return err
		}
		return p.recordDeletion(ctx, offset)
	case <-ctx.Done():
		return wait.late()
	}
}

// recordDeletion commits a DeleteRecords offset to the metadata if some replica has not applied it. It commits nothing
// otherwise, because Kafka Streams deletes records all the time. Linked partitions are skipped: their batches have the
// source's leader epochs, to which image.Deletion does not apply.
func (p *Partition) recordDeletion(ctx context.Context, offset int64) error {
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	img := p.manager.newest()
	spec, found := img.PartitionByID(p.id)
	if err != nil || !found || state.followers == nil || state.linked() {
		return err
	}
	offset = min(offset, log.LogStartOffset())
	if offset <= p.repeated.Load() {
		return nil // already recorded; after an unclean election, the existing entry may cover more on another replica
	}
	state.followers.mu.Lock()
	missed := slices.ContainsFunc(spec.Replicas, func(id kafka.BrokerID) bool {
		return id != state.leader && state.followers.starts[id] < offset
	})
	state.followers.mu.Unlock()
	if !missed {
		return nil
	}
	cmd := command.RecordLogStart{Partition: p.id, LeaderEpoch: state.epoch, Start: offset}
	if _, err := p.manager.options.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("record the log start offset of %s: %w", p.topicPartition, err)
	}
	return nil
}

// repeatDeletion applies a DeleteRecords that this replica has missed, before it serves as the leader.
func (p *Partition) repeatDeletion(deleted image.Deletion) error {
	start := min(deleted.Offset, p.log.EndOffset())
	start = p.log.Epochs().Clamp(deleted.Epoch, start)
	p.repeated.Store(start)
	if start <= p.log.LogStartOffset() {
		return nil
	}
	// The deleted records were committed, but under group commit the high watermark cannot advance without a flush.
	if p.log.SetHighWatermark(start) < start {
		if err := p.log.Flush(); err != nil {
			return err
		}
		p.log.SetHighWatermark(start)
	}
	return p.log.MoveLogStart(start)
}

// deletion is the delayed operation of AwaitDeletion.
type deletion struct {
	partition *Partition
	offset    int64
	done      chan error // buffered, so completion never blocks
}

// TryComplete implements purgatory.Operation.
func (d *deletion) TryComplete() bool {
	_, state, err := d.partition.leading(kafka.NoLeaderEpoch)
	if err == nil && d.pending(state) {
		return false
	}
	d.done <- err
	return true
}

func (d *deletion) pending(state *leadership) bool {
	img := d.partition.manager.newest()
	spec, found := img.PartitionByID(d.partition.id)
	if !found || state.followers == nil {
		return false
	}
	state.followers.mu.Lock()
	defer state.followers.mu.Unlock()
	behind := func(id kafka.BrokerID) bool { return id != state.leader && state.followers.starts[id] < d.offset }
	return slices.ContainsFunc(spec.ISR, behind) || slices.ContainsFunc(spec.Eligible, func(id kafka.BrokerID) bool {
		_, alive := img.Alive(id)
		return alive && behind(id)
	})
}

// Expire implements purgatory.Operation.
func (d *deletion) Expire() { d.done <- d.late() }

func (d *deletion) late() error {
	return fmt.Errorf("a follower of %s still has records below %d: %w", d.partition.topicPartition, d.offset,
		kafka.RequestTimedOut)
}

// followTierStart sets the log start offset of a tiered log from the metadata, which is authoritative. The next
// retention run deletes the local files below it. A follower whose high watermark is still below that offset is also
// left to retention.
func (p *Partition) followTierStart(state *leadership) {
	var err error
	switch tier := state.tier; {
	case tier == nil:
	case tier.Start < p.log.LogStartOffset():
		err = p.log.RestoreLogStart()
	case tier.Start == p.log.LogStartOffset():
	case state.leader == p.manager.options.BrokerID || tier.Start <= p.log.HighWatermark():
		err = p.log.MoveLogStart(tier.Start)
	}
	if err != nil {
		p.manager.options.Logger.Error("failed to take the log start offset from the metadata",
			"partition", p.topicPartition.String(), "start", state.tier.Start, "err", err)
	}
}
