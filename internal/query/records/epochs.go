package records

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// EpochEnds looks up the end offsets of leader epochs. asked maps each partition to an epoch. The result omits a
// partition whose leader does not know the epoch.
type EpochEnds func(ctx context.Context, asked map[int32]int32) (map[int32]epochs.End, error)

// ListEpochEnds implements EpochEnds with OffsetForLeaderEpoch requests to a topic's leaders (KIP-320).
func ListEpochEnds(ctx context.Context, client *kgo.Client, topic string, asked map[int32]int32) (
	map[int32]epochs.End, error,
) {
	ends := map[int32]epochs.End{}
	if len(asked) == 0 {
		return ends, nil
	}
	responses, err := kadm.NewClient(client).OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{topic: asked})
	for partition := range asked {
		switch end, found := responses[topic][partition]; {
		case !found || end.Err != nil:
			return nil, fmt.Errorf("partition %d: %w", partition, cmp.Or(end.Err, err, ErrIncompleteResponse))
		case end.EndOffset >= 0:
			ends[partition] = epochs.End{Epoch: kafka.LeaderEpoch(end.LeaderEpoch), EndOffset: end.EndOffset}
		}
	}
	return ends, nil
}

// Trace returns the recent leader epoch history of each partition in newest, which maps partitions to their newest
// epochs. It walks back from the newest epoch until it reaches the log start or enough returns true. If the start
// offset of the newest epoch is unknown, it is reported as math.MaxInt64.
func (ends EpochEnds) Trace(ctx context.Context, newest map[int32]int32,
	enough func(partition int32, traced epochs.History) bool,
) (map[int32]epochs.History, error) {
	traced := map[int32]epochs.History{}
	for pending := maps.Clone(newest); len(pending) > 0; {
		before := map[int32]int32{}
		for partition, epoch := range pending {
			if epoch > 0 {
				before[partition] = epoch - 1
			}
		}
		found, err := ends(ctx, before)
		if err != nil {
			return nil, err
		}
		for partition, epoch := range pending {
			end, known := found[partition]
			if !known && epoch > 0 {
				end.EndOffset = math.MaxInt64
			}
			later := traced[partition]
			if len(later) > 0 && end.EndOffset >= later[0].StartOffset { // the log starts in the oldest epoch traced so far
				delete(pending, partition)
				continue
			}
			start := epochs.Start{Epoch: kafka.LeaderEpoch(epoch), StartOffset: end.EndOffset}
			traced[partition] = slices.Insert(later, 0, start)
			pending[partition] = int32(end.Epoch)
			if !known || end.EndOffset == 0 || end.Epoch < 0 ||
				enough(partition, traced[partition]) {
				delete(pending, partition)
			}
		}
	}
	return traced, nil
}
