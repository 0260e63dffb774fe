package selfcheck

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// routes holds corrected metadata images. A broker that cannot follow the metadata log uses them to tell clients the
// partition leaders.
type routes struct {
	// known is the broker's image, updated with the new leaders from the controller's status response.
	known *image.Image
	// likely extends known with guessed new leaders for the partitions in which this broker is cut off from its followers.
	likely *image.Image
}

// Routes returns the image from which to report partition leaders to a client, or nil if the broker's own image can be
// used. Set rejected for a producer whose write was rejected because the broker is cut off: it is directed to another
// replica, which is presumed to be the leader or to know who is. Other clients are not redirected on such a guess,
// because the rest of the cluster may be down.
func (m *Monitor) Routes(rejected bool) *image.Image {
	switch current := m.routes.Load(); {
	case current == nil:
		return nil
	case rejected:
		return current.likely
	default:
		return current.known
	}
}

func (m *Monitor) route(img *image.Image, found *findings, presumed map[kafka.TopicIDPartition]kafka.BrokerID) {
	if found.slow == nil && len(found.verdict.Successors) == 0 && len(presumed) == 0 {
		m.routes.Store(nil)
		return
	}
	known := withLeaders(img, found.verdict.Successors)
	var guesses []controller.Leadership
	for id, leader := range presumed {
		if p, exists := known.PartitionByID(id); exists && p.Leader == m.options.NodeID {
			// Keep the leader epoch, so that a client that has seen the real new leader ignores the guess.
			guesses = append(guesses, controller.Leadership{Partition: id, Leader: leader, Epoch: p.Epoch})
		}
	}
	m.routes.Store(&routes{known: known, likely: withLeaders(known, guesses)})
}

// withLeaders returns img with the given partition leaders applied, skipping partitions for which img has a higher
// leader epoch.
func withLeaders(img *image.Image, leaders []controller.Leadership) *image.Image {
	changed := map[kafka.TopicID]map[int32]*image.Partition{}
	for _, next := range leaders {
		p, exists := img.PartitionByID(next.Partition)
		if !exists || p.Epoch > next.Epoch {
			continue
		}
		if changed[next.Partition.ID] == nil {
			changed[next.Partition.ID] = map[int32]*image.Partition{}
		}
		led := *p
		led.Leader, led.Epoch = next.Leader, next.Epoch
		changed[next.Partition.ID][next.Partition.Partition] = &led
	}
	for topic, partitions := range changed {
		img = img.WithChanged(topic, partitions)
	}
	return img
}
