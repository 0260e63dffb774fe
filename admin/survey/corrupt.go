package survey

import (
	"context"

	"github.com/firnlog/firn/admin/health"
)

// corrupt lists the topics with records that were already corrupt when they were to be uploaded.
func (w *Watch) corrupt(ctx context.Context) []health.Trouble {
	ctx, cancel := context.WithTimeout(ctx, bucketCheckTimeout)
	defer cancel()
	lost := troubles{}
	for _, loss := range w.Tier.Losses(ctx) {
		where := loss.Partition.String()
		if len(loss.Ranges) > 0 {
			where = offsetRange(loss.Partition, loss.Ranges[0].BaseOffset, loss.Ranges[0].EndOffset)
		}
		lost.add(health.Trouble{Name: loss.Partition.Topic, Reason: where})
	}
	return lost.list()
}
