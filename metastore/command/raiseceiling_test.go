package command

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleCeiling() RaiseCeiling {
	return RaiseCeiling{Partition: kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: 2}, LeaderEpoch: 3, Ceiling: 400}
}

func TestRaiseCeilingKeepsItsEncoding(t *testing.T) {
	cmd := sampleCeiling()
	stored := checkGolden(t, "raiseceiling.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
}
