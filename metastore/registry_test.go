package metastore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

func TestASchemaIDIsTakenOnlyOnce(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, topic := newMachine(t, db), newTopic(settings.RegistryTopic, 1)
	mustApply(t, m, registration(topic.Partitions[0].Replicas[0]))
	mustApply(t, m, command.SetFeatureLevel{Name: command.Feature, Level: feature.Lowest})
	mustApply(t, m, command.CreateTopics{Topics: []command.NewTopic{topic}})
	take := func(id string) command.Command {
		return command.AlterConfigs{Resource: command.ResourceTopic, Name: topic.Name, Ops: []command.ConfigOp{{Name: settings.RegistryLastID, Value: &id}}}
	}
	mustApply(t, m, take("9"))
	expectRejected(t, m, take("9"), kafka.InvalidConfig)
	expectRejected(t, m, take("8"), kafka.InvalidConfig)
	mustApply(t, m, take("10"))
}
