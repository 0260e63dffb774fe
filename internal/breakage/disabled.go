//go:build !breakages

package breakage

// Each constant switches on one deliberate bug for the simulation. All are false in a normal build.
const (
	// NoEpochCheck makes a leader send records to a follower whose log has diverged (KIP-101).
	NoEpochCheck = false
	// EarlyAcknowledgement makes records count as committed before the in-sync replicas have them.
	EarlyAcknowledgement = false
	// TruncationByHighWatermark makes a follower truncate its log to its own high watermark.
	TruncationByHighWatermark = false
	// NoFence makes a log accept appends from a leader that has been replaced.
	NoFence = false
	// EpochTwice makes a new leader reuse the previous leader epoch.
	EpochTwice = false
	// TwoMinimums makes a leader commit records with fewer in-sync replicas than the controller assumes.
	TwoMinimums = false
	// StaleISR admits a broker to the ISR based on its state before its last restart (KIP-903).
	StaleISR = false
	// JoinWithoutFetch admits a follower to the ISR that has the committed records, but has stopped fetching.
	JoinWithoutFetch = false
	// JournalOutlivesTruncation makes recovery replay journal entries whose records a truncation has removed.
	JournalOutlivesTruncation = false
	// ShareEarlyResponse makes a leader confirm the acknowledgements of a share group before they are committed.
	ShareEarlyResponse = false
	// ShareNoFence makes a coordinator accept the share state of a leader that has been replaced.
	ShareNoFence = false
	// ExpireEarly removes hidden records before their undo period is over.
	ExpireEarly = false
	// DisableByDisks deletes the records that no replica has on its disk when tiered storage is disabled.
	DisableByDisks = false
	// AttachOnlyAppends makes a read replica keep the segments that its source has replaced.
	AttachOnlyAppends = false
	// AttachShowsHidden makes a read replica serve the records that its source hides.
	AttachShowsHidden = false
	// CompactionForgetsProducer makes the log cleaner remove the last batch or marker of a known producer.
	CompactionForgetsProducer = false
	// LastUploadStalls makes a broker keep the log of a deleted topic without ever starting its last upload.
	LastUploadStalls = false
	// NoLastUpload makes a broker report the last upload of a deleted topic as done without uploading anything.
	NoLastUpload = false
	// CompactPastStable makes a pass for tombstones clean the whole segment in which DeleteRecords has left the first
	// dirty offset, even if a transaction is open in it.
	CompactPastStable = false
	// PackForgetsAborted makes `firn tier pack` drop the aborted transactions of an object.
	PackForgetsAborted = false
	// EraseKeepsLocal makes a follower confirm an erasure without deleting its local segments.
	EraseKeepsLocal = false
	// EraseWholeBatch makes an erasure remove every record of a batch that has a match.
	EraseWholeBatch = false
	// RegistryStaleDecision makes the leader of _schemas validate a write against cached state, without first catching up
	// with its log.
	RegistryStaleDecision = false
	// RegistryNoIDGap makes a restored cluster assign schema ids directly after the last id in the bucket.
	RegistryNoIDGap = false
	// LinkPromotesEarly makes a promotion open a partition for writes before it has copied all of its source.
	LinkPromotesEarly = false
	// LinkDropsAborts makes a link skip the markers that abort the source's transactions.
	LinkDropsAborts = false
	// RestoreAbortsCommitted makes a leader abort each transaction that is open at the end of a restored log.
	RestoreAbortsCommitted = false
	// RestoreReusesOffsets gives new records the offsets of records that were lost in a restore.
	RestoreReusesOffsets = false
	// ElectionIgnoresBackup holds an unclean election without the records of the continuous backup, and without a ceiling.
	ElectionIgnoresBackup = false
	// ShorterLogIgnoresBackup lets an only replica serve a log that is shorter than its backup.
	ShorterLogIgnoresBackup = false
	// RestoreOmitsLostOffset leaves the first lost offset of each partition out of a restore's report.
	RestoreOmitsLostOffset = false
	// RestoreTakesNewest makes a restore take the newest checkpoint and restore point without checking their segments.
	RestoreTakesNewest = false
	// RestoreIgnoresPoint makes a restore use no restore point, although the bucket has one.
	RestoreIgnoresPoint = false
	// RestoreForgetsDeletions makes a restored cluster keep the objects of the topics that the old one had deleted.
	RestoreForgetsDeletions = false
	// ImportTrustsPosition makes an import continue at its stored position without checking it against the log.
	ImportTrustsPosition = false
	// RecoveryKeepsOutdated makes a quorum recovery keep the surviving controller's outdated ACLs and topics, and reuse
	// schema ids that the lost nodes may have assigned.
	RecoveryKeepsOutdated = false
	// RecoveryResetsOffsets makes a quorum recovery move all committed offsets back to 0.
	RecoveryResetsOffsets = false
	// ServeUnchecked makes a log serve sealed segments without checking them for corruption.
	ServeUnchecked = false
	// NoLocalRepair makes a replica keep a corrupt segment although another copy is intact.
	NoLocalRepair = false
	// NoObjectRepair makes a leader leave a missing or corrupt object as it is.
	NoObjectRepair = false
	// RetentionTrustsUpload makes local retention delete uploaded segments without confirming that their objects are in
	// the bucket.
	RetentionTrustsUpload = false
	// NoShardRepair makes new checkpoints keep referring to a checkpoint shard that is lost from the bucket.
	NoShardRepair = false
	// GCKeepsIndexes makes garbage collection delete segments without their indexes.
	GCKeepsIndexes = false
	// BackupNoPause makes brokers sample a restore point while their high watermarks advance.
	BackupNoPause = false
	// BackupNoCommitting leaves the producers that are committing a transaction out of a restore point.
	BackupNoCommitting = false
	// BackupUploadsDoNotWait lets a leader upload segments beyond the last stable offset in the newest restore point.
	BackupUploadsDoNotWait = false
	// BackupRemovalDoesNotWait lets the removal of records advance beyond the log start offset in the newest restore
	// point.
	BackupRemovalDoesNotWait = false
	// BackupCompactionDoesNotWait lets local compaction pass the offsets that were sampled for a restore point that is
	// still being written.
	BackupCompactionDoesNotWait = false
)

// Leak marks a place where the breakage leak-memory keeps memory forever. It does nothing in this build.
func Leak() {}
