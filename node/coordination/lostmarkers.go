package coordination

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// lostMarkersAtOnce limits how many lost transaction markers are replaced concurrently. Each may need a lookup in the
	// bucket, which can use 8 MiB of memory for a compacted partition.
	lostMarkersAtOnce = 16
	// onlyIfNotOpen is the transaction version with which a follower sends a replacement for a lost marker. At this
	// version, the leader rejects a marker that has the producer epoch of an open transaction, so the marker cannot end a
	// transaction that the producer has begun meanwhile.
	onlyIfNotOpen = 2
)

// WasCommitted reads the outcome of a transaction from the remote segments.
type WasCommitted func(context.Context, kafka.TopicIDPartition, replica.Unmarked) (bool, error)

// ReplaceLostMarkers periodically writes new markers for the transactions whose commit or abort markers this broker has
// lost, until ctx ends. It gets the outcomes from the bucket through read, not from the transaction coordinators.
func (c *Coordinators) ReplaceLostMarkers(ctx context.Context, read WasCommitted) error {
	warnings := limit.Log{Lines: 1, Interval: time.Minute}
	for retry.Sleep(ctx, orphanScanInterval) == nil {
		var group errgroup.Group
		group.SetLimit(lostMarkersAtOnce)
		for _, lost := range c.options.Replicas.LostMarkers() {
			group.Go(func() error {
				if err := c.replaceMarker(ctx, lost, read); err != nil {
					return fmt.Errorf("%s, from offset %d: %w", lost.Partition.TopicPartition(), lost.FirstOffset, err)
				}
				return nil
			})
		}
		if err := group.Wait(); err != nil && ctx.Err() == nil {
			if allowed, _ := warnings.Allow(); allowed {
				c.options.Logger.Warn("failed to replace a lost transaction marker, retrying; read_committed "+
					"consumers wait until then", "err", err)
			}
		}
	}
	return nil
}

// replaceMarker writes a new marker for a transaction whose marker was lost. If the transaction's records were
// uploaded, the outcome is read from the bucket. Otherwise the transaction is aborted, because the leader has none of
// its records.
func (c *Coordinators) replaceMarker(ctx context.Context, lost replica.LostMarker, read WasCommitted) (err error) {
	tp, committed, end := lost.Partition.TopicPartition(), false, record.Abort
	if lost.Uploaded {
		if committed, err = read(ctx, lost.Partition.ID(), lost.Unmarked); err != nil {
			return fmt.Errorf("read the outcome from the object store: %w", err)
		}
	}
	if committed {
		end = record.Commit
	}
	if lost.Leads {
		err = lost.Append(end)
	} else {
		err = c.markers.Write(ctx, []txn.Marker{{
			Partition: tp, Producer: txn.Producer{ID: lost.ProducerID, Epoch: lost.ProducerEpoch}, Type: end,
			CoordinatorEpoch: kafka.LeaderEpoch(max(lost.CoordinatorEpoch, 0)), Version: onlyIfNotOpen,
		}})[0]
	}
	if err == nil {
		c.options.Logger.Info("replaced a lost transaction marker", "partition", tp.String(),
			"producer", lost.ProducerID, "from", lost.FirstOffset, "committed", committed)
	}
	return err
}
