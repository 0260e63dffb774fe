package coordination

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
)

// Decided reports, by producer id, whether the open transactions of a partition that has lost its log were committed.
// The result omits a transaction whose outcome is unknown. Decided fails while a transaction is ongoing, because that
// may still commit.
func (c *Coordinators) Decided(ctx context.Context, open backup.OpenTransactions) (map[int64]bool, error) {
	asked := inquiry{producers: slices.Sorted(maps.Keys(open.Epochs))}
	if open.Hurry {
		asked.deleted = open.Partition
	}
	latest, err := c.inquireExcept(ctx, asked, isLost)
	if err != nil {
		return nil, err
	}
	ends, err := c.endsAfter(ctx, open.Point, open.InPoint) // second, so that it has every outcome that latest has
	if err != nil {
		return nil, err
	}
	tp, outcomes := open.Partition, map[int64]bool{}
	for _, producerID := range asked.producers {
		producer := txn.Producer{ID: producerID, Epoch: open.Epochs[producerID]}
		committed, ended := ends.Ended(producer, tp)
		switch _, orphan := latest.Orphan(producer, tp); {
		case ended:
			outcomes[producerID] = committed
		case !orphan && latest[producerID].State == txn.Ongoing:
			return nil, fmt.Errorf("the transaction of producer %d has not ended or timed out yet", producerID)
		case latest.Committed(producer, tp, false):
			outcomes[producerID] = true
		case latest.Aborted(producer):
			outcomes[producerID] = false
		}
	}
	return outcomes, nil
}

// isLost reports whether the brokers of all replicas run without the partition's log directory.
func isLost(img *image.Image, p *image.Partition) bool {
	return p.Leader == kafka.NoBroker && !slices.ContainsFunc(p.Replicas, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return !alive || broker.Serves(p.Directory(id))
	})
}
