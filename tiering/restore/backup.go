package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// Backup is the part of a Plan that comes from the continuous backup.
type Backup struct {
	// The restore point to use; nil if none is readable, or if the record of an earlier restore is damaged.
	Point *backup.Point
	// Groups are the committed offsets and share group states at the restore point, without the groups' settings.
	Groups []checkpoint.Group
	// Converted is true if a restore has already turned the restore point into remote segments. Otherwise Conversions
	// lists the remaining work, and the plan shows those partitions as if it were done.
	Converted   bool
	Conversions []Conversion
	Passed      int      // number of newer restore points skipped because objects or segments are missing
	Damaged     []string // missing or corrupt objects
	// Blocked lists the partitions, also of topics that are not selected, whose segments do not reach the restore point:
	// those between RemoteEnd and From are missing or damaged.
	Blocked []Conversion
	// Inexact lists the backed-up partitions that cannot be restored exactly as they were at the restore point.
	Inexact []Inexact
	// Uncovered lists the tiered topics that the backup excludes. They are restored from their remote segments only.
	Uncovered []string
}

// Exact reports whether all backed-up partitions and the committed offsets are restored to the same instant. b may be
// nil.
func (b *Backup) Exact() bool { return b != nil && b.Point != nil && len(b.Inexact) == 0 }

// Inexact identifies a partition that cannot be restored exactly as it was at the restore point.
type Inexact struct {
	Topic     string
	Partition int32
	Reason    string
}

// Conversion describes a partition whose newest records exist only in backup objects, and must be turned into remote
// segments.
type Conversion struct {
	Topic *Topic
	Entry *backup.Entry
	// RemoteEnd is the end of the partition's remote segments, and From is the first offset to convert. From is higher if
	// the records in between were deleted.
	RemoteEnd, From int64
	// StableOnly converts only up to the last stable offset, and adds no transaction markers. A quorum recovery sets it,
	// because the cluster and its producers keep running.
	StableOnly bool
}

// Bytes estimates the size of the batches that the conversions read and upload.
func (b *Backup) Bytes() (total int64) {
	for _, c := range b.Conversions {
		total += c.Entry.BytesFrom(c.From)
	}
	return total
}

// atPoint is a planned partition's state at the restore point.
type atPoint struct {
	// converted is true if the partition's last records come from the backup. end is then their end offset, excluding the
	// transaction markers that the restore adds.
	converted bool
	end       int64
	at        int64 // Unix ms up to which the restore point holds every record; 0 if unknown
}

// addBackup applies the chosen restore point to the plan's topics. It replaces the checkpoint's committed
// offsets with the restore point's, unless the backup was disabled after that restore point.
func (p *planner) addBackup(ctx context.Context, read *checkpoint.Checkpoint, replay NewReplay) error {
	b := p.plan.Backup
	if b == nil || b.Point == nil {
		return nil
	}
	if !b.Converted {
		location := backup.Location{Bucket: p.bucket, Cluster: p.cluster}
		if err := b.replayOffsets(ctx, location, read.Groups, replay); err != nil {
			return fmt.Errorf("replay the committed offsets of the backup: %w", err)
		}
	}
	p.ignoresPoint = isDisabled(&read.Root) && read.Root.Index > b.Point.Index // a stale restore point, not yet deleted
	if err := p.findCompacted(ctx, b.Point); err != nil {
		return err
	}
	listed, links, planned := topicsOf(read), read.Links.ByTopic(), p.topicsByID()
	for i := range p.plan.Topics {
		topic := &p.plan.Topics[i]
		p.applyPoint(topic, listed[topic.ID], links[topic.ID])
	}
	for i := range b.Point.Entries {
		switch e := &b.Point.Entries[i]; {
		case e.Kind == backup.Offsets && e.Problem != "":
			b.Inexact = append(b.Inexact, Inexact{kafka.GroupMetadataTopic, e.Partition.Partition, e.Problem})
		case e.Kind == backup.Transactions && e.Problem != "":
			b.Inexact = append(b.Inexact, Inexact{kafka.TransactionStateTopic, e.Partition.Partition, e.Problem})
		case e.Kind == backup.Records && !p.plan.selected:
			b.noteAbsent(e, planned[e.Partition.ID], read)
		}
	}
	p.plan.noteCommitted(read)
	if p.ignoresPoint {
		b.Inexact = append(b.Inexact, Inexact{kafka.GroupMetadataTopic, 0,
			"the backup was disabled after the restore point, so all committed offsets are those of the checkpoint"})
		return nil
	}
	read.Groups = withConfigs(p.withUnknownTopics(b, read.Groups), read.Groups)
	return nil
}

// isDisabled reports whether the dynamic cluster default in a checkpoint disables the backup. Checkpoints do not record
// the static value of that setting.
func isDisabled(root *checkpoint.Root) bool {
	intervalMs, err := settings.ParseLong(root.BrokerConfigs[settings.BackupIntervalMs])
	return err == nil && intervalMs == 0
}

// noteAbsent adds a backup entry's partition to b.Inexact if the checkpoint omits it or lists its topic as deleted. An
// empty partition that was deleted after the restore point is ignored.
func (b *Backup) noteAbsent(e *backup.Entry, topic plannedTopic, read *checkpoint.Checkpoint) {
	name, partition := "topic with id "+e.Partition.ID.String(), e.Partition.Partition
	if topic.Topic != nil {
		name = topic.Name
	}
	switch {
	case topic.Topic != nil && !topic.deleted && int(partition) < len(topic.Partitions):
	case b.Point.Index > read.Root.Index, len(read.LostShards) > 0 && !topic.deleted && e.End > e.Start:
		b.Inexact = append(b.Inexact, Inexact{name, partition, "the checkpoint does not have it"})
	case e.End > e.Start:
		b.Inexact = append(b.Inexact, Inexact{name, partition, "its topic was deleted after the restore point"})
	}
}

// NoteDamage records a missing or corrupt object.
func (b *Backup) NoteDamage(damage *backup.DamageError) {
	if !slices.Contains(b.Damaged, damage.Error()) {
		b.Damaged = append(b.Damaged, damage.Error())
	}
}

// withConfigs returns groups, sorted by name, with their settings taken from others. A group that has settings in
// others but is missing from groups is added.
func withConfigs(groups, others []checkpoint.Group) []checkpoint.Group {
	joined := map[string]checkpoint.Group{}
	for _, group := range groups {
		joined[group.Name] = group
	}
	for _, other := range others {
		if group := joined[other.Name]; len(other.Configs) > 0 {
			group.Name, group.Configs = other.Name, other.Configs
			joined[other.Name] = group
		}
	}
	return slices.SortedFunc(maps.Values(joined), func(a, b checkpoint.Group) int { return cmp.Compare(a.Name, b.Name) })
}

// Layers returns the lost cluster's broker settings, to the extent that its checkpoint records them.
func (p *Plan) Layers() settings.BrokerLayers {
	return settings.BrokerLayers{
		DynamicDefault: p.Checkpoint.BrokerConfigs, Defaults: p.Checkpoint.SingleBrokerConfigs[image.DefaultsName],
		Static: p.Checkpoint.Static,
	}
}

func (p *planner) applyPoint(topic *Topic, listed *checkpoint.Topic, link *image.TopicLink) {
	b, layers, root := p.plan.Backup, p.plan.Layers(), &p.read.Root
	cfg, err := settings.ResolveTopic(topic.Configs, layers.Lookup)
	if err != nil {
		return
	}
	covered := backup.Covers(image.TopicInfo{Link: link}, &cfg)
	undo := settings.UndoOf(topic.Name, topic.Configs, layers.Lookup)
	for i := range topic.Partitions {
		partition, reason := &topic.Partitions[i], ""
		switch e := b.Point.Entry(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}); {
		case !cfg.RemoteStorageEnable:
			if e != nil && e.End > e.Start {
				reason = "its tiered storage was disabled after the restore point"
			}
		case e == nil && !covered:
			if i == 0 {
				b.Uncovered = append(b.Uncovered, topic.Name)
			}
		case e == nil && partition.End > partition.Start:
			reason = "it has segments, but the restore point does not have it"
		case e == nil && link != nil:
			reason = "it was promoted after the restore point"
		case e == nil && b.Point.LeavesOut(topic.ID):
			reason = "the backup did not cover its topic yet at the restore point"
		case e == nil: // the partition was created after the restore point
			partition.point.at = b.Point.At
			p.noteWatermark(partition, partition.Start)
		default:
			reason = b.applyEntry(topic, e, listed.Partitions[i].LeaderEpoch)
			if e.Problem == "" {
				p.noteWatermark(partition, e.End)
				partition.skipped.Start = max(partition.skipped.Start, e.Start)
				partition.showFrom(e.Start, b.Point.Index > root.Index, undo.MaxMs)
			}
		}
		if reason != "" {
			b.Inexact = append(b.Inexact, Inexact{topic.Name, int32(i), reason})
		}
	}
}

// applyEntry plans the conversion of a partition's backup, and returns why the result will differ from the restore
// point, or "". listedEpoch is the partition's leader epoch in the checkpoint.
func (b *Backup) applyEntry(topic *Topic, e *backup.Entry, listedEpoch kafka.LeaderEpoch) string {
	p := &topic.Partitions[e.Partition.Partition]
	var uploadedEnd int64 // the end of the segments that the lost cluster uploaded itself
	otherPoint := false
	for _, item := range p.Items {
		if s := item.Summary(); epochs.SkipsMargin(max(listedEpoch, e.LeaderEpoch), s.LeaderEpoch) {
			p.point.converted = true
			otherPoint = otherPoint || s.LastAppendedAt != b.Point.At // converted segments carry their restore point's time
		} else {
			uploadedEnd = s.EndOffset
		}
	}
	p.followRemoval(e)
	lacks := p.End < e.End && e.End > e.Start
	if b.addConversion(topic, p, e) {
		p.End, p.point.converted, lacks = e.End, true, false
		p.Undo = p.LocalUndo.Within(p.Start, p.End)
	}
	p.point.end, p.LeaderEpoch = min(p.End, e.End), max(p.LeaderEpoch, e.LeaderEpoch)
	p.Seen = max(p.Seen, e.End) // these offsets were used, even if they cannot be restored
	switch {
	case otherPoint:
		return "an interrupted restore has converted it for another restore point"
	case lacks && e.Problem == "":
		return fmt.Sprintf("the offsets [%d, %d) are missing", p.End, e.End)
	case lacks:
		return e.Problem
	case e.Problem != "":
		p.point.at = e.At
		return e.Problem
	}
	p.point.at = b.Point.At
	switch {
	case len(p.Damaged) > 0 || p.Incomplete:
		return "some of its remote segments are missing or corrupt"
	case p.Unchecked != "":
		return "its remote segments could not be checked"
	case uploadedEnd > e.Stable:
		return "its uploads have overtaken the restore point"
	case p.Start > e.Start:
		return "records were removed after the restore point"
	case p.CompactedEnd > e.End:
		return "it was compacted after the restore point"
	case p.compactionUnknown:
		return "an archived or damaged object may hide a compaction after the restore point"
	}
	return ""
}

// addConversion plans the conversion of the records that only the backup has, and reports whether there is one.
func (b *Backup) addConversion(topic *Topic, p *Partition, e *backup.Entry) bool {
	switch c := (Conversion{Topic: topic, Entry: e, RemoteEnd: p.End, From: max(p.End, e.From)}); {
	case b.Converted || !p.Tiered || c.From >= e.End:
	case c.From == p.End || c.From <= e.Start:
		b.Conversions = append(b.Conversions, c)
		return true
	}
	return false
}

// followRemoval starts a partition at the restore point's end offset, if all its records were deleted after the
// checkpoint. It drops remote segments only if the point records their removal. The visible log start offset is no
// proof: an undo period or a legal hold may keep the records below it, and the later segments may be lost.
func (p *Partition) followRemoval(e *backup.Entry) {
	if !p.Tiered || e.Problem != "" || p.End >= e.From || e.From != e.End || e.Start != e.End {
		return
	}
	if e.RemovedBelow == e.End && len(p.Damaged) == 0 {
		p.Removed, p.Items, p.Segments, p.Bytes, p.Found = p.Items, nil, 0, 0, 0
		p.Epochs, p.EndEpoch, p.Producers, p.Lost = nil, kafka.NoLeaderEpoch, nil, nil
	}
	if len(p.Items) == 0 {
		p.Start, p.End = e.End, e.End
	}
}

// showFrom unhides the records from offset start on, which were visible at the restore point. If hides is true, it also
// hides the records below start, with waitMs left to undo their deletion. The caller sets hides only if the checkpoint
// is older than the restore point, because a newer checkpoint may reflect an undo.
func (p *Partition) showFrom(start int64, hides bool, waitMs int64) {
	start = min(start, p.End)
	p.Undo = p.Undo.Within(p.Start, start)
	if hides && start > p.VisibleStart() {
		p.Undo = p.Undo.WithHidden(image.HiddenRange{End: start, DueMs: waitMs})
	}
}

// recordsEnd returns End, excluding the transaction markers that a restore has appended.
func (p *Partition) recordsEnd() int64 {
	if p.point.converted {
		return p.point.end
	}
	return p.End
}
