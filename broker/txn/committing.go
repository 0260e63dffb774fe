package txn

import (
	"fmt"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/kafka"
)

// Committing returns the producers whose PrepareCommit record is below highWatermark in a journal (a partition of
// __transaction_state), and whose markers may not all be written. highWatermark must be the journal's high watermark,
// and must not move during the call.
func (c *Coordinator) Committing(journal int32, epoch kafka.LeaderEpoch, highWatermark int64) ([]Producer, error) {
	shard, err := c.runtime.Led(journal, epoch)
	if err != nil {
		return nil, err
	}
	var committing []Producer
	if whileServing(shard, func(r *registry) {
		for _, e := range r.ids {
			if e.State == PrepareCommit && e.end <= highWatermark {
				committing = append(committing, e.Producer)
			}
		}
	}) == nil {
		return committing, nil
	}
	// A stopping broker has already dropped its in-memory state, so read the stored state instead.
	if c.runtime.Applied(journal) != highWatermark {
		return nil, fmt.Errorf("%s-%d is not applied: %w", kafka.TransactionStateTopic, journal,
			kafka.CoordinatorLoadInProgress)
	}
	err = shard.Scan(nil, func(key []byte, found coordinator.Entry) error {
		if _, t, err := decode(key, found.Value); err == nil && t.State == PrepareCommit {
			committing = append(committing, t.Producer)
		}
		return nil
	})
	return committing, err
}
