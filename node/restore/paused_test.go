package restore

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/tiering/checkpoint"
	plan "github.com/firnlog/firn/tiering/restore"
)

func TestAnOldCheckpointsTopicThatNeverUploadedGetsUnlimitedRetention(t *testing.T) {
	for level, want := range map[int16][]string{2: {"never"}, 3: nil, feature.Lowest: nil} {
		configs := map[string]string{"remote.storage.enable": "true", "remote.log.copy.disable": "true", "retention.ms": "5"}
		p := &plan.Plan{Checkpoint: checkpoint.Root{FeatureLevel: level}, Topics: []plan.Topic{
			{Name: "never", Configs: configs, Partitions: []plan.Partition{{Tiered: true}, {}}},
			{Name: "later", Configs: configs, Partitions: []plan.Partition{{Tiered: true}}},
		}}
		if got := keepPaused(p); !slices.Equal(got, want) {
			t.Errorf("at level %d, the changed topics are %v, want %v", level, got, want)
		}
		for _, topic := range p.Topics {
			if unlimited := topic.Configs["retention.ms"] == "-1"; unlimited != slices.Contains(want, topic.Name) {
				t.Errorf("at level %d, topic %s has %v", level, topic.Name, topic.Configs)
			}
		}
	}
}
