package view

// Risk describes what a restore from the bucket would lose if all disks failed now. It covers tiered topics and, with
// the continuous backup, committed offsets.
type Risk struct {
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
