package restore

import (
	"context"
	"errors"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// findLost lists the offsets of a partition that were corrupt before their upload.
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

// noteDamage records an error that says that an object is unreadable, and returns any other.
func (p *Partition) noteDamage(err error) error {
	if isDamage(err) || manifest.IsCorrupt(err) || errors.Is(err, objectstore.ErrArchived) {
		p.Damaged = append(p.Damaged, err.Error())
		return nil
	}
	return err
}
