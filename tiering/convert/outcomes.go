package convert

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/upload"
)

// commits returns the function that ends the open transactions of a partition's scratch log. It commits a transaction
// only on evidence, and reports each one that it aborts without.
func (c *Cluster) commits(l *leaderless, log *storage.Log) upload.Commits {
	return func(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16, _ bool) (map[int64]int16, error) {
		commits, asked := map[int64]int16{}, maps.Clone(open)
		transactions := log.OpenTransactions()
		for _, t := range transactions {
			if l.wasCommitting(t) {
				commits[t.ProducerID] = open[t.ProducerID]
				delete(asked, t.ProducerID)
			}
		}
		if len(asked) == 0 {
			return commits, nil
		}
		outcomes, err := c.Decided(ctx, id, asked)
		if err != nil {
			return nil, err
		}
		for _, t := range transactions {
			epoch, wasAsked := asked[t.ProducerID]
			if committed, known := outcomes[t.ProducerID]; committed {
				commits[t.ProducerID] = epoch
			} else if wasAsked && !known {
				l.guesses = append(l.guesses, fmt.Sprintf("producer %d at offset %d", t.ProducerID, t.FirstOffset))
				c.Logger.Warn("aborting a transaction of unknown outcome, which may be committed in other partitions",
					"partition", l.name().String(), "producer", t.ProducerID, "from", t.FirstOffset)
			}
		}
		return commits, nil
	}
}

// wasCommitting reports whether a transaction's commit was decided before the partition's last restore point. If the
// conversion is incomplete, the open transaction may be an earlier one.
func (l *leaderless) wasCommitting(t storage.OpenTransaction) bool {
	return l.sampled != nil && l.entry.Problem == "" && t.FirstOffset < l.sampled.Entry(l.id).End &&
		slices.ContainsFunc(l.sampled.Committing, func(p backup.Producer) bool {
			return p.ID == t.ProducerID && t.ProducerEpoch <= p.Epoch
		})
}
