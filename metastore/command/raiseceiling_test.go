package command

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
)

func sampleCeiling() RaiseCeiling {
	return RaiseCeiling{Partition: kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: 2}, LeaderEpoch: 3, Ceiling: 400}
}

func TestRaiseCeilingKeepsItsEncodingAndNeedsLevel12(t *testing.T) {
	cmd := sampleCeiling()
	err := CheckLevel(cmd, Level11)
	if !errors.Is(err, kafka.UnsupportedVersion) || CheckLevel(cmd, feature.ElectionCeilings) != nil {
		t.Errorf("at level 11: %v", err)
	}
	stored := checkGolden(t, "raiseceiling.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
}
