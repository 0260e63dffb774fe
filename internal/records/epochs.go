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
)

// RestoreEpochs is the least by which a restore or a quorum recovery raises the leader epochs.
const RestoreEpochs = 1000

// EpochEnd is the newest leader epoch of a log that is not above a requested one, and the offset at which it ends.
type EpochEnd struct {
	Epoch  int32
	Offset int64
}

// EpochStart is the first offset of a leader epoch.
type EpochStart struct {
	Epoch  int32
	Offset int64
}

// EpochEnds returns where an epoch ends in some partitions. It omits those whose leaders do not know.
type EpochEnds func(ctx context.Context, epochs map[int32]int32) (map[int32]EpochEnd, error)

// ListEpochEnds is EpochEnds for the leaders of a topic (KIP-320).
func ListEpochEnds(ctx context.Context, client *kgo.Client, topic string, epochs map[int32]int32) (
	map[int32]EpochEnd, error,
) {
	ends := map[int32]EpochEnd{}
	if len(epochs) == 0 {
		return ends, nil
	}
	responses, err := kadm.NewClient(client).OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{topic: epochs})
	for partition := range epochs {
		switch end, found := responses[topic][partition]; {
		case !found || end.Err != nil:
			return nil, fmt.Errorf("partition %d: %w", partition, cmp.Or(end.Err, err, ErrNoAnswer))
		case end.EndOffset >= 0:
			ends[partition] = EpochEnd{Epoch: end.LeaderEpoch, Offset: end.EndOffset}
		}
	}
	return ends, nil
}

// Trace returns the last leader epochs of some partitions, in ascending order. It goes back from the newest ones to
// the log start, or until enough says so. If the start of a newest epoch is not known, it is math.MaxInt64.
func (ends EpochEnds) Trace(ctx context.Context, newest map[int32]int32,
	enough func(partition int32, traced []EpochStart) bool,
) (map[int32][]EpochStart, error) {
	traced := map[int32][]EpochStart{}
	for epochs := maps.Clone(newest); len(epochs) > 0; {
		before := map[int32]int32{}
		for partition, epoch := range epochs {
			if epoch > 0 {
				before[partition] = epoch - 1
			}
		}
		found, err := ends(ctx, before)
		if err != nil {
			return nil, err
		}
		for partition, epoch := range epochs {
			end, known := found[partition]
			if !known && epoch > 0 {
				end.Offset = math.MaxInt64
			}
			later := traced[partition]
			if len(later) > 0 && end.Offset >= later[0].Offset { // the log starts in the later epoch
				delete(epochs, partition)
				continue
			}
			traced[partition] = slices.Insert(later, 0, EpochStart{epoch, end.Offset})
			if epochs[partition] = end.Epoch; !known || end.Offset == 0 || end.Epoch < 0 ||
				enough(partition, traced[partition]) {
				delete(epochs, partition)
			}
		}
	}
	return traced, nil
}
