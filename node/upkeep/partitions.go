package upkeep

import (
	"context"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/repair"
	"github.com/firnlog/firn/tiering/rewrite"
)

// Partitions gives retention, eviction and the log cleaner access to this broker's partitions. All exported fields are
// required.
type Partitions struct {
	Image     func() *image.Image // returns the current metadata
	Logs      *storage.Manager
	Replicas  *replica.Manager
	Manifests *manifest.Manifests // lists the remote segments
	Rewriter  *rewrite.Rewriter   // compacts remote segments
	ElapsedMs func() int64        // returns the metadata's elapsed-time clock, which measures undo periods
	// Disowned reports whether the bucket has failed the ownership check, in which case it may lack segments that the
	// metadata lists as uploaded.
	Disowned func() bool
	// Evictable returns the offset below which local segments may be deleted, because the bucket is confirmed to have
	// their records. If the disk is short of space and the object store is failing, it does not require the confirmation.
	Evictable func(repair.Eviction) int64
	// DiskShort reports whether a log directory is low on free space.
	DiskShort func(dir string) bool
	// ReserveBytes is the free space below which produce requests are rejected.
	ReserveBytes int64
	// Wake makes retention run on a partition soon.
	Wake func(kafka.TopicPartition)
	// Expire permanently removes the hidden records whose undo period has ended, in a partition that this broker leads.
	// It keeps those that the topic's table needs.
	Expire func(ctx context.Context, id kafka.TopicIDPartition, needed int64) error
	// HideForTable hides the records below offset, and keeps them for the topic's table. seen is the end of the hidden
	// records on which the caller based its decision.
	HideForTable func(ctx context.Context, id kafka.TopicIDPartition, seen, offset int64) error
	// TableNeeds returns the first offset that a topic's managed table may still need, or math.MaxInt64 if retention and
	// compaction do not wait for it. It is called only for topics with a table.
	TableNeeds func(context.Context, kafka.TopicIDPartition) int64
	Now        func() time.Time
	// MayCompact returns the offset, at most end, up to which the continuous backup allows a local log to be compacted.
	MayCompact func(id kafka.TopicIDPartition, end int64) int64

	outlines outlines
	kept     sync.Map // maps a kafka.TopicIDPartition to the bytes that the last retention run kept for its table
	held     sync.Map // maps a heldCopy to the bytes that its table lacked when the cleaner last looked
}

// WithRemote returns this broker's partitions that are tiered or still have remote segments, except attached ones.
// Their retention may block on the bucket. It also drops the cached outlines of all other partitions.
func (p *Partitions) WithRemote() []kafka.TopicPartition {
	listed := map[kafka.TopicIDPartition]bool{}
	all := p.list(func(partition *replica.Partition) bool {
		listed[partition.ID()] = p.tierOf(partition) != nil
		return listed[partition.ID()]
	})
	p.outlines.keepOnly(listed)
	return all
}

// WithoutRemote returns this broker's partitions that are neither tiered nor attached, and have no remote segments.
func (p *Partitions) WithoutRemote() []kafka.TopicPartition {
	return p.list(func(partition *replica.Partition) bool { return p.tierOf(partition) == nil })
}

// Compacted returns this broker's partitions whose cleanup.policy includes compact, except attached ones.
func (p *Partitions) Compacted() []kafka.TopicPartition { return p.list(isCompacted) }

func (p *Partitions) list(wanted func(*replica.Partition) bool) []kafka.TopicPartition {
	var all []kafka.TopicPartition
	for _, partition := range p.Replicas.Partitions() {
		if wanted(partition) && !partition.Attached() {
			all = append(all, partition.TopicPartition())
		}
	}
	return all
}

// Copies returns the copies of a partition's log for the cleaner to compact: the local log and, if the topic is tiered
// and this broker leads the partition, its remote segments. It returns nil if the partition is not compacted or has no
// log here.
func (p *Partitions) Copies(tp kafka.TopicPartition) []compaction.Log {
	partition, err := p.Replicas.Partition(tp)
	if err != nil || !isCompacted(partition) {
		return nil
	}
	log, err := partition.Log()
	if err != nil {
		return nil
	}
	tier := p.tierOf(partition)
	local := &compactedLog{Log: log, partition: partition, all: p, remoteCleaned: remoteCleaned(log, tier)}
	local.start = log.LocalLogStartOffset()
	local.deferred, local.mayCompact = p.cleanerWaits(partition), p.MayCompact
	if tier != nil {
		local.tiered, local.remoteEnd = true, tier.End
	}
	if !partition.Config().RemoteStorageEnable {
		return []compaction.Log{local}
	}
	remote, err := p.Rewriter.Log(partition.ID())
	if err != nil { // this broker is not the leader, or the partition has no tier state
		return []compaction.Log{local}
	}
	return []compaction.Log{local, &compactedTier{
		Log: remote, local: log, partition: partition, all: p, cleaned: local.remoteCleaned, deferred: local.deferred,
	}}
}

// remoteCleaned returns the compaction progress of a partition's remote segments. It uses the value in the tier state
// if there is one, and otherwise the value stored with the local log.
func remoteCleaned(log *storage.Log, tier *image.TierState) storage.Cleaned {
	if cleaned, known := rewrite.CleanedIn(tier); known {
		return cleaned
	}
	return log.Cleaned(storage.RemoteCopy)
}

// tierOf returns a partition's tier state, which is empty before the first upload, or nil if it is not tiered. After
// tiered storage is disabled, the state remains until the remote segments are gone.
func (p *Partitions) tierOf(partition *replica.Partition) *image.TierState {
	tier := &image.TierState{}
	if known, found := p.Image().PartitionByID(partition.ID()); found && known.Tier != nil {
		tier = known.Tier
	}
	if !partition.Config().RemoteStorageEnable && tier.Segments == 0 {
		return nil
	}
	return tier
}

// isCompacted reports whether the log cleaner compacts a partition, locally or remotely.
func isCompacted(p *replica.Partition) bool { return p.Config().CleanupCompact && !p.Attached() }

// Roll seals the active segment of a log and flushes it, so that the cleaner can compact it.
func (p *Partitions) Roll(tp kafka.TopicPartition) error {
	log, err := p.Logs.Log(tp)
	if err != nil {
		return err
	}
	if err := log.Roll(); err != nil {
		return err
	}
	return log.Flush() // the cleaner rewrites only flushed segments
}

// Directory returns the log directory of a partition, or "" if it has no log on this broker.
func (p *Partitions) Directory(tp kafka.TopicPartition) string {
	if log, err := p.Logs.Log(tp); err == nil {
		return log.Dir()
	}
	return ""
}
