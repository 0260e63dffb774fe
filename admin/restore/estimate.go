package restore

import (
	"context"
	"net/http"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	planning "github.com/firnlog/firn/tiering/restore"
)

// maxQuickPartitions is how many tiered partitions a quick preview plans. Each takes two requests, and its manifest is
// in every checkpoint, which is read whole even for one topic.
const maxQuickPartitions = 200

// readOrEstimate is read for a small cluster. For a large one, it only checks that the bucket has a checkpoint, and
// assumes that a restore finds every upload that the metadata has.
func (a *API) readOrEstimate(ctx context.Context, img *image.Image, topics []string) (*reading, error) {
	plan, tiered := &planning.Plan{}, 0
	for topic := range img.Topics() {
		if topic.Attached() {
			continue
		}
		planned := planning.Topic{
			ID: topic.ID, Name: topic.Name, Partitions: make([]planning.Partition, len(topic.Partitions)),
		}
		for i, p := range topic.Partitions {
			if p.Tier != nil {
				planned.Partitions[i] = planning.Partition{Start: p.Tier.Start, End: p.Tier.End, Bytes: p.Tier.Bytes}
				planned.Partitions[i].Undo = p.Tier.Undo.Within(p.Tier.Start, p.Tier.End)
				planned.Tiered = true
				tiered++
			}
		}
		plan.Topics = append(plan.Topics, planned)
	}
	if tiered <= maxQuickPartitions {
		return a.read(ctx, img, topics)
	}
	switch newest, err := checkpoint.NewestKey(ctx, a.options.Bucket, img.ClusterID); {
	case err != nil:
		return nil, call.Reject(http.StatusServiceUnavailable, "read the bucket: %w", err)
	case newest == "":
		return a.read(ctx, img, topics) // which explains why a restore is impossible
	}
	return &reading{plan: plan, estimated: true}, nil
}
