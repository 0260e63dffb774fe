package restore

import (
	"context"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// planner builds a Plan.
type planner struct {
	bucket    objectstore.Bucket
	cluster   kafka.UUID
	manifests *manifest.Manifests // as of the checkpoint
	plan      *Plan
	read      *checkpoint.Checkpoint // the checkpoint that MakePlan uses; otherwise nil
	// ignoresPoint is true if the backup was disabled after the restore point, whose age then says nothing.
	ignoresPoint bool
	// State of each partition's final upload if a deleted topic is being planned; otherwise nil.
	uploads []image.LastUpload
	resumes bool // true if surviving brokers may finish uploading deleted topics
	// fences maps a partition to the lowest leader epoch from which uploads newer than its manifest are accepted.
	// Partitions without an entry have no such limit.
	fences map[kafka.TopicIDPartition]kafka.LeaderEpoch
	// successors lists the clusters whose plans led to this one through rewindToPredecessor. It prevents endless
	// recursion.
	successors []kafka.UUID
}

// planning is the key with which objectstore.WithFlow groups the planner's requests.
type planning struct{}

func (p *planner) addTopics(ctx context.Context, topics []checkpoint.Topic) error {
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, planning{}))
	group.SetLimit(objectstore.MaxRequests)
	p.plan.Topics = make([]Topic, len(topics))
	for i := range topics {
		from, to := &topics[i], &p.plan.Topics[i]
		*to = p.newTopic(from)
		for j := range from.Partitions {
			if !from.Partitions[j].Tiered {
				continue
			}
			group.Go(func() error {
				err := p.addPartition(ctx, to, int32(j), &from.Partitions[j], 0)
				if err != nil {
					return fmt.Errorf("partition %d of topic %s: %w", j, to.Name, err)
				}
				return nil
			})
		}
	}
	return group.Wait()
}

// newTopic returns a topic whose partitions are not planned yet.
func (p *planner) newTopic(from *checkpoint.Topic) Topic {
	to := Topic{
		ID: from.ID, Name: from.Name, Configs: from.Configs, Tiered: from.Tiered(),
		Partitions: make([]Partition, len(from.Partitions)), ReplicationFactor: from.ReplicationFactor,
	}
	if to.Tiered {
		if to.Origins = from.Origins; len(to.Origins) == 0 {
			to.Origins = []kafka.UUID{p.cluster}
		}
	}
	for i := range from.Partitions {
		to.Partitions[i] = Partition{LeaderEpoch: from.Partitions[i].LeaderEpoch, Watermark: from.Partitions[i].Watermark}
	}
	return to
}

// addPartition plans a tiered partition, starting from its state in the checkpoint and adding the segments uploaded
// since, up to offset until if that is not 0.
func (p *planner) addPartition(ctx context.Context, topic *Topic, index int32, from *checkpoint.Partition, until int64,
) error {
	to := &topic.Partitions[index]
	*to = Partition{LeaderEpoch: from.LeaderEpoch}
	tp := kafka.TopicIDPartition{ID: topic.ID, Partition: index}
	to.Tiered, to.Version, to.Items = true, from.Version, from.Items
	to.Segments, to.Bytes, to.EndEpoch = from.Segments, from.Bytes, kafka.NoLeaderEpoch
	to.Start, to.CheckpointEnd, to.End = from.Start, from.End, max(from.End, from.LaterStart)
	to.Watermark, to.PendingCeiling = from.Watermark, from.Ceiling
	if err := p.cut(ctx, topic, tp, to, from.LaterStart); err != nil {
		return err
	}
	edge := checkpoint.Edge{
		ClusterID: p.cluster, Partition: tp, End: from.End, LeaderEpoch: kafka.NoLeaderEpoch, Until: until,
	}
	if len(from.Items) > 0 {
		edge.LeaderEpoch = from.Items[len(from.Items)-1].Summary().LeaderEpoch
	}
	if fence, found := p.fences[tp]; found {
		edge.LeaderEpoch = max(edge.LeaderEpoch, fence)
	}
	forward, err := p.rollForward(ctx, topic, edge)
	if err != nil {
		return err
	}
	if len(forward.Damaged) == 0 { // otherwise the partition gets the largest margin
		to.Seen = forward.Listed
	}
	for _, damaged := range forward.Damaged {
		to.noteUnreadable(damaged.Key, damaged.Err)
	}
	if from.Rebuilt != "" {
		to.Damaged, to.Incomplete = append(to.Damaged, from.Rebuilt), true
		to.skipped = Range{from.GapStart, max(from.Start, from.LaterStart)}
	}
	last := forward.Last
	if last != nil && last.EndOffset <= from.LaterStart { // it has only deleted records
		last = nil
	}
	if last != nil && forward.Start < from.End && epochs.SkipsMargin(from.LeaderEpoch, forward.Entries[0].LeaderEpoch) {
		// The newer segments were converted from the backup. Also check the cluster's own newest segment for damage.
		if _, err := p.neededTail(ctx, topic, tp, to); err != nil {
			return err
		}
	}
	if last != nil {
		to.take(forward, len(topic.Origins)-1)
		if err := p.cut(ctx, topic, tp, to, forward.Start); err != nil {
			return err
		}
	} else if last, err = p.neededTail(ctx, topic, tp, to); err != nil {
		return err
	}
	to.Undo, to.LocalUndo = from.Undo.Within(to.Start, to.End), from.Undo.Within(to.Start, math.MaxInt64)
	if last != nil {
		to.Epochs, to.CompactedEnd = last.LeaderEpochs, max(last.CompactedEnd, forward.CompactedEnd)
		if last.EndOffset == to.End {
			to.Producers = producersOf(last, from.LeaderEpoch)
		}
	}
	to.deriveEpochs(last)
	return p.findLost(ctx, topic, tp, to)
}

// deriveEpochs sets the highest leader epoch, and that of the last record. last is the tail that p.Epochs came from.
func (p *Partition) deriveEpochs(last *segment.Tail) {
	for _, item := range p.Items {
		p.LeaderEpoch = max(p.LeaderEpoch, item.Summary().LeaderEpoch)
	}
	for _, start := range p.Epochs {
		p.LeaderEpoch = max(p.LeaderEpoch, start.Epoch)
		if last.EndOffset == p.End && start.StartOffset < p.End {
			p.EndEpoch = start.Epoch
		}
	}
}

// rollForward finds a partition's segments that are newer than the checkpoint. It skips a partition emptied by
// disabling tiered storage, whose objects are all garbage. That is safe because re-enabling is checkpointed before the
// next upload.
func (p *planner) rollForward(ctx context.Context, topic *Topic, edge checkpoint.Edge) (*checkpoint.Forward, error) {
	settings, err := settings.ResolveTopic(topic.Configs, settings.NoBroker)
	if err != nil {
		return nil, err
	}
	emptied := !settings.RemoteStorageEnable && topic.Partitions[edge.Partition.Partition].Segments == 0
	if emptied || isDone(p.uploads, edge.Partition.Partition) {
		return &checkpoint.Forward{Start: -1}, nil
	}
	return checkpoint.RollForward(ctx, p.bucket, edge)
}

// take adds the segments that are newer than the checkpoint, except for those below the log start offset.
func (p *Partition) take(forward *checkpoint.Forward, origin int) {
	entries := forward.Entries
	for len(entries) > 1 && entries[0].EndOffset <= p.Start {
		entries = entries[1:]
	}
	for _, entry := range entries {
		p.Items = append(p.Items[:len(p.Items):len(p.Items)], entry.WithOrigin(origin))
		p.Segments, p.Bytes = p.Segments+1, p.Bytes+entry.ObjectBytes
	}
	p.Found, p.End = len(entries), forward.Last.EndOffset
	p.Version += int64(p.Found)
}

// cut advances the log start offset to start, which the newest segment records, and drops the manifest items below it.
// The dropped objects are not recorded as garbage, so verification has to find them.
func (p *planner) cut(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition, to *Partition, start int64) error {
	if start <= to.Start {
		return nil
	}
	to.Start, to.Segments, to.Bytes = start, 0, 0
	for len(to.Items) > 0 && to.Items[0].Summary().EndOffset <= start {
		to.Items = to.Items[1:]
	}
	for _, item := range to.Items {
		s := item.Summary()
		to.Segments, to.Bytes = to.Segments+s.Segments, to.Bytes+s.ObjectBytes
	}
	// start may fall inside a manifest object. Subtract the segments in it that are no longer part of the log.
	for items := to.Items; len(items) > 0; {
		s := items[0].Summary()
		if s.EndOffset <= start {
			items, to.Segments, to.Bytes = items[1:], to.Segments-s.Segments, to.Bytes-s.ObjectBytes
			continue
		}
		reference, sealed := items[0].(command.Reference)
		if !sealed || s.BaseOffset >= start {
			break
		}
		var err error
		items, err = p.manifests.Open(ctx, tp, reference)
		// For example, the manifest object has expired too, and was deleted with no later checkpoint to record that.
		if isUnreadable(err) {
			to.Damaged = append(to.Damaged, fmt.Sprintf("offsets %d–%d are not restored: %v", start, s.EndOffset, err))
			key := segment.KeyOfItem(topic.Origins[s.Origin()], tp, reference)
			to.Incomplete, to.defects = true, append(to.defects, defect{key: key}) // an older checkpoint may do without it
			return p.cut(ctx, topic, tp, to, s.EndOffset)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// entries returns the segments that a manifest item covers, reading manifest objects recursively if it is a reference.
func (p *planner) entries(ctx context.Context, tp kafka.TopicIDPartition, item command.Item) (
	entries []command.SegmentEntry, err error,
) {
	reference, ok := item.(command.Reference)
	if !ok {
		return []command.SegmentEntry{item.(command.SegmentEntry)}, nil
	}
	items, err := p.manifests.Open(ctx, tp, reference)
	for i := 0; i < len(items) && err == nil; i++ {
		var below []command.SegmentEntry
		below, err = p.entries(ctx, tp, items[i])
		entries = append(entries, below...)
	}
	return entries, err
}

// lastTail reads the tail of the manifest's newest intact segment, which holds the leader epochs up to that segment's
// end. It skips damaged objects and adds them to to.Damaged. It returns nil if no segment is intact.
func (p *planner) lastTail(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition, to *Partition) (
	*segment.Tail, error,
) {
	return p.lastTailIn(ctx, topic, tp, to, to.Items)
}

func (p *planner) lastTailIn(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition, to *Partition,
	items []command.Item,
) (tail *segment.Tail, err error) {
	for _, item := range slices.Backward(items) {
		s := item.Summary()
		key := segment.KeyOfItem(topic.Origins[s.Origin()], tp, item)
		switch item := item.(type) {
		case command.SegmentEntry:
			tail, err = segment.ReadTail(ctx, p.bucket, key.String(), item.ObjectBytes, item.TailBytes)
		case command.Reference:
			var below []command.Item
			if below, err = p.manifests.Open(ctx, tp, item); err == nil {
				tail, err = p.lastTailIn(ctx, topic, tp, to, below)
			}
		}
		switch {
		case err == nil && tail == nil:
		case !isUnreadable(err):
			return tail, err
		case s.EndOffset <= to.Start: // it has expired, as have all earlier ones
			return nil, nil
		default:
			to.noteUnreadable(key, err)
		}
		if to.archived != nil && len(to.defects) >= maxSkipped {
			break
		}
	}
	return nil, nil
}

// maxSkipped limits the archived objects that lastTail tries, one after the other. A lifecycle rule may have archived
// the partition's whole history.
const maxSkipped = 64
