package metastore

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// withCeilings restores a topic whose two partitions have the ceiling 1000. The second was not tiered yet.
func withCeilings(t *testing.T, level int16) (*machine, command.NewTopic) {
	t.Helper()
	db := openState(t, vfs.NewMem())
	t.Cleanup(func() { closeState(t, db) })
	m, topic, cluster := newMachine(t, db), newTopic("t", 2), kafka.UUID{1}
	restored := command.RestoredTopic{ID: topic.ID, Name: "t", Origins: []kafka.UUID{cluster}}
	for i, p := range topic.Partitions {
		restored.Partitions = append(restored.Partitions, command.RestoredPartition{
			Replicas: p.Replicas, Directories: p.Directories, Tiered: i == 0, Version: 1, Ceiling: 1000,
		})
	}
	for _, cmd := range append(FirstCommands(cluster, level), registration(topic.Partitions[0].Replicas[0]),
		command.RestoreTopics{Topics: []command.RestoredTopic{restored}}) {
		mustApply(t, m, cmd)
	}
	return m, topic
}

func expectCeilings(t *testing.T, m *machine, want ...int64) {
	t.Helper()
	for _, img := range []*image.Image{m.image, newMachine(t, m.db).image} {
		topic, _ := img.Topic("t")
		got := []int64{tierOf(topic.Partitions[0]).Ceiling, tierOf(topic.Partitions[1]).Ceiling}
		if !slices.Equal(got, want) {
			t.Errorf("the ceilings are %v, want %v", got, want)
		}
	}
}

func TestACeilingStaysUntilTheRemoteEndReachesIt(t *testing.T) {
	m, topic := withCeilings(t, feature.Lowest)
	tp := kafka.TopicIDPartition{ID: topic.ID}
	for _, cmd := range []command.Command{
		command.OpenTier{Partition: tp}, command.AdvanceStart{Partition: tp, Start: 5},
		command.EmptyTier{Partition: tp, Start: 10}, command.AdvanceStart{Partition: tp, Start: 999},
	} {
		mustApply(t, m, cmd)
		expectCeilings(t, m, 1000, 1000)
	}
	mustApply(t, m, command.AdvanceStart{Partition: tp, Start: 1000})
	expectCeilings(t, m, 0, 1000)
}

func TestNoCeilingIsStoredBelowLevel9(t *testing.T) {
	m, _ := withCeilings(t, 8)
	expectCeilings(t, m, 0, 0)
}

func TestAnUndoRaisesCeilingsOnlyWhereRecordsMayBeMissing(t *testing.T) {
	for name, c := range map[string]struct {
		uploaded       int64 // by the last upload of the first partition; the other is pending
		unsure         bool
		proposed, want []int64
	}{
		"a complete upload":          {10, false, []int64{5000, 6000}, []int64{1000, 6000}},
		"an unsure upload":           {10, true, []int64{5000, 6000}, []int64{5000, 6000}},
		"lower ceilings":             {10, true, []int64{500, 0}, []int64{1000, 1000}},
		"an upload past the ceiling": {1001, false, nil, []int64{0, 1000}},
	} {
		t.Run(name, func(t *testing.T) {
			m, topic := withCeilings(t, feature.Lowest)
			mustApply(t, m, command.DeleteTopic{ID: topic.ID, DeletedAt: deletedAt, MinWaitMs: 100, MaxWaitMs: 5000})
			upload := lastUpload(t, m, 0, 0, c.uploaded, 0)
			upload.Unsure = c.unsure
			mustApply(t, m, upload)
			mustApply(t, m, command.UndoDeletion{
				ID: topic.ID, Name: "t", Partitions: topic.Partitions, AcceptLoss: true, Ceilings: c.proposed,
			})
			expectCeilings(t, m, c.want...)
		})
	}
}

func TestATierStateWithACeilingKeepsItsEncoding(t *testing.T) {
	const want = "05" + "000400020000" + "00000000" + "01" + "0000" + "0e"
	if got := encodeTier(&image.TierState{End: 2, Version: 1, Ceiling: 7}); hex.EncodeToString(got) != want {
		t.Errorf("got %x, want %s", got, want)
	}
}
