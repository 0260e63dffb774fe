package view

// PathCompaction is the path of the routes about log compaction.
const PathCompaction = "/api/v1/compaction"

// TopicCompaction reports the log cleaner's progress on the partitions of a topic.
type TopicCompaction struct {
	Topic      string                `json:"topic"`
	TopicID    string                `json:"topic_id"`
	Partitions []PartitionCompaction `json:"partitions"`
}

// PartitionCompaction reports the log cleaner's progress on one partition. `waiting`, `running`, `set_aside` and
// `broken_off` cover all running replicas; the other fields are the leader's. The fields from `start_offset` on
// describe the current pass, or the last one.
type PartitionCompaction struct {
	Partition   int32   `json:"partition"`
	Unknown     string  `json:"unknown,omitempty"`    // why the leader did not report this partition
	Waiting     bool    `json:"waiting"`              // whether a requested pass is waiting to start
	Running     bool    `json:"running"`              // whether a pass is in progress
	SetAside    string  `json:"set_aside,omitempty"`  // why the partition is uncleanable
	BrokenOff   string  `json:"broken_off,omitempty"` // why the last pass was aborted, such as a full disk; it is retried
	Passes      int64   `json:"passes"`               // number of passes since the broker started
	LastPassAt  int64   `json:"last_pass_at"`         // time at which the last pass ended
	DirtyRatio  float64 `json:"dirty_ratio"`          // share of the log that a pass could clean, from 0 to 1
	DirtyBytes  int64   `json:"dirty_bytes"`          // size of the data that a pass could clean
	StartOffset int64   `json:"start_offset"`         // first offset whose key the pass adds to its offset map
	EndOffset   int64   `json:"end_offset"`           // end of the range that the pass rewrites
	// End of the cleanable range. If it is above `end_offset`, not all keys fit in memory, and another pass continues from
	// there.
	TargetOffset int64 `json:"target_offset"`
	BytesToRead  int64 `json:"bytes_to_read"`
	BytesRead    int64 `json:"bytes_read"`
	BytesWritten int64 `json:"bytes_written"`
	RecordsRead  int64 `json:"records_read"`
	RecordsKept  int64 `json:"records_kept"`
}
