package convert

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// patience is how long a partition that prefers a leader waits for a backup that it cannot get. It is longer than the
// time in which the coordinators end the transactions that such a partition waits for.
const patience = 10 * time.Second

// attempt converts the backups of some partitions, and elects their leaders. It stores the outcome in each.
func (c *Cluster) attempt(ctx context.Context, partitions []*leaderless) {
	c.takeBackups(ctx, slices.DeleteFunc(slices.Clone(partitions), func(l *leaderless) bool { return !l.covered }))
	c.stopWaiting(ctx, slices.DeleteFunc(slices.Clone(partitions), func(l *leaderless) bool {
		return l.err == nil || !l.prefersLeader || time.Since(l.request.since) < patience
	}))
	c.elect(ctx, partitions)
}

// takeBackups converts the backups of some partitions, and raises their ceilings.
func (c *Cluster) takeBackups(ctx context.Context, partitions []*leaderless) {
	if len(partitions) == 0 {
		return
	}
	if slices.ContainsFunc(partitions, func(l *leaderless) bool { return l.prefersLeader }) {
		var cancel context.CancelFunc
		ctx, cancel = watchdog.WithTimeout(ctx, patience)
		defer cancel()
	}
	err := c.convert(ctx, partitions)
	for _, l := range partitions {
		if l.err == nil {
			l.err = err
		}
		if l.err == nil {
			l.err = c.raiseCeiling(ctx, l)
		}
	}
}

// stopWaiting lets partitions be elected although their conversion has failed. They get the records below the last
// stable offset, which need only the store. Without the store, they get only a ceiling.
func (c *Cluster) stopWaiting(ctx context.Context, overdue []*leaderless) {
	var partitions []*leaderless
	img, reasons := c.Metadata.Latest(), map[*leaderless]error{}
	for _, l := range overdue {
		if p, found := img.PartitionByID(l.id); found && p.Epoch == l.spec.Epoch {
			partitions, reasons[l] = append(partitions, l), l.err
			l.spec = p // the failed conversion may have moved the remote end
			l.stableOnly, l.guesses, l.err = true, nil, nil
		}
	}
	c.takeBackups(ctx, partitions)
	for _, l := range partitions {
		p, found := c.Metadata.Latest().PartitionByID(l.id)
		if l.err != nil || found && tierOf(p).End < l.backedUp {
			l.problem = "it did not wait for the rest of its backup, as unclean.leader.election.enable allows: " +
				reasons[l].Error()
		}
		if l.err != nil {
			l.err = c.raiseCeiling(ctx, l)
		}
	}
}

// readWatermarks stores in each partition how far its log may have reached.
func (c *Cluster) readWatermarks(ctx context.Context, cluster kafka.UUID, partitions []*leaderless) error {
	watermarkOf, err := checkpoint.Watermarks(ctx, c.Bucket, cluster)
	if err != nil {
		return fmt.Errorf("read the high watermarks in the newest checkpoint: %w", err)
	}
	for _, l := range partitions {
		l.watermark = watermarkOf(l.id)
	}
	return nil
}

// raiseCeiling keeps a partition from reusing the offsets of its last records, which neither a restore point nor the
// next leader has. Repeating it for the same request does not widen the gap.
func (c *Cluster) raiseCeiling(ctx context.Context, l *leaderless) error {
	if l.complete {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	_, err := c.Metadata.Propose(ctx, command.RaiseCeiling{
		Partition: l.id, LeaderEpoch: l.spec.Epoch, Ceiling: l.watermark.Ceiling(max(l.request.reached, l.backedUp), 0),
	})
	if err == nil {
		watchdog.Progress(ctx)
	}
	return err
}

var errChanged = errors.New("the partition or its brokers have changed meanwhile")

// elect elects the leaders of the partitions that need not wait. It decides again, because a better candidate may have
// returned during the conversion. That one needs another attempt, since its log decides what is converted.
func (c *Cluster) elect(ctx context.Context, partitions []*leaderless) {
	img, ready := c.Metadata.Latest(), map[kafka.TopicIDPartition]*leaderless{}
	for _, l := range partitions {
		if l.err == nil {
			ready[l.id], l.err = l, errChanged
		}
	}
	if len(ready) == 0 {
		return
	}
	changes := c.Elect(img, slices.SortedFunc(maps.Keys(ready), comparePartitions))
	changes = slices.DeleteFunc(changes, func(change command.PartitionChange) bool {
		l := ready[change.Partition]
		return change.LeaderEpoch != l.spec.Epoch+1 || change.Leader != l.leader || change.Directories != nil && !l.empty
	})
	if len(changes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	result, err := c.Metadata.Propose(ctx, command.ChangePartitions{Changes: changes})
	changed, _ := result.(command.PartitionsChanged)
	for i := range changes {
		if !slices.Contains(changed.Outdated, i) {
			ready[changes[i].Partition].err = err
		}
	}
}
