package command

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleGeneration() Command { return TakeGeneration{Number: 300, Token: kafka.UUID{1, 2, 3}} }

func TestTakeGenerationKeepsItsEncoding(t *testing.T) {
	cmd := sampleGeneration()
	stored := checkGolden(t, "generation.golden", []string{cmd.Type().String()}, [][]byte{Encode(cmd)})
	if got, err := Decode(stored[0]); err != nil || got != cmd {
		t.Errorf("it reads back as %+v: %v", got, err)
	}
}
