package command

import "github.com/firnlog/firn/internal/feature"

// SafetyFix describes a safeguard that needs a format or an RPC unknown to older releases. It is disabled until the
// cluster's feature level reaches Level.
type SafetyFix struct {
	Level int16
	// Risk describes what can happen while the feature level is below Level. It continues the sentence "Until the level is
	// raised, ...".
	Risk string
}

// SafetyFixes returns the safeguards that the health report names while the cluster's feature level is too low for
// them.
func SafetyFixes() []SafetyFix {
	return []SafetyFix{
		{feature.BrokerStatus, "a broker whose disk hangs or is full, or that its followers cannot reach, keeps leading " +
			"its partitions"},
		{feature.Undo, "deleted topics and records cannot be brought back, topics cannot be put under a legal hold, and " +
			"uploads are not compressed"},
		{feature.CompactionHoldCheck, "a compaction that commits at the moment when a legal hold is set may still remove " +
			"records"},
		{feature.UndoFence, "a delayed request to delete a topic may delete it again after an undo"},
		{feature.OwnerGenerations, "a clone of the cluster, or a node that starts from an old disk snapshot while the " +
			"bucket is unreachable, may replace the checkpoints in the bucket"},
		{feature.MetadataDigests, "nodes with different metadata go unnoticed, and an unclean election can choose a " +
			"corrupt replica"},
		{feature.UploadRenewal, "an upload that takes longer than `firn.tier.upload.deadline.ms` starts again, so a slow " +
			"link can stop all uploads"},
		{feature.PartialUploads, "a corrupt segment of a partition with one replica stops its later uploads"},
		{feature.StoredLogStart, "records that DeleteRecords removed from an untiered topic return if a replica that " +
			"missed it is elected"},
		{feature.OffsetCeilings, "after a restore, a lossy undo or a quorum recovery, new records get the offsets of lost " +
			"ones, and a restore cannot list what it has lost"},
		{feature.CheckpointedSettings, "a restore does not know the retention settings in the configuration files of the " +
			"lost nodes"},
		{feature.GuardedRestore, "a restore takes the bucket even from a running cluster, and cannot be undone"},
		{feature.ElectionCeilings, "after an unclean election for a lost disk, new records get the offsets of those that " +
			"the continuous backup lacked"},
	}
}
