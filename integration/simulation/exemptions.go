package simulation

import "slices"

// Exemption is a case in which a checker accepts what it otherwise rejects, or is skipped. What the settings allow,
// such as retention and compaction, is part of a check and needs none.
type Exemption struct {
	Name   string
	Basis  Basis
	Reason string
}

// Basis says what allows an exemption.
type Basis string

const (
	guarantee  Basis = "guarantee" // the documented behaviour includes the case
	limit      Basis = "limit"     // an inherent limit or one that Kafka shares: see docs/internals/rare-limits.md
	openDefect Basis = "defect"    // an open defect; the row goes with its fix
)

// Exemptions returns all exemptions. A checker names one in a call of excuse or suspect, which counts it.
func Exemptions() []Exemption {
	return slices.Concat(
		ofLossSeeds(), ofReplicas(), ofAvailability(), ofTheBucket(), ofRestores(), ofCopies(), ofLinksAndTables())
}

// ofLossSeeds returns the exemptions that fail a strict seed.
func ofLossSeeds() []Exemption { return slices.Concat(ofLosses(), ofDisasters()) }

// ofLosses starts with the events that permit a loss. The other rows apply only to the offsets and the time of such a
// loss, or of a disaster.
func ofLosses() []Exemption {
	return []Exemption{
		{"unclean-election", limit, "an unclean election loses records"},
		{"elected-before-known-loss", limit, "an automatic unclean election precedes a broker's return without its disk"},
		{"all-copies-damaged", limit, "all in-sync replicas have lost power or their disks, or two were remounted"},
		{"remounted-volume", limit, "an election compares a remounted replica with another incomplete one"},
		{"unflushed-replacement", guarantee, "under the flush policy os, new in-sync replicas may not have flushed"},
		{"incomplete-undo", guarantee, "an undo has listed the partition as incomplete"},

		{"lost-record", limit, "a committed record is missing after a permitted loss"},
		{"reused-offset", limit, "a lost offset has another record, where no gap is promised"},
		{"lost-key", limit, "compaction has removed a key's value for one that was then lost"},
		{"lost-lookup", limit, "a seek by timestamp has found or passed a lost record"},
		{"lost-deletion", limit, "deleted records have returned after a permitted loss"},
		{"lost-producer-state", limit, "a producer's records are repeated, reordered or rejected after a loss"},
		{"lost-producer-epoch", limit, "a coordinator that has lost its state assigns a producer epoch again"},
		{"lost-transaction", limit, "a loss has taken a record, a marker or the state of a transaction"},
		{"lost-marker", guarantee, "uploaded records keep the outcome of a marker that was lost"},
		{"lost-group-state", limit, "a group's offsets or members are outdated after a permitted loss"},
		{"capped-offset", guarantee, "a recovery or an undo moves a committed offset back to the end of the log"},
		{"skipped-after-loss", limit, "a consumer or an export lacks a record that was lost, or reuses a lost offset"},
		{"lost-acknowledgement", guarantee, "a share group gets a record again whose acknowledgement was lost"},
		{"lost-dead-letter", limit, "the topic of the dead letters has lost records"},
		{"lost-schema", limit, "_schemas has lost a registration or a deletion"},
		{"lost-import-rows", limit, "the source or the target of an import or a replay has lost records"},
		{"lost-import-position", openDefect, "an import or a replay repeats records if its position is lost"},
		{"lost-oldest-record", guarantee, "the wait of a deleted topic follows its oldest record, which may be lost"},
		{"jobs-after-loss", limit, "the chained jobs are not checked after a loss in their topics or coordinators"},
		{"compacted-before-loss", limit, "a producer's state has a batch that was compacted for one that was then lost"},
		{"offset-gap", guarantee, "new records skip the offsets of lost ones"},
		{"reported-loss", guarantee, "health or a log message reports a permitted loss"},
		{"hindered-catch-up", guarantee, "an only replica that cannot read its backup serves, and the backup is set aside"},
		{"set-aside-backup", guarantee, "the bucket keeps the backed-up records that a permitted loss has taken"},
		{"lost-records-directory", guarantee, "a follower keeps the committed records that it has truncated"},
		{"lost-before-restore", limit, "the cluster was allowed to lose the record before the disaster"},
		{"lost-last-upload", limit, "a deleted topic gets the longest wait if all logs for its last upload are lost"},
		{"erased-offset-reused", guarantee, "a record of a later leader epoch is not the one that was to be erased"},
		{"exported-again", guarantee, "after a loss in the log, an export keeps its rows and gets all new records"},
		{"lost-link-copy", limit, "the copy was allowed to lose records"},
		{"link-source-loss", limit, "the source has lost records, commits or transaction state"},
		{"link-forced", guarantee, "a promotion with --now loses records and commits, and may tear a transaction"},
		{"link-sequence-gap", guarantee, "a producer's last batches may be lost with --now, or at the source"},
	}
}

// ofDisasters are for a cluster that continues after a restore or a quorum recovery.
func ofDisasters() []Exemption {
	return []Exemption{
		{"moved-by-recovery", guarantee, "a restore or a quorum recovery after a reassignment assigns other replicas"},
		{"unsure-last-upload", guarantee, "a deleted topic gets the longest wait if a restore interrupts its upload"},
		{"hidden-by-restore", guarantee, "records that were deleted after the restored checkpoint get the longest wait"},
		{"unknown-report-time", guarantee, "the report says that it does not know which offsets are lost"},
		{"pin-after-disaster", limit, "no checkpoint has pins, so a disaster ends them"},
		{"untraced-object", openDefect, "no restore deletes a topic whose first upload is in no checkpoint"},
		{"leftover-object", openDefect, "an unlisted object from before a disaster stays as long as its topic"},
		{"leftover-index", openDefect, "an index from before a disaster may outlive its segment"},
		{"unknown-leftover", openDefect, "a verification reports an object from before a disaster as unknown"},
	}
}

func ofReplicas() []Exemption {
	return []Exemption{
		{"replaced-leader", limit, "an isolated broker returns outdated offsets, or OFFSET_OUT_OF_RANGE"},
		{"replaced-coordinator", limit, "an isolated coordinator returns outdated offsets, or confirms a heartbeat"},
		{"outdated-high-watermark", limit, "a read that ends in the past can lack keys of a compacted topic"},
		{"slow-reader", limit, "a reader that is slower than delete.retention.ms may miss a tombstone"},
		{"forgotten-producer", limit, "a new replica does not know a producer whose records were all removed"},
		{"group-reset", limit, "a group starts below its commit, which was lost, out of range or hidden"},
		{"undone-deletion", guarantee, "an undo reverses DeleteRecords"},
		{"restarted-replica", guarantee, "a replica that may have lost writes is compared with others before it leads"},
		{"former-leader-retention", guarantee, "a former leader has applied retention further than its successor"},
		{"stray-directory", guarantee, "a broker sets aside a log whose topic or assignment it does not know"},
		{"unanswered-reassignment", limit, "a partition has the target of a request that got no response"},
		{"rebalanced", guarantee, "automatic rebalancing moves a partition whose reassignment has taken effect"},
		{"moved-off-failed-disk", guarantee, "a broker whose last log directory fails gives its replicas to others"},
	}
}

func ofAvailability() []Exemption {
	return []Exemption{
		{"too-few-replicas", guarantee, "writes need min.insync.replicas healthy replicas"},
		{"awaited-replica", guarantee, "an election waits for the replicas that may have the most complete log"},
		{"unhealthy-last-replica", guarantee, "an unhealthy leader hands over only to a healthy in-sync replica"},
		{"replica-needs-bucket", guarantee, "new replicas wait while the object store fails"},
		{"unused-offsets-partition", openDefect, "an unused partition of __consumer_offsets can wait for the bucket"},
		{"failover-not-timed", guarantee, "the time of a failover is promised for one fault, and with a quorum"},
		{"upload-hindered", guarantee, "an upload ends if it makes no progress, or the quorum does not renew its lease"},
		{"exit-after-disk-error", guarantee, "a node may exit after an I/O error, or fail to start on a full disk"},
		{"harmed-disk", guarantee, "a node reports that its disk has failed, hangs, is full or has a corrupt log"},
		{"awaits-fencing", guarantee, "health names a silent broker until a new controller can fence it"},
		{"one-rack", guarantee, "health reports that the operator's reassignments have ignored the racks"},
		{"disabling-waits", openDefect, "disabling tiered storage waits for a replica that the ISR cannot spare"},
		{"disabling-handover", guarantee, "a leader that lacks old records hands over when tiered storage is disabled"},
	}
}

func ofTheBucket() []Exemption {
	return []Exemption{
		{"damaged-object", guarantee, "a node logs the damage that the run has done to an object"},
		{"repair-needs-compaction", openDefect, "a less compacted replica repairs no object while compaction is stopped"},
		{"held-and-compacted", guarantee, "a held topic is read from a copy that was compacted further"},
		{"dropped-records", guarantee, "an operator may end the wait of hidden records"},
		{"erased-key", limit, "erasing a key's newest value by offset makes an older value current again"},
		{"erasure-of-deleted-topic", guarantee, "an erasure in a deleted topic waits for an undo or the due time"},
		{"erasure-of-paused-link", guarantee, "an erasure waits until the link that a restore has paused is resumed"},
		{"unconfirmed-broker", guarantee, "an erasure covers only the registered brokers, which its receipt lists"},
	}
}

// ofRestores also apply to the restores of a copy of the bucket, which every seed may try beside its cluster.
func ofRestores() []Exemption {
	return []Exemption{
		{"change-after-checkpoint", limit, "a restore or a recovery loses the metadata changes that no checkpoint has"},
		{"restored-as-deleted", guarantee, "a topic that was deleted is restored as deleted, so it cannot be read"},
		{"tiered-again", guarantee, "a restore or a recovery cancels the disabling of tiered storage"},
		{"uploaded-after-disabling", limit, "a restore ignores the uploads of a topic that its checkpoint has untiered"},
		{"later-log-start", guarantee, "the restored log starts where its checkpoint or restore point says"},
		{"uncommitted-compaction", guarantee, "a restore adopts the output of a compaction that was not committed"},
		{"import-starts-again", openDefect, "an import loses its position if its topic is restored empty"},
		{"named-partition", guarantee, "a partition that the report names is not compared with the restore point"},
		{"recent-fault", guarantee, "a restore may name partitions for a minute after a fault"},
		{"uncovered-topic", guarantee, "a restore may name a topic that the backup has not always covered"},
		{"rewound-groups", guarantee, "--rewind-groups moves committed offsets behind the restore point"},
		{"inexact-transaction", limit, "without an exact restore point, a transaction may be partial"},
		{"jobs-not-exact", limit, "without an exact restore point, a job may skip input"},
	}
}

func ofCopies() []Exemption {
	return []Exemption{
		{"copy-with-later-change", guarantee, "a restore does not go back before a change of the topics or erasures"},
		{"copy-before-backup", guarantee, "a restore does not go back before the first restore point"},
		{"copy-of-full-bucket", guarantee, "gc --without-checkpoint deletes objects that a checkpoint lists"},
		{"copy-unreadable-checkpoint", limit, "ACLs, holds, erasures and ceilings follow the newest readable checkpoint"},
		{"copy-lost-shard", limit, "a restore lacks the manifests, topics and committed offsets of a lost shard"},
		{"copy-while-disabling", openDefect, "a restore may leave out a topic's backup while tiered storage is disabled"},
		{"copy-empty-tail", openDefect, "readers stay below the end of a log whose last records were removed"},
	}
}

func ofLinksAndTables() []Exemption {
	return []Exemption{
		{"link-gap", guarantee, "a link reports the records that its source has deleted first, and does not hide them"},
		{"link-gap-differs", openDefect, "after a failover, a replica keeps records that its new leader has skipped"},
		{"link-tombstones", guarantee, "a copy stops if the source may have removed tombstones that it lacks"},
		{"link-paused", guarantee, "a paused link serves the committed offsets that it has copied last"},
		{"link-compacted-epoch", limit, "a leader cannot know the epoch of offsets that the source has compacted away"},
		{"movable-gap", guarantee, "an undo or a loss has moved the log start offset back below a reported gap"},
		{"unseen-tombstone", guarantee, "an upsert table lacks a key whose tombstone was sent, but not acknowledged"},
	}
}
