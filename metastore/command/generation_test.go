package command

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleGeneration() Command { return TakeGeneration{Number: 300, Token: kafka.UUID{1, 2, 3}} }

func TestTakeGenerationKeepsItsEncodingAndNeedsLevel9(t *testing.T) {
	cmd := sampleGeneration()
	if err := CheckLevel(cmd, Level8); !errors.Is(err, kafka.UnsupportedVersion) || CheckLevel(cmd, Level9) != nil {
		t.Errorf("at level 8: %v", err)
	}
	stored := checkGolden(t, "generation.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v: %v", got, err)
	}
}
