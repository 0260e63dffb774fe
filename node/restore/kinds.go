package restore

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/base"
	plan "github.com/firnlog/firn/tiering/restore"
)

// kind describes how a restore and a quorum recovery apply one category of metadata, such as ACLs, from a checkpoint.
type kind struct {
	name   string
	fields []string // the fields of checkpoint.Checkpoint that hold this metadata
	// shared applies this metadata in both a restore and a quorum recovery. It is idempotent. A restore calls it in the
	// phase given by step.
	shared func(*target) error
	step   step
	// recover is set instead of shared for metadata that a quorum recovery updates in place, but that a restore builds
	// from scratch: topic ids, logs and group offsets.
	recover func(*recovery) error
	// always makes a quorum recovery apply this kind even if no checkpoint is newer than the surviving node's metadata.
	always bool
	// unused is the reason why a recovery ignores these fields.
	unused string
}

// step is the phase of a restore in which a kind of metadata is applied.
type step uint8

const (
	settingsStep step = iota + 1
	attachmentsStep
	linksStep
	erasuresStep
	inheritanceStep
)

// kinds returns all kinds of metadata, in the order in which a quorum recovery applies them. Every field of
// checkpoint.Checkpoint must be listed in an entry.
func kinds() []kind {
	type fields = []string
	return []kind{
		{
			name: "identity", fields: fields{"Root.ClusterID", "Root.Index", "Root.ID", "Root.WrittenAt", "Damaged"},
			unused: "they describe the checkpoint itself",
		},
		{name: "lost shards", fields: fields{"LostShards", "LostWatermarks"}, unused: "a recovery takes whole checkpoints"},
		{name: "addresses", fields: fields{"Root.Addresses"}, unused: "brokers register again"},
		// The feature level is applied first, because it decides what the remaining kinds of metadata can store.
		{
			name: "feature level", fields: fields{"Root.FeatureLevel"},
			shared: takeLevel, step: settingsStep, always: true,
		},
		{name: "producer ids", fields: fields{"Root.NextProducerID"}, shared: takeProducerIDs, step: settingsStep},
		{
			name: "broker settings", fields: fields{"Root.BrokerConfigs", "Root.SingleBrokerConfigs"},
			shared: takeBrokerSettings, step: settingsStep,
		},
		{name: "retention", fields: fields{"Root.StaticConfigs"}, recover: (*recovery).keepDefaults, always: true},
		{name: "group settings", fields: fields{"Groups.Configs"}, shared: takeGroupSettings, step: settingsStep},
		{name: "ACLs", fields: fields{"Access.ACLs"}, shared: takeACLs, step: settingsStep},
		{name: "users", fields: fields{"Access.Credentials"}, shared: takeUsers, step: settingsStep},
		{name: "quotas", fields: fields{"Access.Quotas"}, shared: takeQuotas, step: settingsStep},
		{name: "detached clusters", fields: fields{"Attachments"}, recover: (*recovery).detachOutdated},
		{name: "deletions", fields: fields{"Topics"}, recover: (*recovery).deleteOutdated},
		// This entry also covers holds and schema ids, which are stored as topic settings, and hidden records and their undo
		// state, which are part of the tier state.
		{name: "topics", fields: fields{"Topics"}, recover: (*recovery).takeTopics, always: true},
		{name: "deleted topics", fields: fields{"Deleted"}, recover: (*recovery).takeDeleted},
		{name: "attachments", fields: fields{"Attachments"}, shared: takeAttachments, step: attachmentsStep},
		{name: "placement", recover: (*recovery).loseBrokers, always: true}, // checkpoints have no replica placement
		{name: "ceilings", fields: fields{"Topics"}, recover: (*recovery).setCeilings, always: true},
		{name: "links", fields: fields{"Links.Links"}, shared: takeLinks, step: linksStep, always: true},
		{name: "link states", fields: fields{"Links.Topics"}, recover: (*recovery).takeLinkStates, always: true},
		{name: "erasures", fields: fields{"Erasures"}, shared: takeErasures, step: erasuresStep},
		{
			name: "predecessors and final deletions", fields: fields{"Inheritance.Predecessors", "Inheritance.Deletions"},
			shared: takeInheritance, step: inheritanceStep,
		},
		{
			name: "committed offsets", fields: fields{"Groups.Name", "Groups.Offsets", "Groups.Shares"},
			recover: (*recovery).takeOffsets, always: true,
		},
	}
}

// target is the metadata that a restore or a recovery changes.
type target struct {
	from    *plan.Plan
	level   int16            // the feature level to set
	brokers []kafka.BrokerID // the brokers on which attached topics are placed
	// replaces is true in a recovery, which removes metadata that the plan lacks. A restore only adds.
	replaces bool
	image    func() *image.Image
	propose  func(command.Command) error
}

func restoreTarget(ctx context.Context, b *base.Base, from *plan.Plan) *target {
	return &target{
		from: from, brokers: []kafka.BrokerID{b.Config.NodeID}, image: b.Meta.Image,
		propose: func(cmd command.Command) error {
			_, err := b.Meta.Propose(ctx, cmd)
			return err
		},
	}
}

// restore applies the kinds of metadata that belong to a step.
func (t *target) restore(s step) error {
	for _, row := range kinds() {
		if row.step != s {
			continue
		}
		if err := row.shared(t); err != nil {
			return fmt.Errorf("restore the %s: %w", row.name, err)
		}
	}
	return nil
}

// outdated returns the existing metadata that the plan replaces: the current image in a quorum recovery, and an empty
// image in a restore, which only adds.
func (t *target) outdated() *image.Image {
	if t.replaces {
		return t.image()
	}
	return image.Empty()
}

func (t *target) apply(commands ...command.Command) error {
	for _, cmd := range commands {
		if err := t.propose(cmd); err != nil {
			return err
		}
	}
	return nil
}
