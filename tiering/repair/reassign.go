package repair

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// ConfirmReassignment checks the remote segments whose last local copies a reassignment will remove, given that this
// broker's new replica begins at start. The replica must not join the ISR until this succeeds.
func (r *Repairer) ConfirmReassignment(ctx context.Context, id kafka.TopicIDPartition, start int64) error {
	partition, found := r.options.Metadata.Image().PartitionByID(id)
	if !found || len(partition.Removing) == 0 || !slices.Contains(partition.Adding, r.options.BrokerID) ||
		slices.Contains(partition.ISR, r.options.BrokerID) {
		return nil
	}
	p := &pass{Repairer: r, id: id}
	p.findSources(ctx, partition)
	from, to := start, start
	for _, s := range p.sources {
		from = min(from, s.start)
		if !slices.Contains(partition.Removing, s.broker) {
			to = min(to, s.start)
		}
	}
	if from == to {
		return nil
	}
	if _, err := r.tracker.Confirm(objectstore.WithFlow(ctx, flow{}), id, from, to, false); err != nil {
		return fmt.Errorf("confirm the objects whose last local copies the reassignment removes: %w", err)
	}
	return nil
}
