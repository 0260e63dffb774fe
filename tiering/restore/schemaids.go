package restore

import (
	"strconv"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/settings"
)

// unknownSchemaIDs is the number of extra schema ids to skip if newer checkpoints are unreadable. Each such checkpoint
// may have let the registry assign another settings.RegistryIDGap ids.
const unknownSchemaIDs = 100 * settings.RegistryIDGap

// PastUnknownSchemaIDs returns the value of settings.RegistryLastID in a topic's overrides, raised past any schema ids
// that unreadable checkpoints may have recorded.
func PastUnknownSchemaIDs(overrides map[string]string) string {
	return strconv.FormatInt(settings.RegistryID(overrides, settings.RegistryLastID)+unknownSchemaIDs, 10)
}

// SkipSchemaIDs updates the settings of a restored schema registry topic, so that the registry does not reuse ids that
// the lost cluster may have assigned.
func (p *Plan) SkipSchemaIDs(topic *Topic) {
	if topic.Name == settings.RegistryTopic && p.Checkpoint.FeatureLevel >= feature.SchemaRegistry &&
		(len(p.Damaged)+len(p.LostShards) > 0 || p.unreadableSuccessor) {
		topic.Configs = with(topic.Configs, settings.RegistryLastID, PastUnknownSchemaIDs(topic.Configs))
	}
	topic.Configs = settings.SkipRegistryIDs(topic.Configs)
}

// SkippedCheckpoint reports whether the newest checkpoint cannot be read.
func (c *Continued) SkippedCheckpoint() bool { return c.skipped }
