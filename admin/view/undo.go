package view

// The paths of the routes that bring back deleted topics and hidden records. All except PathUndo are followed by a
// topic name.
const (
	PathUndo        = "/api/v1/undo"
	PathUndoTopic   = PathUndo + "/topics"
	PathUndoRecords = PathUndo + "/records"
	PathUndoDrop    = PathUndo + "/drop"
)

// Undo lists the deleted topics and hidden records that can be brought back.
type Undo struct {
	Topics  []DeletedTopic  `json:"topics"`        // by name, the latest deletion first
	Records []HiddenRecords `json:"records"`       // by topic, partition and offset
	Off     string          `json:"off,omitempty"` // always omitted, because undo is available in every cluster
	Change  Action          `json:"change"`        // whether the caller may bring back or drop topics and records
}

// DeletedTopic is a deleted topic that can be brought back.
type DeletedTopic struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	DeletedAt int64  `json:"deleted_at"` // Unix milliseconds
	// Time left to undo the deletion, counted only while the cluster runs; -1 if the topic's objects are kept
	// indefinitely. It can increase while a partition is still uploading.
	LeftMs     int64              `json:"left_ms"`
	Bytes      int64              `json:"bytes"`      // size in the bucket
	NameTaken  bool               `json:"name_taken"` // whether its name conflicts with an existing topic
	Partitions []DeletedPartition `json:"partitions"`
	Groups     []string           `json:"groups"` // the groups whose committed offsets an undo restores
	// Committed offsets that an undo lowers, because they are past the partition's restored end.
	Moved []MovedOffset `json:"moved"`
}

// The states of a DeletedPartition.
const (
	UndoComplete  = "complete"
	UndoUploading = "uploading"
	UndoUnsure    = "unsure"
)

// DeletedPartition is the part of a deleted partition that is in the bucket.
type DeletedPartition struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start"` // log start offset
	End       int64 `json:"end"`   // end offset of the uploaded records (exclusive)
	// `complete`; `uploading` while the records from `end` on are still being uploaded; or `unsure` if records from `end`
	// on may be lost.
	State   string  `json:"state"`
	Brokers []int32 `json:"brokers"`              // the brokers that can complete the upload
	Aborted int32   `json:"aborted_transactions"` // number of transactions that were open at the deletion
}

// MovedOffset is a committed offset that an undo lowers to the end of the restored partition.
type MovedOffset struct {
	Group     string `json:"group"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"`
	Restored  int64  `json:"restored"`
}

// HiddenRecords is a range of records that retention or DeleteRecords has removed, and that can be brought back.
type HiddenRecords struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`      // exclusive
	Bytes     int64  `json:"bytes"`   // size in the bucket; -1 if unknown
	LeftMs    int64  `json:"left_ms"` // time left to bring the records back, counted only while the cluster runs
	Held      bool   `json:"held"`    // whether a legal hold keeps the records even after `left_ms`
}

// UndoTopic is a request to bring back a deleted topic.
type UndoTopic struct {
	TopicID string `json:"topic_id,omitempty"` // required if several deleted topics have the name
	As      string `json:"as,omitempty"`       // a new name for the topic
	// Bring the topic back even if a partition is still uploading. Records that are not in the bucket yet are then lost.
	AcceptLoss bool `json:"accept_loss,omitempty"`
}

// UndoneTopic describes a topic that was brought back.
type UndoneTopic struct {
	Topic   string       `json:"topic"` // the name under which the topic was brought back
	Deleted DeletedTopic `json:"deleted"`
}

// UndoRecords is a request to bring back the hidden records of a topic.
type UndoRecords struct {
	Settings map[string]string `json:"settings,omitempty"` // topic settings to change first
}

// UndoneRecords describes records that were brought back.
type UndoneRecords struct {
	Records     []HiddenRecords `json:"records"`
	HiddenAgain []HiddenRecords `json:"hidden_again"` // the parts of `records` that the topic's retention will hide again
	Skipped     []SkippedRange  `json:"skipped"`
	// True if a group coordinator did not respond, so `skipped` may be incomplete.
	GroupsUnknown bool       `json:"groups_unknown"`
	TableGaps     []TableGap `json:"table_gaps"`
	// True if `table_gaps` may be incomplete, because the table's first offsets are currently unknown, or a legal hold has
	// kept records past their undo period.
	TableUnknown bool `json:"table_unknown"`
}

// SkippedRange is a range of records that were brought back below a group's committed offset. The group does not read
// them unless its offset is reset.
type SkippedRange struct {
	Group     string `json:"group"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"` // exclusive
}

// UndoDrop is a request to permanently discard a deleted topic, or the hidden records of a topic.
type UndoDrop struct {
	TopicID string `json:"topic_id,omitempty"` // required if the name is ambiguous
}

// Dropped lists the deleted topics and hidden records that a request has permanently discarded.
type Dropped struct {
	Topics  []DeletedTopic  `json:"topics"`
	Records []HiddenRecords `json:"records"`
}
