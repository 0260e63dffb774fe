package image

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// Attachment is another cluster, the source, whose topics this cluster serves from the source's bucket.
type Attachment struct {
	Cluster kafka.UUID // the source's id when it was attached; it identifies the attachment
	URL     string     // the location of the source's object store, without credentials
	Topics  string     // a regular expression for whole topic names; empty matches all
	Prefix  string     // prepended to the source's topic names in this cluster

	// Current is the id of the cluster whose checkpoints are followed: Cluster, or the latest cluster that was restored
	// from it.
	Current kafka.UUID
	// Checkpoint is the key of the newest checkpoint that was applied, at least in part, or empty. CheckpointAt is when
	// the source wrote it, in Unix milliseconds.
	Checkpoint   string
	CheckpointAt int64
	// Revision is the index of the last command that changed the attachment or the metadata copied from the source.
	Revision uint64
}

// SchemasTopic returns the name that the source's _schemas topic has in this cluster.
func (a *Attachment) SchemasTopic() string { return settings.RegistryTopic + "." + a.Cluster.Hex() }

// LocalName returns the name that a topic of the source has in this cluster.
func (a *Attachment) LocalName(source string) string {
	if source == settings.RegistryTopic {
		return a.SchemasTopic()
	}
	return a.Prefix + source
}

// SourceName is the inverse of LocalName.
func (a *Attachment) SourceName(local string) string {
	if local == a.SchemasTopic() {
		return settings.RegistryTopic
	}
	return strings.TrimPrefix(local, a.Prefix)
}

// Attached reports whether this cluster serves the topic as a read replica, from another cluster's bucket.
func (t *Topic) Attached() bool { return !t.Source.IsZero() }

// Attached reports whether this cluster serves the topic as a read replica, from another cluster's bucket.
func (h TopicInfo) Attached() bool { return !h.Source.IsZero() }

// Attachments returns the attachments, ordered by cluster id. The caller must not change them.
func (i *Image) Attachments() []*Attachment { return i.attachments }

// Attachment finds an attachment by its Cluster.
func (i *Image) Attachment(cluster kafka.UUID) (*Attachment, bool) {
	for _, a := range i.attachments {
		if a.Cluster == cluster {
			return a, true
		}
	}
	return nil, false
}

// WithAttachment returns an image that contains added, in place of any attachment of the same cluster. The caller must
// not modify added afterwards.
func (i *Image) WithAttachment(added *Attachment) *Image {
	next := i.WithoutAttachment(added.Cluster)
	next.attachments = append(next.attachments, added)
	slices.SortFunc(next.attachments, func(a, b *Attachment) int { return slices.Compare(a.Cluster[:], b.Cluster[:]) })
	return next
}

// WithoutAttachment removes an attachment, but not its topics.
func (i *Image) WithoutAttachment(cluster kafka.UUID) *Image {
	next := *i
	next.attachments = nil
	for _, a := range i.attachments {
		if a.Cluster != cluster {
			next.attachments = append(next.attachments, a)
		}
	}
	return &next
}

// AttachedTopics returns the live and the suspended topics of an attachment. A suspended topic was deleted at the
// source, and returns if the source undoes the deletion.
func (i *Image) AttachedTopics(cluster kafka.UUID) (live, suspended []TopicInfo) {
	for topic := range i.TopicInfos() {
		if topic.Source == cluster {
			live = append(live, topic)
		}
	}
	for deleted := range i.DeletedTopics() {
		if deleted.Topic.Source == cluster {
			suspended = append(suspended, deleted.Topic.TopicInfo())
		}
	}
	return live, suspended
}
