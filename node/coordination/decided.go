package coordination

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
)

// Decided is like Commits for a partition that has lost its log, and whose producers keep running. It fails while one
// of the transactions is ongoing, because that may still commit.
func (c *Coordinators) Decided(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16, _ bool) (
	map[int64]int16, error,
) {
	suspects := map[replica.OpenTransaction]bool{}
	for producer := range open {
		suspects[replica.OpenTransaction{ProducerID: producer}] = true
	}
	findings, err := c.inquire(ctx, suspects)
	if err != nil {
		return nil, err
	}
	topic, _ := c.options.Metadata.Image().TopicInfoByID(id.ID)
	tp, commits := kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}, map[int64]int16{}
	for producerID, epoch := range open {
		producer := txn.Producer{ID: producerID, Epoch: epoch}
		switch end, orphan := findings.Orphan(producer, tp); {
		case !orphan && findings[producerID].State == txn.Ongoing:
			return nil, fmt.Errorf("the transaction of producer %d has not ended or timed out yet", producerID)
		case orphan && end == record.Commit, findings.Committed(producer, tp, true):
			commits[producerID] = epoch
		}
	}
	return commits, nil
}
