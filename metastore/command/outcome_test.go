package command

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func sampleOutcome() SaveOutcome {
	return SaveOutcome{
		TopicID: kafka.TopicID{1}, Deletion: 200, Outcome: image.Outcome{ProducerID: 3000, Epoch: 4, Committed: true},
	}
}

func TestSaveOutcomeKeepsItsEncoding(t *testing.T) {
	cmd := sampleOutcome()
	stored := checkGolden(t, "outcome.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
}
