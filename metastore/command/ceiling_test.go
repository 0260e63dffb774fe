package command

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
)

func ceilingSamples() []Command {
	replicas, directories := []kafka.BrokerID{2}, []kafka.UUID{{7}}
	return []Command{
		RestoreTopics{Topics: []RestoredTopic{{ID: kafka.TopicID{1}, Name: "t", Partitions: []RestoredPartition{
			{Replicas: replicas, Directories: directories, Ceiling: 1 << 33},
			{Replicas: replicas, Directories: directories, Tiered: true, Version: 1, Undo: Undo{CleanAfterMs: 5}, Ceiling: 9},
		}}}},
		UndoDeletion{
			ID: kafka.TopicID{1}, Name: "t", Partitions: []NewPartition{{Replicas: replicas, Directories: directories}},
			Ceilings: []int64{1 << 33},
		},
	}
}

func TestCeilingsKeepTheirEncoding(t *testing.T) {
	commands := ceilingSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "ceilings.golden", names, encoded) {
		got, err := Decode(stored)
		if diff := cmp.Diff(ceilingSamples()[i], got); err != nil || diff != "" {
			t.Errorf("it reads back differently (-want +got): %v\n%s", err, diff)
		}
	}
}
