package hidden

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// retainedRPC returns, by partition, the offset below which retention would remove records.
const retainedRPC = rpc.Method[retainedRequest, map[int32]int64](rpc.RetainedFrom)

// retainedRequest is the request of retainedRPC. It carries the retention limits, because the leader may not have
// applied a recent config change yet.
type retainedRequest struct {
	Topic      string
	Partitions []int32
	Ms, Bytes  int64
}

// Serve registers the handler of retainedRPC.
func (r *Records) Serve() {
	retainedRPC.Serve(r.Brokers, func(ctx context.Context, request retainedRequest) (map[int32]int64, error) {
		starts := map[int32]int64{}
		for _, partition := range request.Partitions {
			tp := kafka.TopicPartition{Topic: request.Topic, Partition: partition}
			if start, err := r.RetainedFrom(ctx, tp, request.Ms, request.Bytes); err == nil {
				starts[partition] = start
			}
		}
		return starts, nil
	})
}

// checkRetention returns the parts of ranges that retention would hide again, or ErrRetention if all the records would
// be hidden again. If a leader does not respond, its records are assumed to be retained, so that the undo is not
// delayed past the end of the undo period.
func (r *Records) checkRetention(ctx context.Context, img *image.Image, topic *image.Topic, ranges []Range) (
	again []Range, err error,
) {
	cfg, err := settings.ResolveTopic(topic.Configs, r.Layers(img).Lookup)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the settings of topic %s: %w", topic.Name, err)
	case !cfg.RemoteStorageEnable:
		return nil, fmt.Errorf("%w, because tiered storage is disabled for topic %s: set remote.storage.enable=true first",
			ErrRetention, topic.Name)
	case topic.Link.Is(image.LinkCopying) && !img.Forbids(topic.TopicInfo(), image.FollowDeletion):
		return nil, fmt.Errorf("%w, because topic %s follows the log start offset of its source: run `firn link pause %s "+
			"%[2]s` first", ErrRetention, topic.Name, topic.Link.Name)
	case img.Forbids(topic.TopicInfo(), image.RemoveRecords), !cfg.CleanupDelete,
		cfg.RetentionMs < 0 && cfg.RetentionBytes < 0:
		return nil, nil
	}
	requests := map[kafka.BrokerID]retainedRequest{}
	for _, one := range ranges {
		if leader := topic.Partitions[one.Partition].Leader; leader != kafka.NoBroker {
			requests[leader] = retainedRequest{
				Topic: topic.Name, Partitions: append(requests[leader].Partitions, one.Partition),
				Ms: cfg.RetentionMs, Bytes: cfg.RetentionBytes,
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	starts := map[int32]int64{}
	for _, result := range retainedRPC.CallEach(ctx, r.Brokers, requests) {
		maps.Copy(starts, result.Response)
	}
	for _, one := range ranges {
		if one.To = min(one.To, starts[one.Partition]); one.From < one.To {
			again = append(again, one)
		}
	}
	if slices.Equal(again, ranges) {
		return nil, fmt.Errorf("%w by retention.ms=%d and retention.bytes=%d of topic %s: raise them first, as with "+
			"`-c retention.ms=-1`", ErrRetention, cfg.RetentionMs, cfg.RetentionBytes, topic.Name)
	}
	return again, nil
}
