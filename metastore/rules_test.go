package metastore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/image/imagetest"
	"github.com/firnlog/firn/metastore/state"
)

// topicCommands returns commands about the topic of imagetest, by what distinguishes them from others of their type.
func topicCommands() map[string][]command.Command {
	topic, one := kafka.TopicID{1}, newTopic("", 1).Partitions
	tp := kafka.TopicIDPartition{ID: topic}
	follow := func(wanted command.FollowedTopic) command.Command {
		return command.FollowLink{Name: "l", Topics: []command.FollowedTopic{wanted}}
	}
	all := map[string][]command.Command{
		"": {
			command.DeleteTopic{ID: topic}, command.CreatePartitions{TopicID: topic, Existing: 1, Partitions: one},
			command.WantReplicas{TopicID: topic}, command.RecordLogStart{Partition: tp}, command.RaiseCeiling{Partition: tp},
			command.OpenTier{Partition: tp}, command.ReserveUploads{Partition: tp}, command.RenewUpload{Partition: tp},
			command.CommitSegment{Partition: tp}, command.AdvanceStart{Partition: tp}, command.Seal{Partition: tp},
			command.ReplaceRange{Partition: tp}, command.EmptyTier{Partition: tp}, command.TierCleaned{Partition: tp},
			command.PinSnapshot{Pin: command.Pin{ID: id("p"), TopicID: topic, DeadlineMs: 1}},
			command.HideRecords{Partition: tp}, command.ShowRecords{TopicID: topic}, command.DropRecords{TopicID: topic},
			command.ExpireHidden{Partition: tp}, command.ClampHidden{Partition: tp}, command.DelayCleaner{Partition: tp},
			command.CommitLastUpload{Partition: tp}, command.DropDeleted{ID: topic}, command.SaveOffsets{TopicID: topic},
			command.UndoDeletion{ID: topic, Name: "t", Partitions: one, AcceptLoss: true}, command.SaveOutcome{TopicID: topic},
			command.StartErasure{Erasure: image.Erasure{ID: id("e"), TopicID: topic, Partitions: make([]image.ErasedPartition, 1)}},
			command.ReplaceErased{Replace: command.ReplaceRange{Partition: tp}}, command.ErasureProgress{},
			command.ReportErasure{}, command.AdvanceErasure{}, command.ConfirmTable{},
			command.ChangeLink{Topics: []command.LinkChange{{ID: topic}}},
			follow(command.FollowedTopic{NewTopic: command.NewTopic{ID: topic, Name: "t"}, Existing: 1}),
		},
		"keeping objects":           {command.DeleteTopic{ID: topic, Keep: true}},
		"keeping objects, undoable": {command.DeleteTopic{ID: topic, Keep: true, DeletedAt: 1}},
		"compacted":                 {command.ReplaceRange{Partition: tp, Compacted: true}},
		"of an unknown partition":   {command.AdvanceStart{Partition: kafka.TopicIDPartition{ID: topic, Partition: 1}}},
		"copying again": {follow(command.FollowedTopic{
			NewTopic: command.NewTopic{ID: id("n"), Name: "t", Partitions: one}, Replaces: command.DeleteTopic{ID: topic},
		})},
	}
	const untier, decode = "remote.storage.enable=false", settings.ExportTable + "=a.b " + settings.ExportSchema + "=registry"
	for _, change := range []string{
		"retention.ms=1", "cleanup.policy=delete", "firn.hold", "firn.hold=false", untier, decode, untier + " " + decode,
		untier + " firn.hold=true", untier + " firn.hold=false", untier + " cleanup.policy=delete",
		untier + " firn.registry.managed=false", untier + " firn.registry.last.id=0", "firn.registry.managed=true",
	} {
		var ops []command.ConfigOp
		for _, op := range strings.Fields(change) {
			name, value, set := strings.Cut(op, "=")
			ops = append(ops, command.ConfigOp{Name: name})
			if set {
				ops[len(ops)-1].Value = &value
			}
		}
		all[change] = []command.Command{command.AlterConfigs{Resource: command.ResourceTopic, Name: "t", Ops: ops}}
		if change == untier || change == decode {
			all["of a group, "+change] = []command.Command{command.AlterConfigs{Resource: command.ResourceGroup, Name: "t", Ops: ops}}
		}
	}
	return all
}

func topicOperations(t *testing.T, db *state.DB) imagetest.Operations {
	operations := imagetest.Operations{}
	for variant, commands := range topicCommands() {
		for _, cmd := range commands {
			operations[strings.TrimSpace(cmd.Type().String()+" "+variant)] = func(img *image.Image) error {
				batch := db.NewReadWriteBatch()
				defer batch.Close()
				step := &transition{batch: batch, image: img, index: 1}
				result, err := step.apply(cmd)
				if step.fault != nil {
					t.Fatalf("%s: %v", cmd.Type(), step.fault)
				}
				if topics, each := result.([]command.TopicResult); each {
					return topics[0].Err
				} else if result != nil && err != nil {
					return fmt.Errorf("(%T) %w", result, err)
				}
				return err
			}
		}
	}
	return operations
}

// Old log entries are replayed, so a result in the golden file may only change together with a new feature level.
func TestCommandsKeepTheirResultsInEveryTopicState(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	datadriven.RunTest(t, "testdata/rules", func(t *testing.T, _ *datadriven.TestData) string {
		return topicOperations(t, db).Report()
	})
}

func TestEveryCommandIsTriedInEveryTopicStateOrExempt(t *testing.T) {
	decided := []command.Type{
		// These are not about an existing topic.
		command.TypeInitCluster, command.TypeRegisterBroker, command.TypeCreateTopics, command.TypeAllocateProducerIDs,
		command.TypeCheckpointWritten, command.TypeRestoreTopics, command.TypeSetNextProducerID, command.TypeAlterVoters,
		command.TypeUnregisterBroker, command.TypeSetFeatureLevel, command.TypeAlterACLs, command.TypeAlterCredentials,
		command.TypeAlterQuotas, command.TypeTakeGeneration, command.TypeRequestDigests, command.TypeReportDigests,
		// Leaders and replicas change in every state.
		command.TypeBumpLeaderEpochs, command.TypeAdmitBroker, command.TypeChangeBroker, command.TypeChangePartitions,
		command.TypeSetSickness, command.TypeRaiseLeaderEpochs,
		// So do garbage and pins.
		command.TypeCollected, command.TypeTopicCollected, command.TypeLapseReservations, command.TypeExtendPin,
		command.TypeUnpin, command.TypeInherit, command.TypeForgetPredecessor,
		// The source decides what happens to an attached topic.
		command.TypeAttach, command.TypeDetach, command.TypeFollowSource,
	}
	for _, commands := range topicCommands() {
		for _, cmd := range commands {
			decided = append(decided, cmd.Type())
		}
	}
	for number := range 256 {
		kind := command.Type(number)
		_, err := command.Decode([]byte{byte(kind), 1})
		if _, unknown := err.(*command.UnknownError); !unknown && !slices.Contains(decided, kind) {
			t.Errorf("decide which topic states forbid the command %s: add it to topicCommands, or exempt it here", kind)
		}
	}
}
