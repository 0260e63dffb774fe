package view

// HistogramUpdate is one line of a histogram of a search's matches. Each line replaces the one before it, and the
// counts are partial unless `end` is `done`.
type HistogramUpdate struct {
	Start   int64   `json:"start"`   // timestamp at which the first bucket begins
	StepMs  int64   `json:"step_ms"` // width of each bucket
	Counts  []int64 `json:"counts"`  // matches in each bucket; at most 120 buckets
	Untimed int64   `json:"untimed"` // matches without a timestamp
	// True if the counts are estimated from manifests and a sample of records. They then count offsets, which include
	// transaction markers and records that compaction has removed.
	Estimated bool           `json:"estimated"`
	Progress  SearchProgress `json:"progress"`
	Where     *WhereSummary  `json:"where,omitempty"` // if the search has an expression
	Notes     []string       `json:"notes,omitempty"`
	// In the last line: `done`, `budget` (the request reached its size or time limit) or `error`.
	End   string `json:"end,omitempty"`
	Error string `json:"error,omitempty"`
}
