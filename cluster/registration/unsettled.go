package registration

import (
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// unsettled is the set of partitions that the controller must re-examine. The zero value is empty.
type unsettled struct {
	partitions map[kafka.TopicIDPartition]struct{} // partitions that changed, or whose topic's settings changed
	brokers    bool                                // brokers changed, which may affect any partition
	// True if cluster-wide state such as a default setting changed, which may affect any topic.
	settings bool
}

// everything returns the set of all partitions, for use when it is unknown what has changed.
func everything() unsettled { return unsettled{brokers: true, settings: true} }

// unsettledBy returns the partitions that a metadata change may affect.
func unsettledBy(img *image.Image, delta *image.Delta) unsettled {
	if delta.Reset || delta.FeaturesChanged || delta.VotersChanged {
		return everything()
	}
	u := unsettled{brokers: len(delta.BrokersChanged) > 0}
	for _, tp := range delta.PartitionsChanged {
		u.name(tp)
	}
	for _, resource := range delta.ConfigsChanged {
		if !resource.Topic {
			return everything()
		}
		topic, _ := img.TopicInfo(resource.Name)
		for number := range topic.PartitionCount {
			u.name(kafka.TopicIDPartition{ID: topic.ID, Partition: number})
		}
	}
	return u
}

func (u *unsettled) name(tp kafka.TopicIDPartition) {
	if u.partitions == nil {
		u.partitions = map[kafka.TopicIDPartition]struct{}{}
	}
	u.partitions[tp] = struct{}{}
}

func (u *unsettled) add(more unsettled) {
	u.brokers, u.settings = u.brokers || more.brokers, u.settings || more.settings
	for tp := range more.partitions {
		u.name(tp)
	}
}

func (u *unsettled) none() bool { return !u.brokers && !u.settings && len(u.partitions) == 0 }

// named returns the keys of u.partitions, sorted by topic id and partition.
func (u *unsettled) named() []kafka.TopicIDPartition {
	return slices.SortedFunc(maps.Keys(u.partitions), kafka.TopicIDPartition.Compare)
}

// unsettle adds partitions for the controller to re-examine.
func (r *Registrar) unsettle(more unsettled) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unsettled.add(more)
}

func (r *Registrar) takeUnsettled() unsettled {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken := r.unsettled
	r.unsettled = unsettled{}
	return taken
}
