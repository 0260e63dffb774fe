package view

// PathTier is the path of the routes about remote segments.
const PathTier = "/api/v1/tier"

// TierStatus reports the upload progress of each tiered partition.
type TierStatus struct {
	Broker     int32           `json:"broker"` // the broker that responded
	Partitions []TierPartition `json:"partitions"`
	// The `storage_class` in the responding broker's `firn.object.store`.
	StorageClass string       `json:"storage_class,omitempty"`
	Attachments  []Attachment `json:"attachments,omitempty"`
	// The records that a restore from the bucket would lose, in the whole cluster.
	Risk *Risk `json:"risk,omitempty"`
}

// TierPartition describes the remote and local ranges of a partition, which overlap until local segments are deleted.
// Values that only the leader knows are -1 if it does not respond.
type TierPartition struct {
	Topic          string `json:"topic"`
	TopicID        string `json:"topic_id"`
	Partition      int32  `json:"partition"`
	Start          int64  `json:"start"`       // first offset in the bucket
	End            int64  `json:"end"`         // end of the remote range; equal to `start` if it is empty
	LogStart       int64  `json:"log_start"`   // log start offset, whether local or remote
	LocalStart     int64  `json:"local_start"` // first offset on the leader's disk; -1 if the log is offline
	HighWatermark  int64  `json:"high_watermark"`
	LogEnd         int64  `json:"log_end"`     // the leader's log end offset
	Segments       int64  `json:"segments"`    // number of remote segments
	Bytes          int64  `json:"bytes"`       // total size of the remote segments
	PlainBytes     int64  `json:"plain_bytes"` // size of the remote batches before packing
	LocalBytes     int64  `json:"local_bytes"` // size on the leader's disk
	Leader         int32  `json:"leader"`      // -1 if it has no leader
	LeaderEpoch    int32  `json:"leader_epoch"`
	UploadLagBytes int64  `json:"upload_lag_bytes"` // size of the sealed segments that are not uploaded yet
	// Age of the oldest record that a restore would lose; 0 if there is none. It is -1 if the partition was not checked,
	// is attached or is no longer tiered.
	AtRiskMs *int64 `json:"at_risk_ms,omitempty"`
	// The verdict on the partition's topic; see `state` of a [Risk]. Omitted if the topic is attached or no longer tiered.
	State string `json:"state,omitempty"`

	Attached bool `json:"attached,omitempty"` // whether the partition is served from another cluster's bucket
	// Set if the topic has `firn.index` and is not attached.
	Index *TierIndex `json:"index,omitempty"`
}

// TierIndex says how much of a partition is indexed. It leaves out hidden segments.
type TierIndex struct {
	Terms []string `json:"terms"` // the entries of `firn.index`
	// False if the leader has not responded, has not examined the partition yet, or may not upload. The numbers are
	// then 0.
	Reported     bool   `json:"reported"`
	IndexedBytes int64  `json:"indexed_bytes"`   // size of the remote segments that have an index with all terms
	PendingBytes int64  `json:"pending_bytes"`   // size of those that wait for one
	Objects      int64  `json:"objects"`         // number of indexes
	Bytes        int64  `json:"bytes"`           // their total size
	Error        string `json:"error,omitempty"` // why indexing is failing

	// About this much of `indexed_bytes` is still scanned, because it has records that could not be decoded.
	UndecodableBytes int64 `json:"undecodable_bytes,omitempty"`
	// The size of the remote segments that get no index: those under 2 MiB, and those with lost offsets.
	ExemptBytes int64    `json:"exempt_bytes,omitempty"`
	Fields      []string `json:"fields,omitempty"` // those of `terms` that are fields, and that an indexed record has
}

// TierObjects lists the remote segments of a topic, by partition and base offset.
type TierObjects struct {
	Topic   string      `json:"topic"`
	TopicID string      `json:"topic_id"`
	Entries []TierEntry `json:"entries"`
	// Where the next page starts, as `PARTITION:OFFSET`; absent on the last page. A segment that is merged between two
	// requests may overlap the previous page.
	Next string `json:"next,omitempty"`
}

// MaxTierEntries is the maximum number of entries in a page of [TierObjects], which is then about 2 MB.
const MaxTierEntries = 5000

// TierEntry is one committed remote segment.
type TierEntry struct {
	Topic        string `json:"topic"`
	Partition    int32  `json:"partition"`
	BaseOffset   int64  `json:"base_offset"`   // first offset that the segment covers
	EndOffset    int64  `json:"end_offset"`    // end offset of the segment (exclusive)
	LeaderEpoch  int32  `json:"leader_epoch"`  // epoch of the leader that uploaded it
	UploadID     string `json:"upload_id"`     // the upload's id, which is part of `key`
	Key          string `json:"key"`           // object name, relative to the prefix of `firn.object.store`
	Bytes        int64  `json:"bytes"`         // size of the object
	PlainBytes   int64  `json:"plain_bytes"`   // size of its batches before packing
	Packed       bool   `json:"packed"`        // whether it has compressed chunks
	MaxTimestamp int64  `json:"max_timestamp"` // largest timestamp of its records
}

// TierDrop lists the remote records that are deleted so that the disabling of tiered storage can finish.
type TierDrop struct {
	Topic      string              `json:"topic"`
	DryRun     bool                `json:"dry_run"`
	Partitions []TierDropPartition `json:"partitions"` // the partitions with records to delete, or with an error
}

// TierDropPartition is the range of offsets that is deleted from one partition.
type TierDropPartition struct {
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`              // exclusive: the new log start offset
	Error     string `json:"error,omitempty"` // why the request failed for this partition
}

// Error is the body of an API response whose status is not 2xx.
type Error struct {
	Error string `json:"error"` // a description, whose wording may change
}
