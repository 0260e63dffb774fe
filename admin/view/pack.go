package view

// PathPack is the path of the routes that pack a topic's existing objects.
const PathPack = "/api/v1/pack"

// PackEstimate is the expected effect of packing a topic, estimated by compressing samples.
type PackEstimate struct {
	Topic       string `json:"topic"`
	Objects     int64  `json:"objects"`      // number of remote segments
	Bytes       int64  `json:"bytes"`        // current size of the remote segments
	PackedBytes int64  `json:"packed_bytes"` // estimated size after packing
	ReadBytes   int64  `json:"read_bytes"`   // estimated size of the remote segments that packing reads and replaces
	// The cost of the requests of packing, and the monthly saving; -1 without prices.
	Cost          float64     `json:"cost"`
	MonthlySaving float64     `json:"monthly_saving"`
	Currency      string      `json:"currency"`
	Advice        *PackAdvice `json:"advice"` // null if no setting is known to make new remote segments smaller
}

// PackAdvice says how much smaller new remote segments would be if the broker recompressed their batches.
type PackAdvice struct {
	Codec   string  `json:"codec"`   // of the producers: zstd or gzip
	Setting string  `json:"setting"` // the topic setting, as NAME=VALUE
	Saving  float64 `json:"saving"`  // the estimated fraction of the bytes that it saves
}

// Packing is the progress of the current or most recent packing of a topic, summed over all brokers.
type Packing struct {
	Topic       string  `json:"topic"`
	Running     bool    `json:"running"`
	Partitions  int     `json:"partitions"`   // number of tiered partitions
	Done        int     `json:"done"`         // number of partitions whose objects have all been examined
	Packed      int64   `json:"packed"`       // number of rewritten objects
	BytesBefore int64   `json:"bytes_before"` // size of the rewritten objects before packing
	BytesAfter  int64   `json:"bytes_after"`  // size of the rewritten objects after packing
	NoGain      int64   `json:"no_gain"`      // number of objects that do not compress
	Unreadable  int64   `json:"unreadable"`   // number of corrupt, missing or archived objects
	Waiting     string  `json:"waiting"`      // the reason why a broker is pausing, or empty
	Error       string  `json:"error"`        // the first failure, or empty
	Silent      []int32 `json:"silent"`       // brokers that did not respond
}
