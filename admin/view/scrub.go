package view

// PathScrub is the path of the routes about the check of local segments.
const PathScrub = "/api/v1/scrub"

// Scrub reports the last requested check of each broker's sealed segments.
type Scrub struct {
	Brokers []BrokerScrub `json:"brokers"`
}

// BrokerScrub reports the last requested check of one broker's sealed segments.
type BrokerScrub struct {
	Broker       int32          `json:"broker"`
	Error        string         `json:"error,omitempty"` // why the broker did not respond
	RequestedAt  int64          `json:"requested_at"`    // 0 if there was no request since the broker started
	Running      bool           `json:"running"`
	Bytes        int64          `json:"bytes"`
	CheckedBytes int64          `json:"checked_bytes"`
	Failed       int            `json:"failed"`   // number of segments, logs and log directories that did not pass
	Findings     []ScrubFinding `json:"findings"` // the first 100, without topics that the caller may not describe
}

// ScrubFinding is a segment that did not pass. An offline log has no offsets, and a failed log directory no topic.
type ScrubFinding struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	BaseOffset int64  `json:"base_offset"`
	EndOffset  int64  `json:"end_offset"`
	Detail     string `json:"detail"`
}
