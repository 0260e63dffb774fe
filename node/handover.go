package node

import (
	"context"
	"errors"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/node/base"
)

// handOverTimeout limits how long a partition's leader waits for the controller to commit a leadership transfer.
const handOverTimeout = 30 * time.Second

// handOver returns a function that moves a partition's leadership to one of the given replicas, for
// replica.Options.HandOver.
func handOver(b *base.Base) func(context.Context, kafka.TopicIDPartition, kafka.LeaderEpoch, []kafka.BrokerID) error {
	return func(ctx context.Context, tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch, to []kafka.BrokerID) error {
		change, possible := controller.HandOver(b.Meta.Image(), tp, epoch, to)
		if !possible {
			return errors.New("none of those replicas is healthy and in sync")
		}
		b.Logger.Info("passing the leadership to a replica whose log may have records that this one lacks",
			"partition", tp.String(), "to", change.Leader)
		ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
		defer cancel()
		_, err := b.Meta.Propose(ctx, command.ChangePartitions{Changes: []command.PartitionChange{change}})
		return err
	}
}
