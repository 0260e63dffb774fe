package metastore

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

// checkHold rejects a command that would remove records of a topic under a legal hold. Brokers check that too, but
// only the order of the log decides between a hold and a removal that were requested at the same time.
func (t *transition) checkHold(cmd command.Command) error {
	if !t.atLevel3() {
		return nil
	}
	var id kafka.TopicID
	switch cmd := cmd.(type) {
	case command.DeleteTopic:
		id = cmd.ID
	case command.DropRecords:
		id = cmd.TopicID
	case command.HideRecords:
		id = cmd.Partition.ID
	case command.ExpireHidden:
		id = cmd.Partition.ID
	case command.EmptyTier:
		id = cmd.Partition.ID
	case command.ReplaceRange:
		if cmd.Compacted { // merges and packing keep every record
			id = cmd.Partition.ID
		}
	case command.AdvanceStart:
		// Without remote segments it may only follow the local log, which uploads depend on.
		if partition, found := t.image.PartitionByID(cmd.Partition); found && tierOf(partition).Segments > 0 {
			id = cmd.Partition.ID
		}
	case command.AlterConfigs:
		if topic, found := t.image.Topic(cmd.Name); found && cmd.Resource == command.ResourceTopic {
			return settings.CheckHoldChange(topic.Name, topic.Configs, alter(topic.Configs, cmd.Ops))
		}
	}
	if topic, found := t.image.TopicInfoByID(id); found && settings.IsHeld(topic.Configs) {
		return settings.HeldError(topic.Name)
	}
	return nil
}
