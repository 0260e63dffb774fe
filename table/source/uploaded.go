package source

import (
	"context"
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/bulk"
)

// Uploaded is the Lineage of a snapshot that was made without a broker. The log continues beyond the snapshot,
// so its newest leader epoch counts as open-ended.
type Uploaded struct{ Snapshot *bulk.Snapshot }

var _ Lineage = Uploaded{}

// LeaderEpochs implements Lineage. It returns nil, because the current leaders are unknown without a broker.
func (Uploaded) LeaderEpochs(context.Context) (map[int32]int32, error) { return nil, nil }

// LogEpochs implements Lineage.
func (u Uploaded) LogEpochs(context.Context, map[int32]int32) (map[int32]int32, error) {
	epochs := map[int32]int32{}
	for i := range u.Snapshot.Partitions {
		switch p := &u.Snapshot.Partitions[i]; {
		case len(p.Epochs) > 0:
			epochs[p.Partition] = int32(p.Epochs.Latest())
		case p.Start < p.End:
			return nil, fmt.Errorf("no remote segment of partition %d has readable leader epochs: "+
				"see `firn tier verify`", p.Partition)
		}
	}
	return epochs, nil
}

// EpochEnds implements Lineage.
func (u Uploaded) EpochEnds(_ context.Context, asked map[int32]int32) (map[int32]epochs.End, error) {
	ends := map[int32]epochs.End{}
	for i := range u.Snapshot.Partitions {
		p := &u.Snapshot.Partitions[i]
		if epoch, found := asked[p.Partition]; found {
			ends[p.Partition] = p.Epochs.OpenEndOf(kafka.LeaderEpoch(epoch), math.MaxInt64)
		}
	}
	return ends, nil
}

// KeptStart implements Lineage. It returns math.MaxInt64, so that an export without a broker never waits for
// deleted records to be brought back.
func (Uploaded) KeptStart(context.Context, int32) (int64, error) { return math.MaxInt64, nil }
