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
	return func(ctx context.Context, _ kafka.TopicIDPartition, open map[int64]int16, _ bool) (map[int64]int16, error) {
		commits, asked := map[int64]int16{}, maps.Clone(open)
		transactions := log.OpenTransactions()
		question := backup.OpenTransactions{Partition: l.name(), Epochs: asked, Point: l.sampled, Hurry: l.prefersLeader}
		for _, t := range transactions {
			if l.wasCommitting(t) {
				commits[t.ProducerID] = open[t.ProducerID]
				delete(asked, t.ProducerID)
			} else if l.wasSampled(t) {
				question.InPoint = append(question.InPoint, t.ProducerID)
			}
		}
		var outcomes map[int64]bool
		var err error
		if len(asked) > 0 {
			outcomes, err = c.Decided(ctx, question)
		}
		if err == nil {
			// A former leader that returns before the election discards its log if the markers contradict it.
			err = c.raiseCeiling(ctx, l)
		}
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

// wasSampled reports whether a transaction was open in the partition's last restore point. If the conversion is
// incomplete, the open transaction may be an earlier one.
func (l *leaderless) wasSampled(t storage.OpenTransaction) bool {
	return l.sampled != nil && l.entry.Problem == "" && t.FirstOffset < l.sampled.Entry(l.id).End
}

// wasCommitting reports whether a transaction's commit was decided before the partition's last restore point.
func (l *leaderless) wasCommitting(t storage.OpenTransaction) bool {
	return l.wasSampled(t) && slices.ContainsFunc(l.sampled.Committing, func(p backup.Producer) bool {
		return p.ID == t.ProducerID && t.ProducerEpoch <= p.Epoch
	})
}
