package view

// PathVerify is the path of the [Verification].
const PathVerify = "/api/v1/verify"

// Verification reports a running or finished comparison of the bucket with the manifests.
type Verification struct {
	Broker int32 `json:"broker"` // the node that runs or ran it
	// Brokers that did not respond, and may have run a more recent verification.
	Unanswered []int32          `json:"unanswered"`
	Topics     []string         `json:"topics"` // the topics to verify; empty for all
	Depth      string           `json:"depth"`  // `listing`, `tails` or `data`
	Scrub      bool             `json:"scrub"`  // whether the verification was started automatically, not by a user
	Running    bool             `json:"running"`
	Partitions int              `json:"partitions"` // number of partitions to verify
	Verified   int              `json:"verified"`   // number of partitions verified so far
	Objects    int64            `json:"objects"`    // number of objects checked
	Bytes      int64            `json:"bytes"`      // bytes read from these objects
	StartedAt  int64            `json:"started_at"` // when the verification started; 0 if none has run
	EndedAt    int64            `json:"ended_at"`   // when the verification ended; 0 if it has not ended
	Found      map[string]int64 `json:"found"`      // number of findings by kind
	Findings   []Finding        `json:"findings"`   // the first 1,000 findings
	// Why the verification cannot continue at the moment, or was stopped.
	Error string `json:"error,omitempty"`
	// The reads that were skipped. Set only in the response to a request whose depth was lowered by `avoid_reads`.
	Avoided *AvoidedReads `json:"avoided,omitempty"`
	// The comparison of the nodes' metadata. Set only for a verification of all topics, in a multi-node cluster.
	Metadata *MetadataComparison `json:"metadata,omitempty"`
}

// MetadataComparison reports whether the nodes had the same metadata at one index of the metadata log.
type MetadataComparison struct {
	Index    int64   `json:"index"`
	Compared []int32 `json:"compared"` // the nodes that reported a hash of their metadata
	Missing  []int32 `json:"missing"`  // the nodes that reported no hash
	// The nodes that disagree with the majority; all compared nodes if there is no majority.
	Differing []int32  `json:"differing"`
	Kinds     []string `json:"kinds"` // the kinds of metadata that differ, such as `topics`
}

// AvoidedReads describes the objects that a verification lists but does not read, because of their storage class.
type AvoidedReads struct {
	StorageClass string `json:"storage_class"`
	Objects      int64  `json:"objects"` // number of remote segments
	Bytes        int64  `json:"bytes"`   // total size of these segments
}

// Finding is a problem that a verification found in the bucket.
type Finding struct {
	Kind       string `json:"kind"` // `missing`, `size`, `damaged`, `unknown`, `manifest` or `lost`
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	BaseOffset int64  `json:"base_offset"`
	EndOffset  int64  `json:"end_offset"`
	Key        string `json:"key"` // object name
	Detail     string `json:"detail"`
	// True if the object has since been uploaded again, put back, or removed from its log.
	Resolved bool   `json:"resolved"`
	Advice   string `json:"advice"` // what to do; empty if the finding is resolved, or if `detail` says it
}

// PathGarbage is the path of the [Garbage] report.
const PathGarbage = "/api/v1/garbage"

// Garbage counts the objects that no longer belong to a log, by the condition that delays their deletion.
type Garbage struct {
	Grace       int    `json:"grace"`           // waiting for `firn.tier.gc.grace.ms` to pass
	Checkpoints int    `json:"checkpoints"`     // waiting for two checkpoints that do not refer to them
	Pins        int    `json:"pins"`            // waiting for a pin to end
	Due         int    `json:"due"`             // ready to be deleted
	At          int64  `json:"at"`              // time of the controller's last check; 0 if none since it started
	Error       string `json:"error,omitempty"` // why the last collection failed
	// Confirms that the controller has honored the request's `without_checkpoint=true`. Omitted if the request lacks that
	// option.
	WithoutCheckpoint bool `json:"without_checkpoint,omitempty"`
}
