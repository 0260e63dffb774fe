package command

// SafetyFix is a protection that needs a format or an RPC that older releases do not know. It is off until the cluster
// is at its feature level.
type SafetyFix struct {
	Level int16
	// Risk says what can happen below the level. It continues the sentence "Until the level is raised, ...".
	Risk string
}

// SafetyFixes lists every fix that depends on a feature level. The health report names those that are still off.
func SafetyFixes() []SafetyFix {
	return []SafetyFix{
		{Level2, "a broker whose disk hangs or is full, or that its followers cannot reach, keeps leading its partitions"},
		{Level3, "deleted topics and records cannot be brought back, topics cannot be put under a legal hold, and uploads " +
			"are not compressed"},
		{Level9, "a compaction that commits at the moment when a legal hold is set may still remove records"},
		{Level9, "a delayed request to delete a topic may delete it again after an undo"},
		{Level9, "a clone of the cluster, or a node that starts from an old disk snapshot while the bucket is " +
			"unreachable, may replace the checkpoints in the bucket"},
		{Level9, "nodes with different metadata go unnoticed, and an unclean election can choose a corrupt replica"},
		{Level9, "an upload that takes longer than `firn.tier.upload.deadline.ms` starts again, so a slow link can stop " +
			"all uploads"},
		{Level9, "a corrupt segment of a partition with one replica stops its later uploads"},
		{Level9, "records that DeleteRecords removed from an untiered topic return if a replica that missed it is elected"},
		{Level9, "after a restore, a lossy undo or a quorum recovery, new records get the offsets of lost ones, and a " +
			"restore cannot list what it has lost"},
		{Level9, "a restore does not know the retention settings in the configuration files of the lost nodes"},
		{Level10, "a restore takes the bucket even from a running cluster, and cannot be undone"},
	}
}
