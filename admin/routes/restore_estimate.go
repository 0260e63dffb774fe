package routes

import (
	"context"
	"net/http"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	planning "github.com/firnlog/firn/tiering/restore"
)

// maxQuickPartitions is the largest number of tiered partitions for which a preview with ?quick=true reads its plan
// from the bucket instead of estimating it. Each partition costs two bucket requests and enlarges the checkpoint, which
// is read in full even for one topic.
const maxQuickPartitions = 200

// maxQuickSegments is the same limit for remote segments, of which one request lists about a thousand.
const maxQuickSegments = 50_000

// A quick preview falls back to an estimate if replaying the backup's committed offsets would read more objects or
// bytes than this. An object takes up to two requests.
const maxQuickObjects, maxQuickBytes = 150, 32 << 20

// isQuick reports whether the backup is off, or is known to be small enough to replay in a quick preview.
func isQuick(risk *survey.Risk) bool {
	return risk.Interval == 0 ||
		risk.Rounds != nil && risk.Point.ReplayObjects <= maxQuickObjects && risk.Point.ReplayBytes <= maxQuickBytes
}

// readOrEstimate makes a real plan for a small cluster, and an estimate for a large one. The estimate only checks that
// the bucket has a checkpoint. It assumes that a restore would find all remote segments in the metadata, and all
// backed-up records that the leaders report.
func (a *Restore) readOrEstimate(ctx context.Context, img *image.Image, topics []string, risk *survey.Risk) (
	*reading, error,
) {
	plan, tiered, segments := &planning.Plan{}, 0, int64(0)
	for topic := range img.Topics() {
		if topic.Attached() {
			continue
		}
		planned := planning.Topic{
			ID: topic.ID, Name: topic.Name, Partitions: make([]planning.Partition, len(topic.Partitions)),
		}
		for i, p := range topic.Partitions {
			if p.Tier != nil {
				end := max(p.Tier.End, risk.End(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}))
				planned.Partitions[i] = planning.Partition{Start: p.Tier.Start, End: end, Bytes: p.Tier.Bytes}
				planned.Partitions[i].Undo = p.Tier.Undo.Within(p.Tier.Start, end)
				planned.Tiered = true
				tiered, segments = tiered+1, segments+p.Tier.Segments
			}
		}
		plan.Topics = append(plan.Topics, planned)
	}
	if tiered <= maxQuickPartitions && segments <= maxQuickSegments && isQuick(risk) {
		return a.read(ctx, img, topics, risk)
	}
	switch newest, err := checkpoint.NewestKey(ctx, a.options.Bucket, img.ClusterID); {
	case err != nil:
		return nil, call.Reject(http.StatusServiceUnavailable, "read the bucket: %w", err)
	case newest == "":
		return a.read(ctx, img, topics, risk) // a.read reports why a restore is impossible
	}
	return &reading{readAt: -1, plan: plan, estimated: true}, nil
}
