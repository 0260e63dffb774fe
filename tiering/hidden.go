package tiering

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// led is a tiered partition that this broker leads, as of one metadata image.
type led struct {
	id    kafka.TopicIDPartition
	img   *image.Image
	topic image.TopicInfo
	epoch kafka.LeaderEpoch
	tier  image.TierState // zero if tiering has not begun
	log   *storage.Log
}

func (m *Manager) led(tp kafka.TopicIDPartition) (*led, error) {
	img := m.options.Metadata.Image()
	partition, found := img.PartitionByID(tp)
	if !found {
		return nil, fmt.Errorf("partition %s: %w", tp, kafka.UnknownTopicOrPartition)
	}
	if partition.Leader != m.options.BrokerID {
		return nil, fmt.Errorf("partition %s: %w", tp, kafka.NotLeaderOrFollower)
	}
	p := &led{id: tp, img: img, epoch: partition.Epoch}
	p.topic, _ = img.TopicInfoByID(tp.ID)
	if partition.Tier != nil {
		p.tier = *partition.Tier
	}
	var err error
	p.log, err = m.localLog(tp)
	return p, err
}

// undoOf returns how long the deleted records of a partition stay recoverable. onlyRemote is true if some replica has
// the records only in the bucket. Once tiered storage is disabled, only such records get an undo period, because
// routine retention would otherwise keep the remote segments forever.
func (m *Manager) undoOf(p *led, onlyRemote bool) settings.Undo {
	of := settings.UndoOf
	if onlyRemote && p.tier.Segments > 0 {
		of = settings.UndoOfRemote
	}
	return of(p.topic.Name, p.topic.Configs, m.options.Layers(p.img).Lookup)
}

// Hide hides the records below offset from clients. It returns false if the caller should remove them at once instead.
// seen is the log start offset that the caller based its decision on. disabling is true if the records are deleted
// because tiered storage is being disabled.
func (m *Manager) Hide(ctx context.Context, tp kafka.TopicIDPartition, seen, offset int64, disabling bool) (
	bool, error,
) {
	return m.hide(ctx, tp, seen, offset, disabling, false)
}

// HideForTable hides the records below offset, which must be uploaded, and keeps them for the topic's managed table.
func (m *Manager) HideForTable(ctx context.Context, tp kafka.TopicIDPartition, seen, offset int64) error {
	_, err := m.hide(ctx, tp, seen, offset, false, true)
	return err
}

func (m *Manager) hide(ctx context.Context, tp kafka.TopicIDPartition, seen, offset int64, disabling, forTable bool) (
	bool, error,
) {
	p, err := m.led(tp)
	if err != nil {
		return false, err
	}
	visible := p.tier.VisibleStart()
	if seen > visible || disabling && settings.IsTiered(p.topic.Configs) {
		return false, fmt.Errorf("hide the records of %s below offset %d: %w", tp, offset, command.ErrTierMoved)
	}
	undo := m.undoOf(p, disabling || visible < p.log.LocalLogStartOffset())
	if !undo.On() && !p.tier.Undo.Hides() && (offset <= visible || m.mayRemove(tp, offset) == offset) {
		return false, nil
	}
	// DeleteRecords also takes records away from the table that retention has hidden already.
	if offset <= visible && (disabling || forTable || offset <= p.tier.TableStart()) {
		return p.tier.Undo.Hides(), nil
	}
	var waitMs int64
	undoable := undo.On() && offset > visible
	if undoable {
		waitMs = undo.WaitMs(m.options.Now().UnixMilli(), m.oldestTimestamp(ctx, p, visible, offset))
	}
	if _, err := m.options.Metadata.Propose(ctx, command.HideRecords{
		Partition: tp, LeaderEpoch: p.epoch, From: visible, To: offset, ElapsedMs: m.options.Metadata.ElapsedMs(),
		WaitMs: waitMs, ForTable: forTable,
	}); err != nil {
		return false, fmt.Errorf("hide the records of %s below offset %d: %w", tp, offset, err)
	}
	if undoable {
		m.options.Logger.Info("hid records; `firn undo records` brings them back", "topic", p.topic.Name,
			"partition", tp.Partition, "from", visible, "to", offset, "wait", time.Duration(waitMs)*time.Millisecond)
	}
	return true, nil
}

// mayRemove caps a new log start offset at the log start offset in the newest restore point. Otherwise a stream
// processing job restored to that point would be missing input that it had not yet processed then. There is no cap if
// the backup is off, does not cover the partition, or has stalled (see backup.Gate).
func (m *Manager) mayRemove(tp kafka.TopicIDPartition, start int64) int64 {
	if m.options.Points == nil || breakage.BackupRemovalDoesNotWait {
		return start
	}
	return m.options.Points.MayRemove(tp, start)
}

// findTimeout bounds reading a manifest from the bucket, so that records can be hidden while the bucket is unavailable.
const findTimeout = 2 * time.Second

// oldestTimestamp returns a time, in Unix milliseconds, that is not after the oldest record in [from, to). It is
// negative if that is unknown, and math.MaxInt64 if there are no records. A segment that is not uploaded, and whose
// smallest timestamp is unknown, counts with the largest timestamp of its first batch, which can be later.
func (m *Manager) oldestTimestamp(ctx context.Context, p *led, from, to int64) int64 {
	oldest := p.log.MinTimestamp(max(from, p.tier.End), to)
	note := func(timestamp, appendedAt int64) {
		if timestamp < 0 || appendedAt < 0 {
			oldest = min(oldest, max(timestamp, appendedAt))
		} else {
			oldest = min(oldest, timestamp, appendedAt) // a producer's clock may be ahead
		}
	}
	for _, segment := range p.log.Segments() {
		if segment.Size > 0 && segment.EndOffset > max(from, p.tier.End) && segment.BaseOffset < to {
			note(segment.FirstTimestamp, segment.FirstAppendedAt)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	tree, err := m.manifests.Get(ctx, p.id)
	if err != nil {
		return -1
	}
	items, err := tree.From(ctx, from)
	if err != nil {
		items = tree.Items() // the top-level items cover more records, which only lengthens the undo period
	}
	for _, item := range items {
		if s := item.Summary(); s.EndOffset > from && s.BaseOffset < to {
			note(s.MinTimestamp, s.FirstAppendedAt)
		}
	}
	return oldest
}

// Expire permanently removes the hidden records whose undo period has ended, unless the topic is under a legal hold.
// It keeps those from the offset needed on that were hidden for the topic's table. This broker must lead the partition.
func (m *Manager) Expire(ctx context.Context, tp kafka.TopicIDPartition, needed int64) error {
	p, err := m.led(tp)
	if err != nil {
		return err
	}
	now := m.options.Metadata.ElapsedMs()
	end := p.tier.Undo.DueEnd(now)
	if breakage.ExpireEarly {
		end = p.tier.VisibleStart()
	}
	if p.tier.Undo.ForTable {
		end = min(end, max(p.tier.TableStart(), needed))
	}
	if end <= p.tier.Start || m.options.Metadata.Image().Forbids(p.topic, image.RemoveRecords) {
		return nil
	}
	if end = m.mayRemove(tp, end); end <= p.tier.Start {
		return nil
	}
	return m.advanceStart(ctx, tp, end, func(cmd command.AdvanceStart) command.Command {
		return command.ExpireHidden(cmd)
	})
}

// undoDuties implements upload.Undo for a partition's upload task.
type undoDuties struct{ *Manager }

// KeepsRemote implements upload.Undo. Remote segments stay for the undo period even if their records are also local,
// because a topic deletion can be undone only if the topic has remote segments.
func (d undoDuties) KeepsRemote(ctx context.Context, tp kafka.TopicIDPartition, start int64, disabledFor time.Duration,
) (bool, error) {
	if hidden, err := d.Hide(ctx, tp, 0, start, true); hidden || err != nil {
		return hidden, err
	}
	p, err := d.led(tp)
	if err != nil {
		return false, err
	}
	undo := d.undoOf(p, true)
	if !undo.On() {
		return false, nil
	}
	disabledAt := d.options.Now().Add(-disabledFor).UnixMilli()
	return disabledFor.Milliseconds() < undo.WaitMs(disabledAt, d.oldestTimestamp(ctx, p, p.tier.Start, p.tier.End)), nil
}

// Tend implements upload.Undo.
func (d undoDuties) Tend(ctx context.Context, tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch, compacted bool,
) error {
	p, err := d.led(tp)
	if err != nil || p.epoch != epoch {
		return nil // the upload task detects a missing log or lost leadership by itself
	}
	if err := d.openPaused(ctx, p); err != nil || p.tier.Version == 0 {
		return err
	}
	if end := p.log.EndOffset(); p.tier.Undo.Hides() && max(end, p.tier.End) < p.tier.VisibleStart() {
		clamp := command.ClampHidden{Partition: tp, LeaderEpoch: epoch, LogEnd: end}
		if _, err := d.options.Metadata.Propose(ctx, clamp); err != nil {
			return fmt.Errorf("end the hidden records of %s at offset %d: %w", tp, end, err)
		}
		d.options.Logger.Warn("hidden records are lost: the elected leader does not have them", "topic", p.topic.Name,
			"partition", tp.Partition, "from", end, "to", p.tier.VisibleStart())
	}
	after := d.cleanAfter(ctx, p, compacted)
	if after == p.tier.Undo.CleanAfterMs {
		return nil
	}
	_, err = d.options.Metadata.Propose(ctx, command.DelayCleaner{Partition: tp, LeaderEpoch: epoch, CleanAfterMs: after})
	return err
}

// OpenTier creates the tier state of a partition that this broker leads, unless it exists, and reports whether the
// partition now has one. It creates none if the cluster's nodes do not share a bucket.
func (m *Manager) OpenTier(ctx context.Context, tp kafka.TopicIDPartition) (bool, error) {
	p, err := m.led(tp)
	if err == nil {
		err = m.open(ctx, p)
	}
	return err == nil && p.tier.Version != 0, err
}

func (m *Manager) open(ctx context.Context, p *led) error {
	if p.tier.Version != 0 || m.options.Shared != nil && !m.options.Shared(p.img) {
		return nil
	}
	open := command.OpenTier{Partition: p.id, LeaderEpoch: p.epoch, Start: p.log.LogStartOffset()}
	result, err := m.options.Metadata.Propose(ctx, open)
	if err != nil {
		return fmt.Errorf("create the tier state of %s: %w", p.id, err)
	}
	p.tier, _ = result.(image.TierState)
	return nil
}

// openPaused creates the tier state of a tiered partition whose uploads have been paused by remote.log.copy.disable
// from the start. Normally the first upload creates it, and retention does not run without it.
func (m *Manager) openPaused(ctx context.Context, p *led) error {
	if p.tier.Version != 0 {
		return nil
	}
	cfg, err := settings.ResolveTopic(p.topic.Configs, m.options.Layers(p.img).Lookup)
	if err != nil || !cfg.RemoteStorageEnable || !cfg.RemoteCopyDisable {
		return err
	}
	return m.open(ctx, p)
}

// cleanAfter returns the value that image.Undo.CleanAfterMs should have. An uncompacted partition is marked
// NotCompacted in advance, so that no replica starts compacting between a change of cleanup.policy and the leader's
// reaction to it.
func (m *Manager) cleanAfter(ctx context.Context, p *led, compacted bool) int64 {
	undo, current := m.undoOf(p, true), p.tier.Undo.CleanAfterMs
	switch {
	case !compacted && undo.On():
		return image.NotCompacted
	case current != image.NotCompacted:
		return current
	case !undo.On():
		return 0
	}
	oldest := m.oldestTimestamp(ctx, p, p.tier.Start, math.MaxInt64)
	if oldest == math.MaxInt64 {
		return 0
	}
	return m.options.Metadata.ElapsedMs() + undo.WaitMs(m.options.Now().UnixMilli(), oldest)
}
