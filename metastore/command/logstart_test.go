package command

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleLogStart() RecordLogStart {
	return RecordLogStart{Partition: kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: 2}, LeaderEpoch: 3, Start: 400}
}

func TestRecordLogStartKeepsItsEncoding(t *testing.T) {
	cmd := sampleLogStart()
	stored := checkGolden(t, "logstart.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
}
