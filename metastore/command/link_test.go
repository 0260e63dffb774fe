package command

import (
	"reflect"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func linkSamples() []Command {
	configs := map[string]string{"a": "b"}
	return []Command{
		ChangeLink{Delete: true, Link: &image.Link{
			Name: "old", SourceCluster: "c", Bootstrap: []string{"h:1"}, Topics: "t", Exclude: "e", Groups: "g",
			ACLs: true, Keep: true, Paused: true, Rate: 1, CreatedAt: 2, Deleted: []string{"d"}, Revision: 3,
		}, Topics: []LinkChange{{ID: kafka.TopicID{4}}, {
			ID: kafka.TopicID{5}, Revision: 6, Epochs: []kafka.LeaderEpoch{7}, Link: &image.TopicLink{
				Name: "old", SourceCluster: "c", SourceID: kafka.TopicID{8}, Keep: true, CopiedAgain: true, LinkedAt: 9,
				Continued: true,
				State:     image.LinkSealed, Before: image.LinkStopped, Reason: image.StopGone, Configs: configs, PromotedAt: 10,
				Cuts: []image.LinkCut{{Offset: 11, Epoch: 12, SourceEnd: 13, Commit: []int64{14}}}, Revision: 15,
			},
		}}},
		FollowLink{Name: "old", Revision: 1, At: 2, Topics: []FollowedTopic{{
			NewTopic: NewTopic{
				ID: kafka.TopicID{3}, Name: "t", Configs: configs, ReplicationFactor: 4,
				Partitions: []NewPartition{{Replicas: []kafka.BrokerID{5}, Directories: []kafka.UUID{{6}}}},
			},
			Existing: 7, SourceID: kafka.TopicID{8}, Copied: configs, Epochs: []kafka.LeaderEpoch{9},
			Replaces: DeleteTopic{ID: kafka.TopicID{10}, ElapsedMs: 11, DeletedAt: 12, MinWaitMs: 13, MaxWaitMs: 14},
		}}},
		RaiseLeaderEpochs{Partitions: []EpochFloor{{kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: 2}, 3}}},
	}
}

func TestCommandsOfLinksKeepTheirEncoding(t *testing.T) {
	commands := linkSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "link.golden", names, encoded) {
		if got, err := Decode(stored); err != nil || !reflect.DeepEqual(got, commands[i]) {
			t.Errorf("%s reads back as %+v: %v", names[i], got, err)
		}
	}
}
