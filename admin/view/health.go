package view

// PathHealth is the path of the cluster's [Health].
const PathHealth = "/api/v1/health"

// The severities of a finding. A cluster's status is Critical, Warning or OK.
const (
	// Critical means that records cannot be read or written, or are about to be lost.
	Critical = "critical"
	// Warning means that clients are served, but an operator should act.
	Warning = "warning"
	// Notice is informational. A cluster that has only notices is OK.
	Notice = "notice"
	OK     = "ok"
)

// Health lists the problems of a cluster, as seen by one of its nodes.
type Health struct {
	// `ok`, `warning` or `critical`: the severity of the worst finding. Notices leave it `ok`.
	Status           string `json:"status"`
	Summary          string `json:"summary"` // one sentence; its counts exclude internal topics
	Node             int32  `json:"node"`    // the node that responded
	CheckedAt        int64  `json:"checked_at"`
	Brokers          int    `json:"brokers"`           // number of registered brokers
	BrokersAnswering int    `json:"brokers_answering"` // number of unfenced brokers that responded
	// Number of topics that the caller may describe, including internal ones.
	Topics     int             `json:"topics"`
	Partitions int             `json:"partitions"`     // number of partitions in these topics
	Findings   []HealthFinding `json:"findings"`       // most severe first
	Risk       *Risk           `json:"risk,omitempty"` // the records that a restore from the bucket would lose
}

// HealthFinding is one kind of problem. A single finding can cover many brokers, topics or groups.
type HealthFinding struct {
	Check    string `json:"check"`    // name of the check, such as `partitions_offline`
	Severity string `json:"severity"` // `critical`, `warning` or `notice`
	// The problem, in sentences whose wording may change. Commands and settings are in backticks.
	What    string   `json:"what"`
	Advice  string   `json:"advice"`  // how to fix the problem, formatted like `what`
	Count   int      `json:"count"`   // number of affected partitions, brokers or other objects
	Brokers []int32  `json:"brokers"` // the first ten affected nodes
	Topics  []string `json:"topics"`  // the first ten affected topics
	Groups  []string `json:"groups"`  // the first ten affected groups
}
