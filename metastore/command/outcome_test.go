package command

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func sampleOutcome() SaveOutcome {
	return SaveOutcome{
		TopicID: kafka.TopicID{1}, Deletion: 200, Outcome: image.Outcome{ProducerID: 3000, Epoch: 4, Committed: true},
	}
}

func TestSaveOutcomeKeepsItsEncodingAndNeedsLevel12(t *testing.T) {
	cmd := sampleOutcome()
	err := CheckLevel(cmd, feature.SavedOutcomes-1)
	if !errors.Is(err, kafka.UnsupportedVersion) || CheckLevel(cmd, feature.SavedOutcomes) != nil {
		t.Errorf("at level 11: %v", err)
	}
	stored := checkGolden(t, "outcome.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v, %v", got, err)
	}
}
