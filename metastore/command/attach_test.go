package command

import (
	"reflect"
	"testing"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

func attachSamples() []Command {
	cluster, tp := kafka.UUID{1}, kafka.TopicIDPartition{ID: kafka.TopicID{2}, Partition: 3}
	return []Command{
		Attach{Cluster: cluster, URL: "s3://a/b", Topics: "o.*", Prefix: "old."},
		Detach{Cluster: cluster},
		FollowSource{
			Cluster: cluster, Revision: 4, Current: kafka.UUID{5}, Checkpoint: "key", CheckpointAt: 6000,
			Removed: []kafka.TopicID{{7}}, Suspended: []kafka.TopicID{{8}},
			Commits: []SourceCommits{{Group: "g", TopicID: tp.ID, Offsets: []SavedOffset{{Partition: 3, Offset: 9, Metadata: "m"}}}},
			Topics: []AttachedTopic{{
				ID: tp.ID, Name: "old.orders", Configs: map[string]string{"a": "b"}, Origins: []kafka.UUID{cluster},
				Partitions: 4, LeaderEpoch: 10, Brokers: []kafka.BrokerID{2, 1},
			}},
			Manifests: []AttachedManifest{{
				Partition: tp, LeaderEpoch: 11, Start: 12, End: 13, Epochs: epochs.History{{Epoch: 11, StartOffset: 5}},
				Items: []Item{SegmentEntry{EndOffset: 13, UploadID: kafka.UUID{14}}},
			}},
		},
	}
}

func TestCommandsOfReadReplicasKeepTheirEncoding(t *testing.T) {
	commands := attachSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "attach.golden", names, encoded) {
		if got, err := Decode(stored); err != nil || !reflect.DeepEqual(got, commands[i]) {
			t.Errorf("%s reads back as %+v: %v", names[i], got, err)
		}
	}
}
