package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// listPoints lists the restore points, once for all checkpoints. It must follow the first listing of segments: on a
// running cluster, the segments would otherwise overtake the restore point.
func (s *search) listPoints(ctx context.Context) error {
	if s.points != nil {
		return nil
	}
	location := backup.Location{Bucket: s.Bucket, Cluster: s.Cluster}
	restored, err := location.ReadRestored(ctx)
	switch _, damaged := errors.AsType[*backup.DamageError](err); {
	case damaged:
		s.restored = &Backup{Converted: true, Damaged: []string{err.Error()}}
	case err != nil:
		return fmt.Errorf("read the record of an earlier restore: %w", err)
	case restored != nil && restored.Point.At > s.notAfter:
		return fmt.Errorf("an earlier restore has turned the restore point of %s into remote segments, so --at cannot go "+
			"back further", FormatTime(restored.Point.At))
	case restored != nil:
		s.restored = &Backup{Point: restored.Point, Groups: restored.Groups, Converted: true}
	}
	if s.points, err = location.ListPoints(ctx); err != nil {
		return err
	}
	for read, err := range s.points.Backward(ctx, math.MaxInt64) {
		if s.latest = read.Point; err != nil || s.latest != nil {
			return err
		}
	}
	return nil
}

// choosePoint returns the restore point for the segments that p has planned, or nil if the cluster has no backup.
func (s *search) choosePoint(ctx context.Context, p *planner) (*Backup, error) {
	if err := s.listPoints(ctx); err != nil {
		return nil, err
	}
	if s.restored != nil {
		return new(*s.restored), nil
	}
	gaps := p.newGapFinder()
	choice, err := s.keptPoint(ctx)
	if err == nil && choice.Point == nil {
		choice, err = s.findPoint(ctx, gaps)
	}
	if err != nil || choice.Point == nil && len(choice.Damaged) == 0 || breakage.RestoreIgnoresPoint {
		return nil, err
	}
	b := &Backup{Point: choice.Point, Passed: choice.Passed, Damaged: choice.Damaged}
	if b.Point != nil {
		b.Blocked, err = gaps.find(ctx, b.Point)
	}
	return b, err
}

// keptPoint returns the restore point of Options.Keep. It returns none if that has been deleted since.
func (s *search) keptPoint(ctx context.Context) (choice backup.Choice, err error) {
	if s.Keep == nil {
		return choice, nil
	}
	if choice.Point, choice.Passed, err = s.points.Find(ctx, s.Keep.Point); choice.Point != nil {
		choice.Damaged, err = s.points.Defects(ctx, choice.Point)
	}
	if !s.At.IsZero() {
		choice.Passed = 0 // the operator has chosen to ignore them
	}
	return choice, err
}

func (s *search) findPoint(ctx context.Context, gaps *gapFinder) (backup.Choice, error) {
	wanted, erasure := backup.Search{NotAfter: s.notAfter}, s.lastErasure()
	if erasure != nil {
		wanted.NotBefore = erasure.OrderedAt
	}
	if !breakage.RestoreTakesNewest {
		wanted.Gaps = func(point *backup.Point) (names []string, err error) {
			blocked, err := gaps.find(ctx, point)
			for _, c := range blocked {
				names = append(names, c.Entry.Partition.String())
			}
			return names, err
		}
	}
	choice, err := s.points.Choose(ctx, wanted)
	switch {
	case err != nil || s.latest == nil || s.latest.At <= s.notAfter:
	case choice.Point == nil:
		err = fmt.Errorf("no readable restore point was taken at or before %s: %s; --skip-backup restores without one",
			FormatTime(s.notAfter), timesAdvice)
	case choice.Point.At < wanted.NotBefore:
		err = erasedError("restore point", choice.Point.At, erasure)
	}
	return choice, err
}

// gapFinder finds the partitions whose remote segments do not reach a restore point's backup objects.
type gapFinder struct {
	*planner
	// topics holds the live topics with tiered storage. It includes those that are not selected, because every restore
	// converts the whole backup. Their partitions end where the checkpoint says until they are listed.
	topics   map[kafka.TopicID]*Topic
	listed   map[kafka.TopicID]*checkpoint.Topic
	relisted map[kafka.TopicIDPartition]bool
}

func (p *planner) newGapFinder() *gapFinder {
	f := &gapFinder{
		planner: p, topics: map[kafka.TopicID]*Topic{}, listed: topicsOf(p.read),
		relisted: map[kafka.TopicIDPartition]bool{},
	}
	planned := p.topicsByName()
	for i := range p.read.Topics {
		from := &p.read.Topics[i]
		topic := planned[from.Name]
		if topic == nil {
			topic = new(p.newTopic(from))
			for j := range topic.Partitions {
				topic.Partitions[j].Tiered, topic.Partitions[j].End = from.Partitions[j].Tiered, from.Partitions[j].End
			}
		}
		// A topic whose tiered storage was being disabled may have dropped segments, as the operator has asked.
		if settings.IsTiered(topic.Configs) && !topic.TieredAgain {
			f.topics[topic.ID] = topic
		}
	}
	return f
}

// find returns the gaps before a restore point. It first lists each such partition again, up to the restore point,
// because a running cluster may have uploaded the segments in the meantime.
func (f *gapFinder) find(ctx context.Context, point *backup.Point) (gaps []Conversion, err error) {
	group, ctx := errgroup.WithContext(objectstore.WithFlow(ctx, planning{}))
	group.SetLimit(objectstore.MaxRequests)
	for i := range point.Entries {
		e := &point.Entries[i]
		topic, index := f.topics[e.Partition.ID], e.Partition.Partition
		if topic == nil || int(index) >= len(topic.Partitions) || !topic.Partitions[index].endsBefore(e) {
			continue
		}
		gaps = append(gaps, Conversion{Topic: topic, Entry: e, From: e.From})
		if !f.relisted[e.Partition] {
			f.relisted[e.Partition] = true
			group.Go(func() error {
				return f.addPartition(ctx, topic, index, &f.listed[topic.ID].Partitions[index], max(e.From, e.Stable))
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("list the segments up to the restore point: %w", err)
	}
	for i := range gaps {
		gaps[i].RemoteEnd = gaps[i].Topic.Partitions[gaps[i].Entry.Partition.Partition].End
	}
	return slices.DeleteFunc(gaps, func(c Conversion) bool {
		return !c.Topic.Partitions[c.Entry.Partition.Partition].endsBefore(c.Entry)
	}), nil
}

// endsBefore reports whether segments are missing between the partition's end and its backup. If the backup was not up
// to date, they may never have been uploaded.
func (p *Partition) endsBefore(e *backup.Entry) bool {
	return p.Tiered && e.Kind == backup.Records && p.End < e.From && e.Start < e.From &&
		(e.Problem == "" || len(p.Damaged) > 0)
}
