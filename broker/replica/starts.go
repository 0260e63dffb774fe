package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// noteStart keeps where the log of a follower begins, and tells whether that is new. It needs mu.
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

// AwaitDeletion waits until no in-sync or eligible replica has records below an offset: the next leader would bring
// them back. As in Kafka, it does not wait for an eligible replica whose broker is fenced. The start of a tiered log
// needs no wait, as it stands in the metadata.
func (p *Partition) AwaitDeletion(ctx context.Context, offset int64, timeout time.Duration) error {
	if state := p.state.Load(); state.replicas == 1 || state.tier != nil {
		return nil
	}
	wait := &deletion{partition: p, offset: offset, done: make(chan error, 1)}
	p.manager.waiters.Watch(wait, timeout, p)
	select {
	case err := <-wait.done:
		return err
	case <-ctx.Done():
		return wait.late()
	}
}

// deletion is the wait of AwaitDeletion.
type deletion struct {
	partition *Partition
	offset    int64
	done      chan error // has room for the outcome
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

// followTierStart takes the log start offset of a tiered log from the metadata, which owns it. Local files below it are
// deleted by the next retention run. That run also moves the start of a follower that has not replicated so far yet.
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
