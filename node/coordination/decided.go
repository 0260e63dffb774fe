package coordination

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Decided reports, by producer id, whether the open transactions of a partition that has lost its log were committed.
// open maps producer ids to epochs. The result omits a transaction whose outcome is unknown: a coordinator keeps only a
// producer's last transaction, and only the epoch shows that it is this one. Decided fails while a transaction is
// ongoing, because that may still commit.
func (c *Coordinators) Decided(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16) (
	map[int64]bool, error,
) {
	findings, err := c.inquireExcept(ctx, inquiry{producers: slices.Collect(maps.Keys(open))}, isLost)
	if err != nil {
		return nil, err
	}
	topic, _ := c.options.Metadata.Image().TopicInfoByID(id.ID)
	tp, committed := kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}, map[int64]bool{}
	for producerID, epoch := range open {
		producer := txn.Producer{ID: producerID, Epoch: epoch}
		switch _, orphan := findings.Orphan(producer, tp); {
		case !orphan && findings[producerID].State == txn.Ongoing:
			return nil, fmt.Errorf("the transaction of producer %d has not ended or timed out yet", producerID)
		case findings.Committed(producer, tp, false):
			committed[producerID] = true
		case findings.Aborted(producer):
			committed[producerID] = false
		}
	}
	return committed, nil
}

// isLost reports whether the brokers of all replicas run without the partition's log directory.
func isLost(img *image.Image, p *image.Partition) bool {
	return p.Leader == kafka.NoBroker && !slices.ContainsFunc(p.Replicas, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return !alive || broker.Serves(p.Directory(id))
	})
}
