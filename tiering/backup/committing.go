package backup

import (
	"context"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// OpenTransactions are the transactions that are open at the end of a partition's backup.
type OpenTransactions struct {
	Partition kafka.TopicPartition
	Epochs    map[int64]int16 // by producer id
	// InPoint lists the producers whose transaction was already open in Point, the result of LastSampled.
	InPoint []int64
	Point   *Point
	Hurry   bool // those that are still ongoing must time out within seconds
}

// LastSampled returns the restore point whose Committing applies to an entry of newest. That is an older one if the
// entry has a Problem. It returns nil if the entry has no open transaction, or if that restore point is gone.
func (f Location) LastSampled(ctx context.Context, newest *Point, e *Entry) (*Point, error) {
	switch {
	case e.Problem == "":
		return newest, nil
	case !e.awaitsOutcomes():
		return nil, nil
	}
	point, err := f.pointAt(ctx, e.At)
	if point == nil || point.Entry(e.Partition) == nil || point.Entry(e.Partition).Problem != "" {
		return nil, err
	}
	return point, nil
}

// awaitsOutcomes reports whether an entry is out of date, and had open transactions when it was last up to date.
func (e *Entry) awaitsOutcomes() bool {
	return e.Kind == Records && e.Problem != "" && e.At != 0 && e.Stable < e.End
}

// pointAt returns the newest readable restore point taken at or before a time, or nil.
func (f Location) pointAt(ctx context.Context, at int64) (*Point, error) {
	points, err := f.ListPoints(ctx)
	if err != nil {
		return nil, err
	}
	for read, err := range points.Backward(ctx, at) {
		if err != nil || read.Point != nil {
			return read.Point, err
		}
	}
	return nil, nil
}

// withoutOutcomes removes from unused the restore points that LastSampled needs. They are the only record of which
// transactions of an offline partition were committed, and of where __transaction_state has the later outcomes.
func (c *controller) withoutOutcomes(ctx context.Context, unused []listed) ([]listed, error) {
	c.mu.Lock()
	var times []int64
	for i := range c.newest.Entries {
		if e := &c.newest.Entries[i]; e.awaitsOutcomes() && !slices.Contains(times, e.At) {
			times = append(times, e.At)
		}
	}
	c.mu.Unlock()
	for _, at := range times {
		point, err := c.location.pointAt(ctx, at)
		if err != nil {
			return nil, err
		}
		if point != nil {
			key := c.location.PointKey(point.ID)
			unused = slices.DeleteFunc(unused, func(l listed) bool { return l.Key == key })
		}
	}
	return unused, nil
}
