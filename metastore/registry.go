package metastore

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

// checkRegistry protects the topic of the schema registry, and lets each schema id be taken only once.
func (t *transition) checkRegistry(cmd command.Command) error {
	switch cmd := cmd.(type) {
	case command.DeleteTopic:
		return t.checkNotRegistry(cmd.ID, "delete")
	case command.CreatePartitions:
		return t.checkNotRegistry(cmd.TopicID, "add partitions to")
	case command.AlterConfigs:
		topic, found := t.image.Topic(cmd.Name)
		if !found || cmd.Resource != command.ResourceTopic || t.image.FeatureLevel(command.Feature) < command.Level5 {
			return nil
		}
		after := alter(topic.Configs, cmd.Ops)
		takes := slices.ContainsFunc(cmd.Ops, func(op command.ConfigOp) bool {
			return op.Name == settings.RegistryLastID && op.Value != nil
		})
		id := settings.RegistryID(after, settings.RegistryLastID)
		if takes && id <= settings.RegistryID(topic.Configs, settings.RegistryLastID) {
			return fmt.Errorf("schema id %d is already taken: %w", id, kafka.InvalidConfig)
		}
		return settings.CheckRegistryChange(topic.Configs, after)
	}
	return nil
}

func (t *transition) checkNotRegistry(id kafka.TopicID, action string) error {
	topic, found := t.image.TopicInfoByID(id)
	if found && settings.IsRegistryManaged(topic.Configs) && t.image.FeatureLevel(command.Feature) >= command.Level5 {
		return settings.RegistryError(action, kafka.PolicyViolation)
	}
	return nil
}
