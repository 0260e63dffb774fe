package view

// PathHealth answers with a Health, whatever that says.
const PathHealth = "/api/v1/health"

// How bad a finding is, and the status of a cluster.
const (
	// Critical: records cannot be read or written, or are about to be lost.
	Critical = "critical"
	// Warning: clients are served, but somebody should act.
	Warning = "warning"
	// Notice: worth knowing. A cluster that has only notices is OK.
	Notice = "notice"
	OK     = "ok"
)

// Health says what is not well in a cluster, as one of its nodes finds it.
type Health struct {
	Status           string `json:"status"` // OK, Warning or Critical
	Summary          string `json:"summary"`
	Node             int32  `json:"node"` // that has answered
	CheckedAt        int64  `json:"checked_at"`
	Brokers          int    `json:"brokers"` // that are registered
	BrokersAnswering int    `json:"brokers_answering"`
	// Topics and Partitions count those that the caller may describe.
	Topics     int             `json:"topics"`
	Partitions int             `json:"partitions"`
	Findings   []HealthFinding `json:"findings"` // worst first
}

// HealthFinding is one kind of trouble, however many things have it.
type HealthFinding struct {
	Check    string `json:"check"`    // its name for scripts, such as partitions_offline
	Severity string `json:"severity"` // Critical, Warning or Notice
	// What and Advice are sentences. Commands and settings stand in backticks.
	What   string `json:"what"`
	Advice string `json:"advice"`
	Count  int    `json:"count"` // of the partitions, brokers or other things that What speaks of
	// The first ten of each that it is about.
	Brokers []int32  `json:"brokers"`
	Topics  []string `json:"topics"`
	Groups  []string `json:"groups"`
}
