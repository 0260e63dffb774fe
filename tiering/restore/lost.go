package restore

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// findLost adds to to.Lost the offsets whose batches were already corrupt when they were uploaded.
func (p *planner) findLost(ctx context.Context, topic *Topic, tp kafka.TopicIDPartition, to *Partition) error {
	for _, item := range to.Items {
		if !manifest.HasLost(item) {
			continue
		}
		entries, err := p.entries(ctx, tp, item)
		if err := to.noteDamage(err); err != nil {
			return err
		}
		for _, entry := range entries {
			if !manifest.HasLost(entry) || entry.EndOffset <= to.Start {
				continue
			}
			key := segment.KeyOf(topic.Origins[entry.Origin()], tp, entry).String()
			tail, err := segment.ReadTail(ctx, p.bucket, key, entry.ObjectBytes, entry.TailBytes)
			if err == nil {
				to.noteLost(tail.Lost)
			} else if err := to.noteDamage(err); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Partition) noteLost(ranges []segment.Lost) {
	for _, lost := range ranges {
		if lost.EndOffset > p.Start {
			p.Lost = append(p.Lost, lost)
		}
	}
}

// noteDamage adds err to p.Damaged and returns nil if err means that an object is missing, corrupt or archived. It
// returns any other error unchanged.
func (p *Partition) noteDamage(err error) error {
	if isUnreadable(err) {
		p.Damaged = append(p.Damaged, err.Error())
		return nil
	}
	return err
}
