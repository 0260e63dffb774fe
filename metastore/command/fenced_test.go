package command

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firnlog/firn/internal/kafka"
)

func TestFencedDeletionsAndCompactionsKeepTheirEncoding(t *testing.T) {
	topic := kafka.TopicID{1, 2, 3}
	commands := []Command{
		DeleteTopic{ID: topic, ElapsedMs: 5, DeletedAt: 6, MinWaitMs: 7, MaxWaitMs: 8, Fence: 9},
		ReplaceRange{Partition: kafka.TopicIDPartition{ID: topic}, Version: 4, Removed: []kafka.UUID{{5}}, Compacted: true},
	}
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "fenced.golden", names, encoded) {
		got, err := Decode(stored)
		if diff := cmp.Diff(commands[i], got, cmpopts.EquateEmpty()); err != nil || diff != "" {
			t.Errorf("it reads back differently (-want +got): %v\n%s", err, diff)
		}
	}
}
