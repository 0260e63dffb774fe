package restore

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// noteWrite records that the bucket shows a write which the restored state lacks, at a time in Unix milliseconds.
func (p *Plan) noteWrite(at int64) { p.BehindMs = max(p.BehindMs, at-p.StateAt()) }

// noteWatermark notes a write if a partition's high watermark is beyond both its segments and end, its end at the
// restore point.
func (p *planner) noteWatermark(partition *Partition, end int64) {
	if mark := partition.Watermark; mark.Offset > max(end, partition.End, partition.PendingCeiling) && !p.ignoresPoint {
		p.plan.noteWrite(mark.ReportedAt)
	}
}

// noteLaterWrites compares the restored state with the newest checkpoint and restore point. The clock says nothing,
// because an idle cluster keeps an old restore point. It also raises the watermarks to those of the newest restore
// point, so that the offsets which it shows count as lost, and are not reused.
func (s *search) noteLaterWrites(p *planner, restored []checkpoint.Group) {
	plan, listed := p.plan, topicsOf(s.newest)
	plan.noteCommitted(s.newest)
	if hasLaterOffsets(s.newest.Groups, restored) && !p.ignoresPoint {
		plan.noteWrite(s.newest.Root.WrittenAt)
	}
	passed := s.latest != nil && s.latest.ID != plan.Choice.Point
	if passed {
		plan.noteWrite(s.latest.At)
	}
	for tp, partition := range plan.partitions() {
		end := listed[tp.ID].Partitions[tp.Partition].End
		partition.Seen = max(partition.Seen, end)
		if partition.End < end {
			plan.noteWrite(s.newest.Root.WrittenAt)
		}
		if !passed {
			continue
		}
		if e := s.latest.Entry(tp); e != nil && e.Kind == backup.Records {
			partition.Seen, partition.LeaderEpoch = max(partition.Seen, e.End), max(partition.LeaderEpoch, e.LeaderEpoch)
			if mark := &partition.Watermark; e.End > mark.Offset {
				mark.Known, mark.Offset, mark.ReportedAt = true, e.End, s.latest.At
			}
		}
	}
}

// hasLaterOffsets reports whether newer has a committed offset that restored lacks or is below. A lower offset shows no
// later write, because a checkpoint that is written ahead of its interval repeats the offsets of the one before.
func hasLaterOffsets(newer, restored []checkpoint.Group) bool {
	type position struct {
		group, topic string
		partition    int32
	}
	known := map[position]int64{}
	for _, group := range restored {
		for _, o := range group.Offsets {
			known[position{group.Name, o.Topic, o.Partition}] = o.Offset
		}
	}
	return slices.ContainsFunc(newer, func(group checkpoint.Group) bool {
		return slices.ContainsFunc(group.Offsets, func(o checkpoint.Offset) bool {
			offset, found := known[position{group.Name, o.Topic, o.Partition}]
			return !found || offset < o.Offset
		})
	})
}

// Time returns the earliest Options.At that admits the plan's checkpoint and restore point, in Unix milliseconds.
func (p *Plan) Time() int64 { return max(p.Checkpoint.WrittenAt, p.StateAt()) }

// Loss counts the offsets that the plan does not restore or cannot read, among those that it or other knows of, and the
// partitions that they belong to.
func (p *Plan) Loss(other *Plan) (offsets int64, partitions int) {
	theirs := maps.Collect(other.partitions())
	for _, topic := range p.Topics {
		topic.Partitions = slices.Clone(topic.Partitions)
		for i := range topic.Partitions {
			if known := theirs[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}]; known != nil && known.Tiered {
				mark := &topic.Partitions[i].Watermark
				mark.Known, mark.Offset = true, max(mark.Offset, known.Watermark.Offset, known.recordsEnd())
			}
			if lost, _ := p.loss(&topic, i); lost > 0 {
				offsets, partitions = offsets+lost, partitions+1
			}
		}
	}
	return offsets, partitions
}

// Time is a value for Options.At.
type Time struct {
	At    int64 // Unix milliseconds
	Point bool  // true for a restore point, false for a checkpoint
}

const (
	// shownPoints is the number of restore points that Times returns. A cluster takes one every few seconds.
	shownPoints = 8
	// sampledPoints is the number of restore points that they are taken from: backup.SearchPeriod at one a second.
	sampledPoints = 1800
)

// Times returns the times of the newest checkpoints and of some restore points that Options.At can go back to, newest
// first. It does not check their objects.
func (p *Plan) Times(ctx context.Context, bucket objectstore.Bucket) (times []Time, err error) {
	s := &search{newest: p.newest}
	oldest := s.newest.Root.WrittenAt
	times = append(times, Time{At: oldest})
	for older, err := range s.newest.Earlier(ctx, bucket, math.MaxInt64) {
		if err != nil {
			return nil, err
		}
		if len(times) > maxEarlier || s.erasureAfter(older) != nil {
			break
		}
		oldest = older.Root.WrittenAt
		times = append(times, Time{At: oldest})
	}
	if b := p.Backup; b != nil && b.Point != nil {
		points := []int64{b.Point.At}
		if !b.Converted {
			if points, err = pointTimes(ctx, bucket, p.Cluster); err != nil {
				return nil, err
			}
		}
		if e := s.lastErasure(); e != nil {
			points = slices.DeleteFunc(points, func(at int64) bool { return at < e.OrderedAt })
		}
		for _, at := range points {
			times = append(times, Time{At: at, Point: true})
		}
		if len(points) > 0 {
			oldest = max(oldest, slices.Min(points))
		}
	}
	slices.SortStableFunc(times, func(a, b Time) int { return int(b.At - a.At) })
	return slices.DeleteFunc(times, func(t Time) bool { return t.At < oldest }), nil
}

func pointTimes(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) ([]int64, error) {
	points, err := backup.Location{Bucket: bucket, Cluster: cluster}.ListPoints(ctx)
	if err != nil {
		return nil, err
	}
	return points.Times(ctx, shownPoints, sampledPoints)
}

// FormatTime formats Unix milliseconds as RFC 3339 in UTC, with the precision that --at needs.
func FormatTime(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}
