package export

import (
	"context"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// replacedLeader has the metadata of leader epoch 4, and a log that an unclean election has left without that epoch.
type replacedLeader struct {
	Lineage
	log epochs.History
}

func (replacedLeader) LeaderEpochs(context.Context) (map[int32]int32, error) {
	return map[int32]int32{0: 4}, nil
}

func (replacedLeader) LogEpochs(_ context.Context, leaders map[int32]int32) (map[int32]int32, error) {
	return leaders, nil
}

func (l replacedLeader) EpochEnds(_ context.Context, asked map[int32]int32) (map[int32]epochs.End, error) {
	ends := map[int32]epochs.End{}
	for partition, epoch := range asked {
		ends[partition] = l.log.EndOf(kafka.LeaderEpoch(epoch), 45)
	}
	return ends, nil
}

func TestLineageHasNoEpochThatTheLogLacks(t *testing.T) {
	log := epochs.History{{Epoch: 0}, {Epoch: 2, StartOffset: 10}, {Epoch: 6, StartOffset: 45}}
	traced, err := (&Export{Lineage: replacedLeader{log: log}}).trace(t.Context(), nil, "")
	if err != nil || !slices.Equal(traced[0], log[:2]) {
		t.Errorf("the epochs are %v: %v", traced, err)
	}
}
