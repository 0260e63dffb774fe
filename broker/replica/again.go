package replica

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The time between two attempts to serve the partitions whose logs could not be made. It grows, as some never can be
// served: those whose directory has failed.
const (
	openAgainMin = time.Second
	openAgainMax = time.Minute
)

// keepOpening tries again to serve partitions whose logs could not be made, and replaces damaged ones, until ctx ends:
// the disk may have been full when they were. It rests while all are served.
func (m *Manager) keepOpening(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.unserved:
		}
		for wait, left := openAgainMin, true; left; wait = min(2*wait, openAgainMax) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(openAgainMin):
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait - openAgainMin):
			case <-m.unserved: // it need not wait as long as those that never can be served
			}
			var served bool
			if served, left = m.openAgain(); served && m.options.Served != nil {
				m.options.Served()
			}
		}
	}
}

// openSoon has keepOpening look at all partitions.
func (m *Manager) openSoon() {
	select {
	case m.unserved <- struct{}{}:
	default: // it will be seen together with the one before
	}
}

// reportUnserved logs that a partition has got no log, and whether somebody has to act.
func (m *Manager) reportUnserved(one *opening, err error) {
	name := one.partition.topicPartition.String()
	if one.log.Copied || one.spec.CanSpare(m.options.BrokerID) {
		m.options.Logger.Warn("a replica has no log; it is copied anew from the leader as soon as that is possible",
			"partition", name, "cause", err)
		return
	}
	m.options.Logger.Error("partition is not served", "partition", name, "err", err)
}

// isReplaceable tells whether a damaged log may begin anew: another broker leads, and nobody counts on what this one
// has.
func (m *Manager) isReplaceable(spec *image.Partition) bool {
	own := m.options.BrokerID
	return spec.Leader != kafka.NoBroker && spec.Leader != own && !spec.CountsOn(own)
}

// openAgain puts partitions in the place of those without a sound log, where that can be had now, and tells whether
// there were such and whether some are left.
func (m *Manager) openAgain() (served, left bool) {
	m.applying <- struct{}{}
	defer func() { <-m.applying }()
	img := m.newest()
	faulty := slices.DeleteFunc(m.Partitions(), func(p *Partition) bool {
		log, err := p.usableLog()
		return err == nil && log.Damage() == nil
	})
	var fresh []opening
	for _, p := range faulty {
		id := p.id
		topic, found := img.TopicByID(id.ID)
		if !found {
			continue
		}
		switch spec := topic.Partitions[id.Partition]; {
		case p.log == nil:
		case p.moved(spec):
			m.giveUp(p)
		case !p.mayBeReplaced(spec):
			continue
		}
		fresh = append(fresh, m.prepare(topic, id.Partition, m.resolve(img, topic)))
	}
	var made, unmade []opening
	for i, created := range m.makeLogs(fresh) {
		if created.Err == nil {
			made = append(made, fresh[i])
			m.options.Logger.Info("a partition is served that could not be", "partition",
				fresh[i].partition.topicPartition.String())
		} else if before, _ := m.PartitionByID(fresh[i].partition.id); before.log != nil {
			unmade = append(unmade, fresh[i]) // the log that it had is gone
		}
	}
	m.open(slices.Concat(made, unmade))
	return len(made) > 0, len(made) < len(faulty)
}
