package image

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// ConfigResource identifies the owner of a setting: a topic by name, or a broker ("" is the cluster-wide default).
type ConfigResource struct {
	Topic bool
	Name  string
}

// Delta describes what one command or controller change altered in the image. A watcher that has seen every earlier
// image can rely on it alone. If Reset is set, the watcher must instead compare the whole image with its own state.
type Delta struct {
	Index uint64
	// Reset is set if anything may have changed: on a watcher's first call, after a snapshot was installed, or after
	// updates were dropped for a slow watcher. The lists are then empty.
	Reset bool

	TopicsCreated []*Topic
	TopicsDeleted []*Topic // the topics as they were before the deletion
	// Partitions that were created, or whose leader, epochs, replicas or ISR changed.
	PartitionsChanged []kafka.TopicIDPartition
	ConfigsChanged    []ConfigResource
	// GroupConfigsChanged are the groups whose settings changed. Only the group coordinator uses them.
	GroupConfigsChanged []string
	TierChanged         []kafka.TopicIDPartition
	BrokersChanged      []kafka.BrokerID
	VotersChanged       bool
	FeaturesChanged     bool
	CheckpointWritten   bool // a checkpoint was written to the bucket
	ControllerChanged   bool
	AttachmentsChanged  bool
	LinksChanged        bool // a Link or a TopicLink has changed

	// DeletedChanged are the topics whose DeletedTopic was added, changed or removed, or whose saved offsets changed.
	DeletedChanged []kafka.TopicID

	// ErasuresChanged are the ids of the erasures that were added, changed or removed.
	ErasuresChanged []kafka.UUID

	ACLsChanged        bool
	QuotasChanged      bool
	CredentialsChanged []access.CredentialID // the credentials that were set or removed
}

// AccessChanged reports whether ACLs, credentials or quotas changed.
func (d *Delta) AccessChanged() bool {
	return d.ACLsChanged || d.QuotasChanged || len(d.CredentialsChanged) > 0
}

// Empty reports whether the delta has no change that is relevant to watchers.
func (d *Delta) Empty() bool {
	return !d.Reset && !d.ControllerChanged && !d.FeaturesChanged && !d.CheckpointWritten && len(d.ErasuresChanged) == 0 &&
		!d.AttachmentsChanged && !d.LinksChanged &&
		len(d.TopicsCreated) == 0 && len(d.TopicsDeleted) == 0 && len(d.PartitionsChanged) == 0 &&
		len(d.ConfigsChanged) == 0 && len(d.GroupConfigsChanged) == 0 && len(d.TierChanged) == 0 &&
		len(d.BrokersChanged) == 0 && !d.VotersChanged && !d.AccessChanged() && len(d.DeletedChanged) == 0
}
