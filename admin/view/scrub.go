package view

// PathScrub is the path of the routes that check local segments for corruption.
const PathScrub = "/api/v1/scrub"

// Scrub reports each broker's last requested scrub: a check of its sealed segments for corruption.
type Scrub struct {
	Brokers []BrokerScrub `json:"brokers"`
}

// BrokerScrub reports one broker's last requested check of its sealed segments for corruption.
type BrokerScrub struct {
	Broker int32  `json:"broker"`
	Error  string `json:"error,omitempty"` // why the broker did not respond
	// When the scrub was requested; 0 if there was no request since the broker started.
	RequestedAt  int64 `json:"requested_at"`
	Running      bool  `json:"running"`
	Bytes        int64 `json:"bytes"`
	CheckedBytes int64 `json:"checked_bytes"`
	Failed       int   `json:"failed"` // number of segments, logs and log directories that failed the check
	// The first 100 failures, without topics that the caller may not describe.
	Findings []ScrubFinding `json:"findings"`
}

// ScrubFinding is a segment, log or log directory that failed the check. The offsets are not set for an offline log,
// and the topic is empty for a failed log directory.
type ScrubFinding struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	BaseOffset int64  `json:"base_offset"`
	EndOffset  int64  `json:"end_offset"`
	Detail     string `json:"detail"`
}
