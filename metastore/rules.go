package metastore

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// checkState rejects a command that the state of its topic forbids. Brokers make the same check, but a command can race
// with a state change, and only the log order decides which came first. Commands from partition leaders, links and
// erasures have further checks where they look up their topic.
func (t *transition) checkState(cmd command.Command) error {
	switch cmd := cmd.(type) {
	case command.DeleteTopic:
		if cmd.Keep && cmd.DeletedAt == 0 {
			return t.check(cmd.ID, image.DeleteKeepingObjects)
		}
		return t.check(cmd.ID, image.DeleteTopic)
	case command.CreatePartitions:
		return t.check(cmd.TopicID, image.AddPartitions)
	case command.WantReplicas:
		return t.check(cmd.TopicID, image.SetReplicationFactor)
	case command.ShowRecords:
		return t.check(cmd.TopicID, image.BringBack)
	case command.UndoDeletion:
		return t.check(cmd.ID, image.BringBack)
	case command.DropRecords:
		return t.check(cmd.TopicID, image.DropHidden)
	case command.DropDeleted:
		return t.check(cmd.ID, image.DropDeleted)
	case command.EmptyTier:
		return t.check(cmd.Partition.ID, image.EmptyTier)
	case command.HideRecords:
		return t.check(cmd.Partition.ID, image.RemoveRecords)
	case command.ExpireHidden:
		return t.check(cmd.Partition.ID, image.RemoveRecords)
	case command.ReplaceRange:
		if cmd.Compacted { // merges and packing keep every record
			return t.check(cmd.Partition.ID, image.RemoveRecords)
		}
	case command.AdvanceStart:
		// Without remote segments, the command may just be tracking the local log start, which uploads depend on.
		if partition, found := t.image.PartitionByID(cmd.Partition); found && tierOf(partition).Segments > 0 {
			return t.check(cmd.Partition.ID, image.RemoveRecords)
		}
	case command.AlterConfigs:
		return t.checkSettings(cmd)
	}
	return nil
}

// enforced returns the topic states whose rules the state machine enforces. An old Raft entry replays without the rules
// that its feature level lacked.
func (t *transition) enforced() image.States {
	level := t.image.FeatureLevel(command.Feature)
	return image.AllStates &^ image.Held.If(level < feature.LegalHold) &^ image.Registry.If(level < feature.SchemaRegistry)
}

// check returns an error if a topic's state forbids op. It returns nil for an unknown topic, which each command reports
// with its own error.
func (t *transition) check(id kafka.TopicID, op image.Operation) error {
	if deleted, found := t.image.Deleted(id); found { // a deleted attached topic still belongs to its source
		return t.image.CheckOnly(image.Attached, deleted.Topic.TopicInfo(), op)
	}
	topic, _ := t.image.TopicInfoByID(id)
	return t.image.CheckOnly(t.enforced(), topic, op)
}

func (t *transition) checkSettings(cmd command.AlterConfigs) error {
	topic, found := t.image.TopicInfo(cmd.Name)
	if !found {
		return nil
	}
	after := alter(topic.Configs, cmd.Ops)
	if cmd.Resource != command.ResourceTopic {
		// Stored Raft entries were applied with this topic rule for any resource that shares a topic's name. Replaying them
		// must give the same result.
		if settings.DecodesOtherKeys(topic.Configs, after) {
			return t.image.Check(topic, image.DecodeKeys)
		}
		return nil
	}
	err := t.image.CheckSettings(t.enforced()&^image.Registry, topic, after)
	if err != nil || t.enforced()&image.Registry == 0 {
		return err
	}
	if err := checkSchemaID(cmd.Ops, topic.Configs, after); err != nil {
		return err
	}
	return t.image.CheckSettings(image.Registry, topic, after)
}

// checkSchemaID rejects ops that set the last schema id without increasing it, so that no id is assigned twice.
func checkSchemaID(ops []command.ConfigOp, before, after map[string]string) error {
	takes := slices.ContainsFunc(ops, func(op command.ConfigOp) bool {
		return op.Name == settings.RegistryLastID && op.Value != nil
	})
	id := settings.RegistryID(after, settings.RegistryLastID)
	if takes && id <= settings.RegistryID(before, settings.RegistryLastID) {
		return fmt.Errorf("schema id %d is already taken: %w", id, kafka.InvalidConfig)
	}
	return nil
}
