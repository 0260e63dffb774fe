package attach

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// changedManifests returns the source's manifests that differ from those in this cluster's metadata.
func (p *pass) changedManifests(ctx context.Context, img *image.Image) ([]command.AttachedManifest, error) {
	keepEnd, err := p.validEnds(ctx, img)
	if err != nil {
		return nil, err
	}
	var changed, withoutEpochs []command.AttachedManifest
	applied := make(map[kafka.TopicID][]checkpoint.Partition, len(p.complete))
	for _, topic := range p.complete {
		applied[topic.ID] = topic.Partitions
	}
	for _, topic := range p.wanted {
		for i := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			if old := applied[topic.ID]; i < len(old) && isServed(img, tp, &old[i], &topic.Partitions[i]) {
				continue
			}
			before, err := p.served(img, tp)
			if err != nil {
				return nil, err
			}
			p.added = p.added || before.End < 0
			var forward []command.Item
			for _, entry := range p.forward[tp] {
				forward = append(forward, entry.WithOrigin(len(p.origins(topic))-1))
			}
			switch next := nextManifest(before, &topic.Partitions[i], forward, keepEnd[tp]); {
			case next.Start != before.Start || next.End != before.End || next.LeaderEpoch != before.LeaderEpoch ||
				!slices.Equal(next.Items, before.Items):
				changed = append(changed, next)
			case lacksEpochs(next):
				withoutEpochs = append(withoutEpochs, next)
			}
		}
	}
	all := slices.Concat(changed, withoutEpochs)
	p.readEpochs(ctx, all)
	for i := range all {
		if served, found := img.PartitionByID(all[i].Partition); found && served.Tier != nil &&
			epochs.FollowsRestore(served.SourceEpochs.Latest(), all[i].Epochs.Latest()) {
			// The source was restored, so raise the leader epoch to make consumers validate their positions. The source's new
			// epoch may not suffice: a read replica that was itself restored can already have it.
			all[i].LeaderEpoch = max(all[i].LeaderEpoch, served.Epoch+1)
		}
	}
	return all[:len(changed)+len(slices.DeleteFunc(all[len(changed):], lacksEpochs))], nil
}

// isServed reports whether a partition needs no update: it is unchanged since the last applied checkpoint, and this
// cluster serves it up to exactly that checkpoint's end. It does not read the served manifest.
func isServed(img *image.Image, tp kafka.TopicIDPartition, applied, next *checkpoint.Partition) bool {
	served, found := img.PartitionByID(tp)
	return found && served.Tier != nil && served.Tier.End == next.End && len(served.SourceEpochs) > 0 &&
		applied.End == next.End && applied.LeaderEpoch == next.LeaderEpoch &&
		applied.Undo.VisibleStart(applied.Start) == next.Undo.VisibleStart(next.Start) &&
		slices.Equal(applied.Items, next.Items)
}

// validEnds reports, for each partition that this cluster serves beyond the checkpoint's end, whether the additional
// segments are still valid.
func (p *pass) validEnds(ctx context.Context, img *image.Image) (map[kafka.TopicIDPartition]bool, error) {
	var beyond []kafka.TopicIDPartition
	for _, topic := range p.wanted {
		for i := range topic.Partitions {
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			known, found := img.PartitionByID(tp)
			if found && known.Tier != nil && known.Tier.End > topic.Partitions[i].End {
				beyond = append(beyond, tp)
			}
		}
	}
	valid := slices.Repeat([]bool{true}, len(beyond))
	if !p.repeated {
		err := inParallel(ctx, len(beyond), func(ctx context.Context, i int) error {
			served, err := p.served(img, beyond[i])
			info, _ := img.TopicInfoByID(beyond[i].ID)
			valid[i] = err == nil && p.hasEnd(ctx, info, served)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	ends := make(map[kafka.TopicIDPartition]bool, len(beyond))
	for i, tp := range beyond {
		ends[tp] = valid[i]
	}
	return ends, nil
}

// hasEnd reports whether the newest segment of m, which is beyond the checkpoint's end, is still valid. It returns
// false if the source has deleted the segment or was restored without it.
func (p *pass) hasEnd(ctx context.Context, topic image.TopicInfo, m command.AttachedManifest) bool {
	cluster := p.read.Root.ClusterID
	if len(m.Items) == 0 || topic.OriginID(kafka.UUID{}, newest(m.Items).Origin()) != cluster {
		return false
	}
	_, err := p.bucket.Stat(ctx, segment.KeyOfItem(cluster, m.Partition, m.Items[len(m.Items)-1]).String())
	return !errors.Is(err, objectstore.ErrNotFound)
}

// served returns a partition's manifest from this cluster's metadata. Its End is −1 if there is none.
func (p *pass) served(img *image.Image, tp kafka.TopicIDPartition) (m command.AttachedManifest, err error) {
	m = command.AttachedManifest{Partition: tp, End: -1}
	if known, found := img.PartitionByID(tp); found && known.Tier != nil {
		m.LeaderEpoch, m.Start, m.End, m.Epochs = known.Epoch, known.Tier.Start, known.Tier.End, known.SourceEpochs
		_, m.Items, err = p.options.Metadata.Items(tp)
	}
	return m, err
}

// nextManifest returns the checkpoint's manifest, extended by the newer segments in forward. If keepEnd is true, it
// also keeps the newer segments that the served manifest (before) lists. It omits records that the source hides.
func nextManifest(before command.AttachedManifest, from *checkpoint.Partition, forward []command.Item, keepEnd bool,
) command.AttachedManifest {
	items := extend(from.Items, forward)
	if keepEnd {
		items = extend(items, before.Items)
	}
	if breakage.AttachOnlyAppends {
		items = extend(before.Items, items)
	}
	next := command.AttachedManifest{
		Partition: before.Partition, End: max(from.End, newest(items).EndOffset),
		LeaderEpoch: max(before.LeaderEpoch, from.LeaderEpoch, newest(items).LeaderEpoch),
	}
	// All served records were deleted; keep End from moving back even if no segments are left.
	if before.End <= from.Undo.VisibleStart(from.Start) {
		next.End = max(next.End, before.End)
	}
	next.Start = min(from.Undo.VisibleStart(from.Start), next.End)
	if breakage.AttachShowsHidden {
		next.Start = from.Start
	}
	first := slices.IndexFunc(items, func(item command.Item) bool { return item.Summary().EndOffset > next.Start })
	if first < 0 {
		next.Start = next.End
		return next
	}
	next.Items, next.Start = items[first:], max(next.Start, items[first].Summary().BaseOffset)
	switch last, n := newest(items), len(before.Epochs); {
	case last.LeaderEpoch == 0:
		next.Epochs = epochs.History{{}}
	case n > 0 && before.Epochs[n-1].Epoch == last.LeaderEpoch, last.UploadID == newest(before.Items).UploadID:
		next.Epochs = before.Epochs
	}
	return next
}

// newest returns the summary of the last item, or zero.
func newest(items []command.Item) command.Summary {
	if len(items) == 0 {
		return command.Summary{}
	}
	return items[len(items)-1].Summary()
}

// extend appends to items the entries of longer that reach beyond its end offset. Different leaders may split the same
// records into different segments, so the lists are joined at their last common boundary. If there is none, it returns
// longer.
func extend(items, longer []command.Item) []command.Item {
	if newest(longer).EndOffset <= newest(items).EndOffset {
		return items
	}
	for i, item := range slices.Backward(items) {
		at, found := slices.BinarySearchFunc(longer, item.Summary().EndOffset, func(other command.Item, end int64) int {
			return cmp.Compare(other.Summary().BaseOffset, end)
		})
		if found {
			return slices.Concat(items[:i+1], longer[at:])
		}
	}
	return longer
}
