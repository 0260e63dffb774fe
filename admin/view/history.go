package view

// PathHistory is the path of the routes about the use and cost of tiered storage.
const PathHistory = "/api/v1/history"

// History is a page of the tiered topics that the caller may describe.
type History struct {
	Page     Page          `json:"page"`
	Topics   []HistoryRow  `json:"topics"`
	Untiered int           `json:"untiered"` // number of topics without tiered storage
	Total    HistoryUse    `json:"total"`    // sum over all pages
	Prices   *Prices       `json:"prices"`   // null unless `firn.console.prices` is set
	Requests StoreRequests `json:"requests"`
	Bill     *Bill         `json:"bill,omitempty"` // omitted unless `firn.console.prices` is set
	// When the last verification ended, if it ran to completion, covered all topics and checked at least one object;
	// otherwise 0. It may have found problems.
	VerifiedAt int64          `json:"verified_at"`
	Silent     []int32        `json:"silent"` // brokers that did not respond
	Actions    HistoryActions `json:"actions"`
	Risk       *Risk          `json:"risk"` // the records that a restore from the bucket would lose, in the whole cluster
}

// HistoryActions lists the operations that the caller can perform on the bucket.
type HistoryActions struct {
	Seal   Action `json:"seal"`
	Verify Action `json:"verify"`
}

// Prices contains the values of `firn.console.prices`.
type Prices struct {
	Currency string  `json:"currency"`
	GBMonth  float64 `json:"gb_month"` // storage price per GiB per month
	Writes   float64 `json:"writes"`   // per 1,000 write or list requests
	Reads    float64 `json:"reads"`    // per 1,000 read requests
}

// Bill is the monthly cost of the cluster's use of the object store, whichever topics are listed. It omits tables.
type Bill struct {
	Total       float64 `json:"total"`        // the sum of `storage`, `requests` and `minimum_time`
	Storage     float64 `json:"storage"`      // cost of `bytes`
	Requests    float64 `json:"requests"`     // cost of `writes` and `reads`
	MinimumTime float64 `json:"minimum_time"` // cost of short-lived objects in a class with a minimum storage time
	Bytes       int64   `json:"bytes"`        // size of the backup and all remote segments, also of deleted topics
	Writes      float64 `json:"writes"`       // write and list requests of the brokers and the active controller
	Reads       float64 `json:"reads"`        // their read requests
}

// StoreRequests projects the monthly requests of all brokers to the object store. One-time work counts once.
type StoreRequests struct {
	Writes float64 `json:"writes"` // write and list requests, including uploads
	Reads  float64 `json:"reads"`  // read requests
	Cost   float64 `json:"cost"`   // monthly cost of both; -1 without prices
	// True if a broker has run for less than two hours, so that only its requests so far are counted.
	Early bool `json:"early,omitempty"`
}

// HistoryUse is the storage use and cost of one or more topics.
type HistoryUse struct {
	RemoteBytes    int64   `json:"remote_bytes"`     // size in the bucket
	PlainBytes     int64   `json:"plain_bytes"`      // size of the remote batches before packing
	LocalBytes     int64   `json:"local_bytes"`      // size on the leaders' disks; -1 if a leader is silent
	UploadLagBytes int64   `json:"upload_lag_bytes"` // size of the sealed segments that await their upload, or -1
	Objects        int64   `json:"objects"`          // number of remote segments
	Uploads        float64 `json:"uploads"`          // uploads per month; a backfill counts once
	Cost           float64 `json:"cost"`             // monthly cost of storage and uploads; -1 without prices
	// The size of the indexes that the leaders report for `firn.index`. It is not part of `remote_bytes`.
	IndexBytes int64 `json:"index_bytes,omitempty"`
}

// HistoryRow summarizes a tiered topic: its storage use, and the time ranges of its local and remote records.
type HistoryRow struct {
	Name        string     `json:"name"`
	Use         HistoryUse `json:"use"`
	Oldest      int64      `json:"oldest"`       // lower bound on the timestamp of the first record; -1 if there is none
	LocalFrom   int64      `json:"local_from"`   // timestamp of the first local record
	RemoteUntil int64      `json:"remote_until"` // timestamp of the newest remote record
	Newest      int64      `json:"newest"`       // timestamp of the newest record
	// Age of the topic's oldest record that a restore would lose; see `age_ms` of a [Risk].
	AtRiskMs int64  `json:"at_risk_ms"`
	State    string `json:"state"` // the topic's verdict; see `state` of a [Risk]
	Pins     int    `json:"pins"`  // number of pins
	// When the last verification ended, if it ran to completion and covered objects of the topic; otherwise 0. It may have
	// found problems: see `findings`.
	VerifiedAt int64 `json:"verified_at"`
	// Number of the topic's unresolved problems: those among the first 1,000 findings of the last verification, or the
	// damaged objects that the nodes know of.
	Findings int `json:"findings"`
}

// TopicHistory describes the tiered storage of one topic.
type TopicHistory struct {
	Summary     HistoryRow     `json:"summary"`
	RetentionMs int64          `json:"retention_ms,string"` // -1 is unlimited
	Months      []HistoryMonth `json:"months"`              // oldest first
	Savings     []Saving       `json:"savings"`
	Prices      *Prices        `json:"prices"` // null unless `firn.console.prices` is set
	Silent      []int32        `json:"silent"` // brokers that did not respond
	Actions     HistoryActions `json:"actions"`
	Pin         Action         `json:"pin"`
	// True if `months` and `savings` are estimates, because the topic's manifests are too large to read. The sum over all
	// months is still exact.
	Estimated bool `json:"estimated"`
}

// HistoryMonth sums the remote segments whose newest record is in one month.
type HistoryMonth struct {
	Month      string  `json:"month"` // such as `2026-03`, in UTC
	Objects    int64   `json:"objects"`
	Bytes      int64   `json:"bytes"`
	PlainBytes int64   `json:"plain_bytes"` // size of the segments' batches before packing
	Cost       float64 `json:"cost"`        // monthly cost of storing the segments; -1 without prices
}

// Saving is the data that a shorter retention would delete from the bucket. It omits records that are already hidden.
type Saving struct {
	RetentionMs int64   `json:"retention_ms,string"` // the shorter `retention.ms`
	Objects     int64   `json:"objects"`             // number of objects that the shorter retention would delete
	Bytes       int64   `json:"bytes"`               // total size of those objects
	Cost        float64 `json:"cost"`                // monthly saving; -1 without prices
}
