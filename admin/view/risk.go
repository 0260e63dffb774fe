package view

// Risk describes what a restore from the bucket would lose if all disks failed now. It covers tiered topics and, with
// the continuous backup, committed offsets.
type Risk struct {
	// The verdict: `whole` if only records that are not overdue for the bucket would be lost, otherwise the worst state
	// of `reasons`.
	State   string       `json:"state"`
	Reasons []RiskReason `json:"reasons"` // worst first; empty if the state is `whole`
	// Number of offsets of tiered topics that the leaders have not yet saved in the bucket, excluding deleted records.
	Lost int64 `json:"lost,string"`
	// Upper bound on the age of the oldest record that a restore would lose. It is 0 if nothing would be lost, and -1 if
	// some partitions were not checked.
	AgeMs   int64  `json:"age_ms"`
	Summary string `json:"summary"` // a human-readable summary, whose wording may change
	// Number of partitions that are offline, or whose leader did not respond.
	Unchecked int `json:"unchecked_partitions"`
	// Number of topics without tiered storage; a restore leaves them empty, and `age_ms` ignores them.
	Untiered int `json:"untiered_topics"`
	// Number of tiered topics that the enabled backup does not cover. Their records are at risk until their segments are
	// uploaded.
	Uncovered int          `json:"uncovered_topics"`
	Backup    BackupStatus `json:"backup"`
}

// RiskReason is one cause of a state other than `whole`.
type RiskReason struct {
	Kind  string `json:"kind"`  // a stable name, such as `backup_behind`
	State string `json:"state"` // `behind`, `unknown` or `damaged`
	Text  string `json:"text"`  // one sentence, whose wording may change
	// The first ten affected topics that the caller may describe. Empty if the reason is about the whole cluster.
	Topics []string `json:"topics"`
}

// BackupStatus is the state of the continuous backup. Values that only the controller knows are -1 if it does not
// respond, or if the backup is off.
type BackupStatus struct {
	Enabled    bool  `json:"enabled"`
	IntervalMs int64 `json:"interval_ms"` // time between restore points; 0 if the backup is off
	// Time since the backup last had a complete, up-to-date restore point, as far as the running nodes know.
	CompleteAgeMs int64 `json:"complete_age_ms"`
	Objects       int   `json:"objects"` // number of backup objects with records that the newest restore point needs
	Bytes         int64 `json:"bytes"`   // total size of those backup objects
}
