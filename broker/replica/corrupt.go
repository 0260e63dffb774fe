package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

// If a corrupt local segment is already uploaded, its records are read from the bucket until tiered storage deletes the
// local copy. Otherwise the replica resigns, to have its log replaced (resign.go). Until the segment is deleted or the
// replica can resign, a leader tries to hand the leadership to another replica, and stays in the ISR. The broker also
// reports the log to the controller, so that leader balancing does not undo the handover.

const (
	// corruptionInterval is how often the corrupt logs are checked.
	corruptionInterval = 5 * time.Second
	// handOverInterval is the minimum time between two handovers of a partition's leadership because of corruption, if
	// every replica is corrupt.
	handOverInterval = 30 * time.Second
)

// damage returns the corruption or failure for which the log must be replaced, or nil. Corrupt segments that are
// already uploaded do not count.
func (p *Partition) damage() error {
	if p.log.Damage() == nil {
		return nil
	}
	if breakage.NoLocalRepair {
		return p.log.Err()
	}
	return p.log.DamageAbove(p.uploadedEnd())
}

// uploadedEnd returns the offset below which the local log's records can be read from remote segments instead. It is 0
// without tiered storage, for internal topics, and for a follower whose log is found to contradict the bucket.
func (p *Partition) uploadedEnd() int64 {
	state := p.state.Load()
	if state == nil || state.tier == nil || p.log == nil || !p.Config().RemoteStorageEnable {
		return 0
	}
	return p.log.UploadedEnd(state.tier.Start, state.tier.End, state.tier.LastEpoch())
}

// isDamagedAt reports whether the local segment that contains offset is known to be corrupt or missing.
func (p *Partition) isDamagedAt(offset int64) bool {
	return slices.ContainsFunc(p.log.DamagedSegments(), func(s storage.Damaged) bool {
		return s.BaseOffset <= offset && offset < s.EndOffset
	})
}

// readsAround reports whether a consumer's local read of offset, which failed with err, should fall back to the bucket.
// It also counts the reads that fail because of a damaged segment.
func (p *Partition) readsAround(offset int64, err error) bool {
	unreadable := errors.Is(err, kafka.KafkaStorageError) && p.log.Err() == nil || p.isDamagedAt(offset)
	if unreadable {
		p.failedReads.Add(1)
	}
	return unreadable && !breakage.NoLocalRepair && !errors.Is(err, kafka.OffsetOutOfRange) && offset < p.uploadedEnd()
}

// isOutsideISR reports whether follower is non-nil and not in the ISR. The leader verifies the batches that it sends to
// such a follower, because the follower would reject a corrupt batch without telling the leader.
func (p *Partition) isOutsideISR(follower *Follower) bool {
	if state := p.state.Load(); follower == nil || state.isr == state.replicas {
		return false
	}
	spec, found := p.manager.newest().PartitionByID(p.id)
	return found && !slices.Contains(spec.ISR, follower.ID)
}

// mayLeaveISR reports whether this replica may leave the ISR now to have its corrupt log replaced. The ISR must be
// above its minimum size, no replica may be catching up, and the disk must have space for a second copy.
func (p *Partition) mayLeaveISR(img *image.Image, spec *image.Partition) bool {
	// A replica that is catching up may still need this log, because the other logs may be corrupt at other offsets.
	// For the same reason, this log's replacement might never catch up.
	catchingUp := slices.ContainsFunc(spec.Replicas, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return alive && broker.Serves(spec.Directory(id)) && !slices.Contains(spec.ISR, id)
	})
	return len(spec.ISR) > spec.Minimum() && !catchingUp && p.log.HasRoomForCopy()
}

// lastHandOver records when this broker last gave up the leadership of a partition because its log is corrupt, and how
// many reads had failed by then.
type lastHandOver struct {
	at          time.Time
	failedReads int64
}

// watchCorrupt periodically tries to resign or hand over the leadership of partitions with corrupt logs, until ctx
// ends. It sleeps while there are none.
func (m *Manager) watchCorrupt(ctx context.Context) {
	var known map[*Partition]lastHandOver
	for {
		if len(known) == 0 {
			select {
			case <-ctx.Done():
			case <-m.corrupt:
			}
		}
		if retry.Sleep(ctx, corruptionInterval) != nil {
			return
		}
		before := known
		known = map[*Partition]lastHandOver{}
		var ids []kafka.TopicIDPartition
		for _, p := range m.Partitions() {
			if log, err := p.usableLog(); err != nil || log.Damage() == nil {
				continue
			}
			p.offerResignation() // retry, because the state of the other brokers or the free disk space may have changed
			last, persists := before[p]
			if persists {
				last = p.handOverCorrupt(ctx, last)
			}
			known[p], ids = last, append(ids, p.id)
		}
		m.corruptLogs.Store(&ids)
	}
}

// Corrupt returns the partitions whose logs had a corrupt or missing segment at the last periodic check. A partition is
// listed one check before its leadership is handed over. The caller must not modify the result.
func (m *Manager) Corrupt() []kafka.TopicIDPartition {
	if ids := m.corruptLogs.Load(); ids != nil {
		return *ids
	}
	return nil
}

// handOverCorrupt moves the leadership of a partition whose log is corrupt to another replica. It returns a record of
// this handover, or last if it made none. It repeats a handover only if further reads have failed or the next upload
// needs a corrupt segment. Unless a follower can serve what this replica cannot, it also waits for handOverInterval.
func (p *Partition) handOverCorrupt(ctx context.Context, last lastHandOver) lastHandOver {
	m, now := p.manager, lastHandOver{at: time.Now(), failedReads: p.log.FailedReads() + p.failedReads.Load()}
	spec, found := m.newest().PartitionByID(p.id)
	if !found || spec.Leader != m.options.BrokerID || len(spec.ISR) < 2 || breakage.NoLocalRepair {
		return last
	}
	needed := now.failedReads != last.failedReads || p.blocksUploads(spec.Tier)
	if !last.at.IsZero() && !needed {
		return last
	}
	own := slices.Index(spec.Replicas, spec.Leader)
	successors := slices.Concat(spec.Replicas[own+1:], spec.Replicas[:own])
	if now.at.Sub(last.at) < handOverInterval {
		successors = p.lessDamaged(successors)
	}
	for _, next := range successors {
		if m.options.HandOver(ctx, p.id, spec.Epoch, []kafka.BrokerID{next}) == nil {
			return now
		}
	}
	return last
}

// lessDamaged returns those of the replicas that have reported no corruption to this leader. It returns none if the
// bucket has the records of the leader's corrupt segments, because followers do not report such segments.
func (p *Partition) lessDamaged(replicas []kafka.BrokerID) []kafka.BrokerID {
	f := p.state.Load().followers
	if f == nil || p.damage() == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(replicas, func(id kafka.BrokerID) bool { return slices.Contains(f.corrupt, id) })
}

// blocksUploads reports whether uploads are enabled and the next segment to upload is damaged. tier may be nil.
func (p *Partition) blocksUploads(tier *image.TierState) bool {
	cfg := p.Config()
	return tier != nil && cfg.RemoteStorageEnable && !cfg.RemoteCopyDisable && p.isDamagedAt(tier.End)
}
