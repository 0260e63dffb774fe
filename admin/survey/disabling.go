package survey

import "github.com/firnlog/firn/admin/health"

// disabling lists, by topic, the partitions led by this broker that still need their remote segments although tiered
// storage is disabled.
func (w *Watch) disabling() []health.Trouble {
	waiting := troubles{}
	for _, partition := range w.Replicas.Partitions() {
		if err := partition.DisablingObstacle(); err != nil {
			waiting.add(health.Trouble{Name: partition.TopicPartition().Topic, Reason: err.Error()})
		}
	}
	return waiting.list()
}
