package restore

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// rewindToPredecessor handles a cluster that was itself restored from another, by rewinding its groups as a restore of
// that predecessor would. The cluster's own checkpoints do not reach back that far, and do not show whether its groups
// were rewound. It returns false if there is no single predecessor, or if the recursion has already visited it.
func (p *planner) rewindToPredecessor(ctx context.Context) (bool, error) {
	predecessor := p.plan.predecessor()
	if predecessor.IsZero() || slices.Contains(p.successors, predecessor) {
		return false, nil
	}
	theirs, err := MakePlan(ctx, Options{
		Bucket: p.bucket, Cluster: predecessor, RewindGroups: true, successors: append(p.successors, p.cluster),
	})
	if errors.Is(err, checkpoint.ErrNone) || isUnreadable(err) {
		theirs, err = &Plan{}, nil // this cluster owns the predecessor's objects, and may have deleted them
	}
	if err != nil {
		return false, err
	}
	p.rewindTo(theirs.Groups)
	p.plan.Rewinds, p.plan.RewoundAt = joinRewinds(p.plan.Rewinds), theirs.RewoundAt
	if p.plan.RepeatsRestore() {
		p.plan.CompleteUntil = min(p.plan.CompleteUntil, theirs.CompleteUntil)
		p.plan.earlierRewinds = slices.Concat(theirs.Rewinds, theirs.earlierRewinds)
	}
	return true, nil
}

// repeatLosses adds the losses of earlier restores to the plan, for partitions that have received no records since. If
// such a restore was interrupted after writing its checkpoint, its losses were never reported. For a topic without a
// Record, they are inferred from the checkpoints of its origins.
func (p *planner) repeatLosses(ctx context.Context, withBackup bool) error {
	if !p.plan.RepeatsRestore() {
		return nil
	}
	unrecorded, err := p.repeatResults(ctx, withBackup)
	if err != nil {
		return err
	}
	ancestors := map[kafka.UUID]map[kafka.TopicID]*checkpoint.Topic{p.cluster: nil}
	for _, topic := range unrecorded {
		for _, origin := range slices.Backward(topic.Origins) {
			if _, known := ancestors[origin]; !known {
				read, err := checkpoint.Read(ctx, p.bucket, origin)
				if errors.Is(err, checkpoint.ErrNone) || errors.Is(err, objectstore.ErrArchived) {
					read, err = &checkpoint.Checkpoint{}, nil
				}
				if err != nil {
					return err
				}
				ancestors[origin] = topicsOf(read)
			}
			if theirs := ancestors[origin][topic.ID]; theirs != nil {
				for i := range min(len(topic.Partitions), len(theirs.Partitions)) {
					topic.Partitions[i].repeatLoss(&theirs.Partitions[i])
				}
			}
		}
	}
	return nil
}

func (p *Partition) repeatLoss(theirs *checkpoint.Partition) {
	if len(p.Replaced) > 0 || p.End >= p.PendingCeiling || p.Watermark.Offset > p.PendingCeiling {
		return
	}
	if p.Watermark != theirs.Watermark {
		p.Replaced = appendUnrestored(nil, p.End, theirs.Ceiling, theirs.Watermark)
	}
	if last := p.ancestor; last == nil || last.End < last.Ceiling && last.Watermark.Offset <= last.Ceiling {
		p.ancestor = theirs
	}
}

// LastReport returns the last checkpointed high watermark of the cluster that wrote the partition's last records. The
// watermark of a restored cluster that has written no records says nothing about earlier losses.
func (p *Partition) LastReport() checkpoint.Watermark {
	if p.ancestor != nil {
		return p.ancestor.Watermark
	}
	return p.Watermark
}

// predecessor returns the one cluster that topics were restored from, or zero if there are none or several.
func (p *Plan) predecessor() (cluster kafka.UUID) {
	for i := range p.Topics {
		origins := p.Topics[i].Origins
		if len(origins) < 2 {
			continue
		}
		from := origins[len(origins)-2]
		if !cluster.IsZero() && from != cluster {
			return kafka.UUID{}
		}
		cluster = from
	}
	return cluster
}

// joinRewinds combines successive rewinds of the same committed offset.
func joinRewinds(rewinds []Clamp) (joined []Clamp) {
	index := map[Clamp]int{}
	for _, rewind := range rewinds {
		key := Clamp{Group: rewind.Group, Topic: rewind.Topic, Partition: rewind.Partition}
		if i, found := index[key]; found {
			joined[i].Restored = rewind.Restored
			continue
		}
		index[key], joined = len(joined), append(joined, rewind)
	}
	return joined
}
