//go:build breakages

package breakage

import (
	"os"
	"sync/atomic"
)

var chosen = os.Getenv("FIRN_BREAK")

// These variables switch on deliberate bugs. disabled.go describes each one.
var (
	NoEpochCheck                = chosen == "no-epoch-check"
	EarlyAcknowledgement        = chosen == "early-acknowledgement"
	TruncationByHighWatermark   = chosen == "truncation-by-high-watermark"
	NoFence                     = chosen == "no-fence"
	EpochTwice                  = chosen == "epoch-twice"
	TwoMinimums                 = chosen == "two-minimums"
	StaleISR                    = chosen == "stale-isr"
	JoinWithoutFetch            = chosen == "join-without-fetch"
	JournalOutlivesTruncation   = chosen == "journal-outlives-truncation"
	ShareEarlyResponse          = chosen == "share-early-response"
	ShareNoFence                = chosen == "share-no-fence"
	ExpireEarly                 = chosen == "expire-early"
	DisableByDisks              = chosen == "disable-by-disks"
	AttachOnlyAppends           = chosen == "attach-only-appends"
	AttachShowsHidden           = chosen == "attach-shows-hidden"
	CompactionForgetsProducer   = chosen == "compaction-forgets-producer"
	LastUploadStalls            = chosen == "last-upload-stalls"
	NoLastUpload                = chosen == "no-last-upload"
	CompactPastStable           = chosen == "compact-past-stable"
	PackForgetsAborted          = chosen == "pack-forgets-aborted"
	EraseKeepsLocal             = chosen == "erase-keeps-local"
	EraseWholeBatch             = chosen == "erase-whole-batch"
	RegistryStaleDecision       = chosen == "registry-stale-decision"
	RegistryNoIDGap             = chosen == "registry-no-id-gap"
	LinkPromotesEarly           = chosen == "link-promotes-early"
	LinkDropsAborts             = chosen == "link-drops-aborts"
	RestoreAbortsCommitted      = chosen == "restore-aborts-committed"
	RestoreReusesOffsets        = chosen == "restore-reuses-offsets"
	ElectionIgnoresBackup       = chosen == "election-ignores-backup"
	ShorterLogIgnoresBackup     = chosen == "shorter-log-ignores-backup"
	RestoreOmitsLostOffset      = chosen == "restore-omits-lost-offset"
	RestoreTakesNewest          = chosen == "restore-takes-newest"
	RestoreIgnoresPoint         = chosen == "restore-ignores-point"
	RestoreForgetsDeletions     = chosen == "restore-forgets-deletions"
	ImportTrustsPosition        = chosen == "import-trusts-position"
	RecoveryKeepsOutdated       = chosen == "recovery-keeps-outdated"
	RecoveryResetsOffsets       = chosen == "recovery-resets-offsets"
	ServeUnchecked              = chosen == "serve-unchecked"
	NoLocalRepair               = chosen == "no-local-repair"
	NoObjectRepair              = chosen == "no-object-repair"
	RetentionTrustsUpload       = chosen == "retention-trusts-upload"
	NoShardRepair               = chosen == "no-shard-repair"
	GCKeepsIndexes              = chosen == "gc-keeps-indexes"
	BackupNoPause               = chosen == "backup-no-pause"
	BackupNoCommitting          = chosen == "backup-no-committing"
	BackupUploadsDoNotWait      = chosen == "backup-uploads-do-not-wait"
	BackupRemovalDoesNotWait    = chosen == "backup-removal-does-not-wait"
	BackupCompactionDoesNotWait = chosen == "backup-compaction-does-not-wait"
)

var (
	leaks  = chosen == "leak-memory"
	leaked atomic.Pointer[leak]
)

type leak struct {
	next *leak
	_    [256 << 10]byte
}

// Leak keeps some memory forever.
func Leak() {
	if leaks {
		leaked.Store(&leak{next: leaked.Load()})
	}
}
