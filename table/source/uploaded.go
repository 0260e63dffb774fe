package source

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/segment"
)

// Uploaded is the export.Lineage of a snapshot that was made without a broker. The log goes on after the snapshot, so
// only a newer epoch ends an epoch.
type Uploaded struct{ Snapshot *bulk.Snapshot }

var _ export.Lineage = Uploaded{}

// LeaderEpochs implements export.Lineage. No leader is known.
func (Uploaded) LeaderEpochs(context.Context) (map[int32]int32, error) { return nil, nil }

// LogEpochs implements export.Lineage.
func (u Uploaded) LogEpochs(context.Context, map[int32]int32) (map[int32]int32, error) {
	epochs := map[int32]int32{}
	for i := range u.Snapshot.Partitions {
		switch p := &u.Snapshot.Partitions[i]; {
		case len(p.Epochs) > 0:
			epochs[p.Partition] = int32(p.Epochs[len(p.Epochs)-1].Epoch)
		case p.Start < p.End:
			return nil, fmt.Errorf("no remote segment of partition %d has readable leader epochs: "+
				"see `firn tier verify`", p.Partition)
		}
	}
	return epochs, nil
}

// EpochEnds implements export.Lineage.
func (u Uploaded) EpochEnds(_ context.Context, epochs map[int32]int32) (map[int32]export.EpochEnd, error) {
	ends := map[int32]export.EpochEnd{}
	for i := range u.Snapshot.Partitions {
		p := &u.Snapshot.Partitions[i]
		epoch, asked := epochs[p.Partition]
		if !asked {
			continue
		}
		end := export.EpochEnd{Epoch: epoch, Offset: math.MaxInt64}
		next := slices.IndexFunc(p.Epochs, func(start segment.EpochStart) bool { return int32(start.Epoch) > epoch })
		if next >= 0 {
			end.Offset = p.Epochs[next].StartOffset
		}
		if next > 0 {
			end.Epoch = int32(p.Epochs[next-1].Epoch)
		}
		ends[p.Partition] = end
	}
	return ends, nil
}

// KeptStart implements export.Lineage. Without a broker, no table waits for an undo.
func (Uploaded) KeptStart(context.Context, int32) (int64, error) { return math.MaxInt64, nil }
