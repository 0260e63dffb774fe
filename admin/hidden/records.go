package hidden

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

var (
	// ErrNothingHidden means that a topic has no hidden records that can still be brought back.
	ErrNothingHidden = errors.New("no hidden records can be brought back")
	// ErrRetention means that the topic's settings would immediately hide the restored records again.
	ErrRetention = errors.New("the records would be hidden again")
)

// Metadata is the subset of metastore.Store that Records uses.
type Metadata interface {
	Image() *image.Image
	ElapsedMs() int64
	CatchUp(ctx context.Context) error
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Records measures, brings back and drops the hidden records of a cluster.
type Records struct {
	Metadata  Metadata
	Layers    func(*image.Image) settings.BrokerLayers
	Brokers   rpc.Brokers
	Manifests *manifest.Manifests
	// RetainedFrom returns the first offset that retention would keep with the given retention.ms and retention.bytes,
	// counting hidden records too. This broker must lead the partition.
	RetainedFrom func(ctx context.Context, tp kafka.TopicPartition, ms, bytes int64) (int64, error)
}

// Range is the hidden offsets [From, To) of a partition.
type Range struct {
	Topic     string
	TopicID   kafka.TopicID
	Partition int32
	From, To  int64
	LeftMs    int64 // time left in the undo period; 0 if it has ended
	Held      bool  // a legal hold keeps the records even after LeftMs
}

// List returns the hidden ranges that can still be brought back, ordered by topic, partition and offset. elapsedMs is
// the current value of Metadata.ElapsedMs.
func List(img *image.Image, elapsedMs int64) (ranges []Range) {
	for topic := range img.Topics() {
		ranges = append(ranges, Of(topic, elapsedMs)...)
	}
	return ranges
}

// Of returns the hidden ranges of one topic that can still be brought back.
func Of(topic *image.Topic, elapsedMs int64) []Range { return rangesOf(topic, elapsedMs, false) }

// Droppable is like Of, but also returns the ranges that are past their undo period and stay for the topic's table.
func Droppable(topic *image.Topic, elapsedMs int64) []Range { return rangesOf(topic, elapsedMs, true) }

func rangesOf(topic *image.Topic, elapsedMs int64, forTable bool) (ranges []Range) {
	held := settings.IsHeld(topic.Configs)
	for i, partition := range topic.Partitions {
		if partition.Tier == nil {
			continue
		}
		from := partition.Tier.Start
		for _, hidden := range partition.Tier.Undo.Ranges() {
			left := max(hidden.DueMs-elapsedMs, 0)
			if left > 0 || held || forTable && hidden.End > partition.Tier.TableStart() {
				ranges = append(ranges, Range{
					Topic: topic.Name, TopicID: topic.ID, Partition: int32(i), From: from, To: hidden.End, LeftMs: left, Held: held,
				})
			}
			from = hidden.End
		}
	}
	return ranges
}

// Sizes returns, for each range, the total size of the objects that would be deleted with it, or −1 if the manifest
// cannot be read before ctx ends. Records that are not uploaded yet do not count.
func (r *Records) Sizes(ctx context.Context, ranges []Range) []int64 {
	sizes := make([]int64, len(ranges))
	for i, hidden := range ranges {
		tp := kafka.TopicIDPartition{ID: hidden.TopicID, Partition: hidden.Partition}
		overview, _ := r.Manifests.Overview(tp) // overview.Tier is nil after an error
		from, fromSealed := overview.After(hidden.From)
		to, toSealed := overview.After(hidden.To)
		switch {
		case overview.Tier != nil && !fromSealed && !toSealed:
			for _, s := range from[:len(from)-len(to)] {
				sizes[i] += s.ObjectBytes
			}
		case ctx.Err() == nil: // after a timeout, do not start a manifest load: it would outlive the call
			sizes[i] = r.sealedSize(ctx, tp, hidden)
		default:
			sizes[i] = -1
		}
	}
	return sizes
}

// sealedSize returns the size of a range by reading the manifest's older parts from the bucket, or −1 if that fails.
func (r *Records) sealedSize(ctx context.Context, tp kafka.TopicIDPartition, hidden Range) int64 {
	tree, err := r.Manifests.Get(ctx, tp)
	if err != nil {
		return -1
	}
	from, fromErr := tree.From(ctx, hidden.From)
	to, toErr := tree.From(ctx, hidden.To)
	if fromErr != nil || toErr != nil {
		return -1
	}
	return objectBytes(from) - objectBytes(to)
}

func objectBytes(items []command.Item) (bytes int64) {
	for _, item := range items {
		bytes += item.Summary().ObjectBytes
	}
	return bytes
}

// Shown is the result of Records.Show. Ranges and HiddenAgain each contain at most one range per partition.
type Shown struct {
	Ranges []Range
	// HiddenAgain lists the parts of Ranges that exceed the topic's retention limits. The next retention check hides them
	// again.
	HiddenAgain []Range
	Skipped     []Skip
	// GroupsUnknown is true if a group coordinator did not respond, so Skipped may be incomplete.
	GroupsUnknown bool
}

// Skip is a range of restored records that a group will not read unless its offset is reset, because its committed
// offset is past the range. The group may have read the records before they were hidden: only its latest commit is
// known.
type Skip struct {
	Group     string
	Partition int32
	From, To  int64
}

// Show brings back the hidden records of a topic. It does not change any group's offsets.
func (r *Records) Show(ctx context.Context, topic *image.Topic) (Shown, error) {
	img, topic, err := r.newest(ctx, topic)
	if err != nil {
		return Shown{}, err
	}
	ranges := joined(Of(topic, r.Metadata.ElapsedMs()))
	if len(ranges) == 0 {
		return Shown{}, fmt.Errorf("topic %s: %w", topic.Name, ErrNothingHidden)
	}
	again, err := r.checkRetention(ctx, img, topic, ranges)
	if err != nil {
		return Shown{}, err
	}
	_, err = r.Metadata.Propose(ctx, command.ShowRecords{TopicID: topic.ID, ElapsedMs: r.Metadata.ElapsedMs()})
	if errors.Is(err, command.ErrTierMoved) {
		return Shown{}, fmt.Errorf("topic %s: %w", topic.Name, ErrNothingHidden)
	}
	if err != nil {
		return Shown{}, fmt.Errorf("bring back the records of topic %s: %w", topic.Name, err)
	}
	look := survey.Cluster{Image: r.Metadata.Image, Brokers: r.Brokers}.Look()
	shown := Shown{Ranges: visible(look.Image, ranges), HiddenAgain: visible(look.Image, again)}
	shown.Skipped = skipped(look.Groups(ctx, topic.Name), shown.Ranges)
	shown.GroupsUnknown = len(look.Silent()) > 0
	return shown, nil
}

// Drop ends the undo period of a topic's hidden records, and returns their ranges. The partition leaders then remove
// the records at once.
func (r *Records) Drop(ctx context.Context, topic *image.Topic) ([]Range, error) {
	_, topic, err := r.newest(ctx, topic)
	if err != nil {
		return nil, err
	}
	ranges := joined(Droppable(topic, r.Metadata.ElapsedMs()))
	if len(ranges) == 0 {
		return nil, fmt.Errorf("topic %s: %w", topic.Name, ErrNothingHidden)
	}
	drop := command.DropRecords{TopicID: topic.ID, ElapsedMs: r.Metadata.ElapsedMs()}
	if _, err := r.Metadata.Propose(ctx, drop); err != nil {
		return nil, fmt.Errorf("drop the hidden records of topic %s: %w", topic.Name, err)
	}
	return ranges, nil
}

// newest catches up with the metadata and returns the latest image and version of the topic, so that recent changes
// such as a new retention.ms apply. It fails if the topic was deleted.
func (r *Records) newest(ctx context.Context, topic *image.Topic) (*image.Image, *image.Topic, error) {
	if err := r.Metadata.CatchUp(ctx); err != nil {
		return nil, nil, fmt.Errorf("read the latest metadata: %w", err)
	}
	img := r.Metadata.Image()
	latest, found := img.TopicByID(topic.ID)
	if !found {
		return nil, nil, fmt.Errorf("topic %s was deleted: %w", topic.Name, kafka.UnknownTopicID)
	}
	return img, latest, nil
}

// joined merges the ranges of each partition into one, which keeps the LeftMs of the oldest range.
func joined(ranges []Range) (all []Range) {
	for _, next := range ranges {
		if n := len(all); n > 0 && all[n-1].Partition == next.Partition {
			all[n-1].To = next.To
		} else {
			all = append(all, next)
		}
	}
	return all
}

// visible trims ranges to the offsets that clients can now see. The undo period of some records may have ended since
// the ranges were listed.
func visible(img *image.Image, ranges []Range) (cut []Range) {
	for _, one := range ranges {
		partition, found := img.PartitionByID(kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition})
		if !found {
			continue
		}
		if one.From = max(one.From, partition.Tier.VisibleStart()); one.From < one.To {
			cut = append(cut, one)
		}
	}
	return cut
}

func skipped(groups []survey.Group, ranges []Range) (skips []Skip) {
	of := map[int32]Range{}
	for _, one := range ranges {
		of[one.Partition] = one
	}
	for _, group := range groups {
		for _, place := range group.Offsets {
			if one, found := of[place.Partition]; found && place.Offset >= one.To {
				skips = append(skips, Skip{Group: group.Name, Partition: one.Partition, From: one.From, To: one.To})
			}
		}
	}
	slices.SortFunc(skips, func(a, b Skip) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Partition, b.Partition))
	})
	return skips
}
