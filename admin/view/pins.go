package view

// PathPins is the path of the routes about pins.
const PathPins = "/api/v1/pins"

// PinRequest is a request for a snapshot of a topic's remote segments. Their objects are not deleted during the lease,
// so a program can read them directly from the bucket.
type PinRequest struct {
	Topic string `json:"topic"`
	// Duration of the lease, counted while the cluster runs: six hours by default, at most seven days.
	LeaseMs    int64      `json:"lease_ms,omitempty"`
	Partitions []PinRange `json:"partitions,omitempty"` // the ranges to pin; by default everything in the bucket
}

// PinRange is an offset range of a partition. In a request, it is clipped to the offsets that are in the bucket.
type PinRange struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from,omitempty"` // first offset
	// End of the range (exclusive); in a request, 0 means the end of the remote log.
	To int64 `json:"to,omitempty"`
}

// Pin is a snapshot of a topic's remote segments.
type Pin struct {
	ID         string         `json:"id"`
	LeaseMs    int64          `json:"lease_ms"`   // duration of the lease
	ClusterID  string         `json:"cluster_id"` // in hexadecimal, as in object keys
	Topic      string         `json:"topic"`
	TopicID    string         `json:"topic_id"`
	Origins    []string       `json:"origins"`         // ids of the clusters that wrote objects of the topic; at least one
	Store      string         `json:"store,omitempty"` // the broker's `firn.object.store`, without credentials
	Partitions []PinPartition `json:"partitions"`
	// True if the topic is attached from another cluster. `store` and `cluster_id` then refer to that source, which does
	// not honor the pin and may delete the objects.
	Attached bool `json:"attached,omitempty"`
	// The entries of the topic's `firn.index`.
	Index []string `json:"index,omitempty"`
}

// PinPartition contains the pinned range of a partition and the current offsets of its log.
type PinPartition struct {
	Partition        int32 `json:"partition"`
	LogStart         int64 `json:"log_start"`          // log start offset
	HighWatermark    int64 `json:"high_watermark"`     // -1 if the log is offline or its leader did not respond
	LastStableOffset int64 `json:"last_stable_offset"` // -1 if the log is offline or its leader did not respond
	Start            int64 `json:"start"`              // first pinned offset
	End              int64 `json:"end"`                // end of the pinned range
	// The top-level manifest items that overlap the range, in the binary format of docs/internals/format.md. They may
	// extend beyond the range.
	Items []byte `json:"items"`
}

// Pins lists the pins of the cluster.
type Pins struct {
	Pins []PinStatus `json:"pins"`
}

// PinStatus describes a pin and its remaining lease.
type PinStatus struct {
	ID         string     `json:"id"`
	Topic      string     `json:"topic"` // empty if the topic was deleted
	TopicID    string     `json:"topic_id"`
	LeaseMs    int64      `json:"lease_ms"` // time until the lease expires
	Partitions []PinRange `json:"partitions"`
}
