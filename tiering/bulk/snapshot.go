package bulk

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

// Snapshot lists a topic's remote segments at one point in time.
type Snapshot struct {
	ClusterID kafka.UUID // the cluster that owns the topic
	Topic     string
	TopicID   kafka.TopicID
	Origins   []kafka.UUID // clusters that have written objects of the topic; empty means only ClusterID
	// Pin protects the objects from garbage collection. If it is zero, only firn.tier.gc.grace.ms does.
	Pin kafka.UUID
	// WrittenAt is the time of the snapshot's source checkpoint in Unix milliseconds, or 0 if there is none. The
	// snapshot also includes segments uploaded since then.
	WrittenAt int64
	// Damaged lists the unreadable checkpoints and segment tails that were skipped, with the reasons.
	Damaged    []string
	Partitions []Partition // sorted by partition number
	// Compacted is true if the topic's cleanup.policy includes compact. Only FromBucket sets it.
	Compacted bool
	Index     []string // the terms of the topic's firn.index
}

// Partition describes a partition's remote offsets, [Start, End).
type Partition struct {
	Partition int32
	Start     int64 // the log start offset, or the start of the pinned range
	End       int64 // the remote end, or the end of the pinned range; every transaction below it is decided
	// Items is the top level of the manifest, sorted by offset. The items may extend outside [Start, End).
	Items []command.Item
	// Epochs are the leader epochs of the records below End. Only FromBucket sets them.
	Epochs epochs.History
}

// Range is the offset range [From, To) of a partition.
type Range struct {
	Partition int32
	From, To  int64
}

// Ranges returns the full range of each non-empty partition.
func (s *Snapshot) Ranges() []Range {
	ranges, _ := s.RangesFrom(nil)
	return ranges
}

// RangesFrom is like Ranges, but resumes each partition at its offset in next. Unread offsets that the log start
// offset has since passed are returned as skipped.
func (s *Snapshot) RangesFrom(next map[int32]int64) (ranges, skipped []Range) {
	for i := range s.Partitions {
		p := &s.Partitions[i]
		from := p.Start
		if at, known := next[p.Partition]; known {
			if at < p.Start {
				skipped = append(skipped, Range{Partition: p.Partition, From: at, To: p.Start})
			}
			from = max(at, p.Start)
		}
		if from < p.End {
			ranges = append(ranges, Range{Partition: p.Partition, From: from, To: p.End})
		}
	}
	return ranges, skipped
}

var (
	// ErrNoTopic means that the checkpoint has no topic with the given name.
	ErrNoTopic = restore.ErrNoTopic
	// ErrNotTiered means that the topic has no data in the bucket.
	ErrNotTiered = errors.New("remote.storage.enable is not set, so the topic has no data in the bucket")
)

// FromBucket builds a topic's snapshot without a broker, from the cluster's newest checkpoint and the segments
// uploaded since. A zero cluster selects the only one in the bucket that has not been taken over. Only the grace
// period protects the objects from garbage collection.
func FromBucket(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, topic string) (*Snapshot, error) {
	plan, err := restore.MakePlan(ctx, restore.Options{Bucket: bucket, Cluster: cluster, Topics: []string{topic}})
	if err != nil {
		return nil, err
	}
	found := &plan.Topics[0]
	if !found.Tiered {
		return nil, fmt.Errorf("topic %s: %w", topic, ErrNotTiered)
	}
	snapshot := &Snapshot{
		ClusterID: plan.Cluster, Topic: found.Name, TopicID: found.ID, Origins: found.Origins,
		WrittenAt: plan.Checkpoint.WrittenAt, Damaged: plan.Damaged, Index: settings.IndexTerms(found.Configs),
	}
	if config, err := settings.ResolveTopic(found.Configs, plan.Layers().Lookup); err == nil {
		snapshot.Compacted = config.CleanupCompact
	}
	for i := range found.Partitions {
		from := &found.Partitions[i]
		if from.Incomplete { // a reader would assume that the missing offsets had expired
			return nil, fmt.Errorf("the manifest of %s-%d is damaged: %s", topic, i, strings.Join(from.Damaged, "; "))
		}
		snapshot.Damaged = append(snapshot.Damaged, from.Damaged...)
		to := Partition{Partition: int32(i), Start: from.VisibleStart(), End: from.End, Items: from.Items}
		for _, start := range from.Epochs {
			if start.StartOffset < from.End {
				to.Epochs = append(to.Epochs, start)
			}
		}
		snapshot.Partitions = append(snapshot.Partitions, to)
	}
	return snapshot, nil
}

// source adapts a Snapshot to manifest.Source.
type source struct {
	snapshot   *Snapshot
	partitions map[int32]*Partition
	image      *image.Image
}

var _ manifest.Source = (*source)(nil)

func newSource(snapshot *Snapshot) *source {
	topic := &image.Topic{ID: snapshot.TopicID, Name: snapshot.Topic, Origins: snapshot.Origins}
	partitions := make(map[int32]*Partition, len(snapshot.Partitions))
	for i := range snapshot.Partitions {
		p := &snapshot.Partitions[i]
		partitions[p.Partition] = p
		for int(p.Partition) >= len(topic.Partitions) {
			topic.Partitions = append(topic.Partitions, &image.Partition{Leader: kafka.NoBroker})
		}
		topic.Partitions[p.Partition].Tier = p.tier()
	}
	return &source{snapshot: snapshot, partitions: partitions, image: image.Empty().WithTopic(topic)}
}

func (p *Partition) tier() *image.TierState {
	return &image.TierState{Start: p.Start, End: p.End, Version: 1}
}

// Image implements manifest.Source.
func (s *source) Image() *image.Image { return s.image }

// Items implements manifest.Source.
func (s *source) Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	p := s.partitions[tp.Partition]
	if p == nil || tp.ID != s.snapshot.TopicID {
		return nil, nil, fmt.Errorf("partition %s is not in the snapshot: %w", tp, kafka.UnknownTopicOrPartition)
	}
	return p.tier(), p.Items, nil
}
