package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/retention"
	"github.com/firnlog/firn/tiering/repair"
)

// Retained returns a partition as a retention.Log. It returns nil if the partition is attached, is not on this broker,
// or has no open log. A failure to open the log is reported elsewhere.
func (p *Partitions) Retained(tp kafka.TopicPartition) retention.Log {
	partition, err := p.Replicas.Partition(tp)
	if err != nil {
		return nil
	}
	if _, err := partition.Log(); err != nil || partition.Attached() {
		return nil
	}
	return &retainedLog{partition: partition, all: p}
}

// retainedLog implements retention.Log for a partition's local and remote segments.
type retainedLog struct {
	partition *replica.Partition
	all       *Partitions
	seen      int64 // the end of the hidden records at the last call of State, or 0 if there were none
	followed  bool  // true if the replica was a follower at the last call of State
	needed    int64 // the result of tableNeeds at the last call of State
}

var _ retention.Log = (*retainedLog)(nil)

// State implements retention.Log.
func (r *retainedLog) State(ctx context.Context) (retention.PartitionState, error) {
	follows := r.follows()
	r.needed = r.tableNeeds(ctx) // it may wait for another broker, during which the state would go stale
	state, err := r.describe(ctx)
	if err == nil && follows && !state.Follower { // it was elected meanwhile, and has not asked the table
		return state, retention.ErrUnknown
	}
	if err == nil {
		r.waitForTable(&state)
	}
	return state, err
}

// describe returns the state of the log, regardless of the topic's table. It returns retention.ErrUnknown for a tiered
// partition without a tier state, because nothing may be deleted until the remote range is known.
func (r *retainedLog) describe(ctx context.Context) (retention.PartitionState, error) {
	log, err := r.partition.Log()
	if err != nil {
		return retention.PartitionState{}, err
	}
	// Read the hidden range before the settings. Retention limits are raised before an undo makes records visible again,
	// so this order never applies the old limits to those records.
	r.seen = r.partition.HiddenEnd()
	cfg := r.partition.Config()
	spec, known := r.all.Image().PartitionByID(r.partition.ID())
	if !known {
		return retention.PartitionState{}, retention.ErrUnknown
	}
	tier := spec.Tier
	if cfg.RemoteStorageEnable && tier == nil {
		return retention.PartitionState{}, retention.ErrUnknown
	}
	state := retention.PartitionState{
		LogStart: log.LogStartOffset(), HighWatermark: log.HighWatermark(),
		KeepsAll: !cfg.CleanupDelete || r.partition.Forbids(image.RemoveRecords),
		// A follower's log start offset comes from the leader's fetch responses.
		Follower: r.follows(), LeaderStart: log.LogStartOffset(),
		Limits: retention.Limits{
			Ms: cfg.RetentionMs, Bytes: cfg.RetentionBytes,
			LocalMs: cfg.EffectiveLocalRetentionMs(), LocalBytes: cfg.EffectiveLocalRetentionBytes(),
		},
	}
	r.followed = state.Follower
	r.adjustForLink(&state)
	state.Local = localSegments(log)
	if tier == nil {
		state.UncommittedBytes = uncommittedBytes(log, &state)
		return state, nil
	}
	state.Tiered, state.RemoteEnd, state.LeaderStart = true, tier.End, tier.Start
	state.VisibleStart = r.seen
	if !cfg.RemoteStorageEnable { // the remote segments will be deleted, so keep the local copies
		state.Limits.LocalMs, state.Limits.LocalBytes = retention.Unlimited, retention.Unlimited
	}
	overview, err := r.all.Manifests.Overview(r.partition.ID())
	if err != nil || overview.Tier == nil {
		return retention.PartitionState{}, cmp.Or(err, retention.ErrUnknown)
	}
	remote := remoteLog{id: r.partition.ID(), Overview: overview, manifests: r.all.Manifests, outlines: &r.all.outlines}
	if state.Remote, err = remote.segments(ctx, overview.Ranges); err != nil {
		return retention.PartitionState{}, err
	}
	state.RemoteEnd, state.BytesAboveRemoteEnd = overview.Tier.End, bytesAbove(log, state.Local, overview.Tier.End)
	state.UncommittedBytes = uncommittedBytes(log, &state)
	return state, nil
}

func localSegments(log *storage.Log) (all []retention.Segment) {
	for _, segment := range log.Segments() {
		all = append(all, retention.Segment{
			BaseOffset: segment.BaseOffset, EndOffset: segment.EndOffset, Bytes: segment.Size,
			MaxTimestamp: segment.MaxTimestamp, LastAppendedAt: segment.LastAppendedAt, Active: !segment.Sealed,
		})
	}
	return all
}

// linkedLocalMs is the local retention of a linked topic that does not set local.retention.*, so that the disk need not
// hold the source's whole history.
const linkedLocalMs = 60 * 60 * 1000

func (r *retainedLog) adjustForLink(state *retention.PartitionState) {
	if !r.partition.Linked() {
		return
	}
	state.KeepsAll = state.KeepsAll || r.partition.FollowsSourceStart()
	if cfg := r.partition.Config(); max(cfg.LocalRetentionMs, cfg.LocalRetentionBytes) < retention.Unlimited {
		state.Limits.LocalMs = linkedLocalMs
	}
}

// uncommittedBytes returns the size of the batches that are neither committed nor uploaded. It returns 0 on a follower,
// or if there is no size limit. A partly committed segment that cannot be read is counted in full.
func uncommittedBytes(log *storage.Log, state *retention.PartitionState) (total int64) {
	if state.Follower || state.Limits.Bytes == retention.Unlimited {
		return 0
	}
	committed := max(state.HighWatermark, state.RemoteEnd)
	for i, segment := range state.Local {
		if segment.EndOffset > committed {
			total += cmp.Or(bytesAbove(log, state.Local[i:i+1], committed), segment.Bytes)
		}
	}
	return total
}

// bytesAbove returns the size of the batches from offset to the end of the local segment that contains it. It returns 0
// if offset is not strictly inside a segment, or if the read fails. Underestimating a log's size is safe, because
// retention then deletes less.
func bytesAbove(log *storage.Log, segments []retention.Segment, offset int64) int64 {
	for _, segment := range segments {
		if segment.BaseOffset >= offset || segment.EndOffset <= offset {
			continue
		}
		read, err := log.Read(storage.ReadRequest{Offset: offset, MaxBytes: int(segment.Bytes), UpTo: segment.EndOffset})
		if err != nil {
			return 0
		}
		read.Region.Release()
		return int64(read.Size)
	}
	return 0
}

// follows reports whether this broker is not the partition's leader.
func (r *retainedLog) follows() bool {
	return errors.Is(r.partition.CheckLeader(kafka.NoLeaderEpoch), kafka.NotLeaderOrFollower)
}

// Expire implements retention.Log.
func (r *retainedLog) Expire(ctx context.Context) error {
	if r.partition.HiddenEnd() == 0 || r.follows() {
		return nil
	}
	return r.all.Expire(ctx, r.partition.ID(), r.tableNeeds(ctx))
}

// Roll implements retention.Log.
func (r *retainedLog) Roll() error {
	return r.withLog(func(log *storage.Log) error { return log.Roll() })
}

// MoveLogStart implements retention.Log. A leader uses the same path as DeleteRecords, and a follower adopts the
// leader's start offset. It fails if the broker has lost leadership since the last call of State.
func (r *retainedLog) MoveLogStart(ctx context.Context, offset int64) error {
	if r.follows() && r.followed {
		return r.withLog(func(log *storage.Log) error { return log.MoveLogStart(offset) })
	}
	if offset > r.needed {
		return r.all.HideForTable(ctx, r.partition.ID(), r.seen, offset)
	}
	return r.partition.MoveLogStartFrom(ctx, r.seen, offset)
}

// MoveLocalStart implements retention.Log.
func (r *retainedLog) MoveLocalStart(offset int64) error {
	return r.withLog(func(log *storage.Log) error {
		// MoveLogStart may only have hidden the records, in which case the local copies from confirmedEnd on must stay.
		end := r.confirmedEnd(log, offset, func() { r.all.Wake(r.partition.TopicPartition()) })
		if err := log.ApplyRetention(offset, end); err != nil {
			return fmt.Errorf("remove local segments of %s: %w", r.partition.TopicPartition(), err)
		}
		return nil
	})
}

// confirmedEnd returns the offset, at most the given one, below which the bucket is confirmed to hold the local
// records. If the disk is short of space and the object store is failing, it trusts the metadata instead. It does not
// wait for the store, so the caller's settings cannot go stale meanwhile. retry is called when further confirmations
// arrive.
func (r *retainedLog) confirmedEnd(log *storage.Log, offset int64, retry func()) int64 {
	from, to := log.LocalLogStartOffset(), min(offset, r.uploadedEnd(log))
	if from >= to || breakage.RetentionTrustsUpload {
		return to
	}
	return r.all.Evictable(repair.Eviction{
		Partition: r.partition.ID(), Range: repair.Range{BaseOffset: from, EndOffset: to},
		DiskShort: r.all.DiskShort(log.Dir()), Retry: retry,
	})
}

// uploadedEnd returns the offset below which the local segments are known to be copies of remote ones, or 0.
func (r *retainedLog) uploadedEnd(log *storage.Log) int64 {
	if kafka.IsInternalTopic(log.TopicPartition().Topic) { // coordinators must be able to load without the bucket
		return 0
	}
	spec, known := r.all.Image().PartitionByID(r.partition.ID())
	if !known || spec.Tier == nil || r.all.Disowned() {
		return 0
	}
	// A follower that missed an election may have records that diverge from the bucket's. Keep them: if it is elected
	// next, only these local records reveal the divergence.
	tier := spec.Tier
	if r.follows() && log.EndOffset() >= tier.End && log.DivergesFrom(tier.Start, tier.End, tier.LastEpoch()) {
		return 0
	}
	return tier.End
}

func (r *retainedLog) withLog(do func(*storage.Log) error) error {
	log, err := r.partition.Log()
	if err != nil {
		return err
	}
	return do(log)
}
