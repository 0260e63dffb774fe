package view

// PathAttachments is the path of the routes about attached clusters.
const PathAttachments = "/api/v1/attachments"

// The states of an attachment.
const (
	AttachmentFollowing = "following"
	AttachmentFailing   = "failing"
	AttachmentOutdated  = "upgrade_needed"
	AttachmentUnknown   = "unknown"
)

// NewAttachment is a request to serve the topics of another cluster from its object store.
type NewAttachment struct {
	URL     string `json:"url"`               // the source's `firn.object.store`
	Cluster string `json:"cluster,omitempty"` // the source's cluster id; needed if several clusters use the store
	Pattern string `json:"pattern,omitempty"` // RE2 expression for the whole topic name; by default all tiered topics
	Prefix  string `json:"prefix,omitempty"`  // prepended to the source's topic names
}

// Attachments lists the clusters whose topics this cluster serves as a read replica.
type Attachments struct {
	Attachments []Attachment `json:"attachments"`
	Change      Action       `json:"change"` // whether the caller may attach and detach
}

// Attachment describes an attached cluster. Ids are in hexadecimal. In the state `unknown`, counts and sizes are -1.
type Attachment struct {
	// The source's cluster id when it was attached; empty for a `firn.attach` URL that is not attached yet.
	Cluster   string `json:"cluster"`
	Following string `json:"following"` // the source's current cluster id, which changes when the source is restored
	URL       string `json:"url"`
	Pattern   string `json:"pattern"`
	Prefix    string `json:"prefix"`
	// `following`, `failing`, `upgrade_needed`, or `unknown` if the controller does not respond.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"` // the cause of a state other than `following`
	// Time of the source's checkpoint that is in use. An idle source writes no new checkpoints.
	CheckpointAt int64          `json:"checkpoint_at"`
	PolledAt     int64          `json:"polled_at"` // time of the current controller's last successful poll, or 0
	Topics       int            `json:"topics"`
	Partitions   int            `json:"partitions"`
	Bytes        int64          `json:"bytes"`   // size in the source's bucket
	Schemas      bool           `json:"schemas"` // whether the source's `_schemas` is attached
	Skipped      []SkippedTopic `json:"skipped"`
}

// SkippedTopic is a topic of the source that could not be attached.
type SkippedTopic struct {
	Topic  string `json:"topic"` // the topic's name, with the attachment's prefix unless it is `_schemas`
	Reason string `json:"reason"`
	// True if its name or id cannot be used in this cluster; false if it was skipped because it is not tiered.
	Conflict bool `json:"conflict"`
}

// TopicSource is the origin of an attached topic.
type TopicSource struct {
	Cluster string `json:"cluster"`
	Topic   string `json:"topic"` // the topic's name in the source cluster
}
