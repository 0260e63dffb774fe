package view

// PathHistory answers GET with History: ?sort= is name, remote_bytes, local_bytes, upload_lag or cost. Below
// PathHistory + "/{topic}":
//
//	GET ?retention.ms=N  TopicHistory, with what this retention would save beside the usual ones
//	POST /seal           Done: the active segments are closed, so that they go to the bucket
const PathHistory = "/api/v1/history"

// History is a page of the tiered topics that the caller may see.
type History struct {
	Page       Page           `json:"page"`
	Topics     []HistoryRow   `json:"topics"`
	Untiered   int            `json:"untiered"` // topics that are on disks only
	Total      HistoryUse     `json:"total"`    // of all pages
	Prices     *Prices        `json:"prices"`   // null unless firn.console.prices is set
	Requests   StoreRequests  `json:"requests"`
	VerifiedAt int64          `json:"verified_at"` // end of the last verification of all topics; 0 is never
	Silent     []int32        `json:"silent"`      // brokers that have not answered, whose part is missing
	Actions    HistoryActions `json:"actions"`
}

// HistoryActions are what the caller may do with the bucket.
type HistoryActions struct {
	Seal   Action `json:"seal"`
	Verify Action `json:"verify"`
}

// Prices are those of firn.console.prices.
type Prices struct {
	Currency string  `json:"currency"`
	GBMonth  float64 `json:"gb_month"` // for 2³⁰ bytes and a month
	Writes   float64 `json:"writes"`   // for 1000 requests that write or list
	Reads    float64 `json:"reads"`    // for 1000 that read
}

// StoreRequests are the requests of all brokers to the object store in a month, at the rate since their start.
type StoreRequests struct {
	Writes float64 `json:"writes"` // that write or list, in a month at the rate since the brokers' start
	Reads  float64 `json:"reads"`  // that read, likewise
	Cost   float64 `json:"cost"`   // of both; −1 without prices
}

// HistoryUse is what history takes.
type HistoryUse struct {
	RemoteBytes    int64   `json:"remote_bytes"`     // in the bucket
	LocalBytes     int64   `json:"local_bytes"`      // on the leaders' disks
	UploadLagBytes int64   `json:"upload_lag_bytes"` // sealed, and not in the bucket
	Objects        int64   `json:"objects"`          // segments in the bucket
	Uploads        float64 `json:"uploads"`          // objects in a month, at the rate of the last hour
	Cost           float64 `json:"cost"`             // of the bytes and the uploads, a month; −1 without prices
}

// HistoryRow says what lies where of a topic. By the timestamps of the records, [Oldest, RemoteUntil] is in the bucket
// and [LocalFrom, Newest] on disk.
type HistoryRow struct {
	Name        string     `json:"name"`
	Use         HistoryUse `json:"use"`
	Oldest      int64      `json:"oldest"`       // timestamp of the first record; −1 if there is none
	LocalFrom   int64      `json:"local_from"`   // of the first one on disk
	RemoteUntil int64      `json:"remote_until"` // of the newest one in the bucket
	Newest      int64      `json:"newest"`       // of the newest one
	Pins        int        `json:"pins"`
	VerifiedAt  int64      `json:"verified_at"` // end of the last verification, if that covered the topic; else 0
	Findings    int        `json:"findings"`    // of that verification
}

// TopicHistory is the history of one topic.
type TopicHistory struct {
	Summary     HistoryRow     `json:"summary"`
	RetentionMs int64          `json:"retention_ms,string"` // −1: for ever
	Months      []HistoryMonth `json:"months"`
	Savings     []Saving       `json:"savings"`
	Prices      *Prices        `json:"prices"` // null unless firn.console.prices is set
	Silent      []int32        `json:"silent"` // brokers that have not answered
	Actions     HistoryActions `json:"actions"`
	Pin         Action         `json:"pin"`
}

// HistoryMonth is the objects whose newest record is of one month.
type HistoryMonth struct {
	Month   string  `json:"month"` // such as `2026-03`, in UTC, by the newest record of an object; the oldest first
	Objects int64   `json:"objects"`
	Bytes   int64   `json:"bytes"`
	Cost    float64 `json:"cost"` // of keeping them, a month; −1 without prices
}

// Saving is what a shorter retention would remove from the bucket.
type Saving struct {
	RetentionMs int64   `json:"retention_ms,string"` // a shorter `retention.ms`
	Objects     int64   `json:"objects"`             // that it would remove
	Bytes       int64   `json:"bytes"`               // of these
	Cost        float64 `json:"cost"`                // saved, a month; −1 without prices
}
