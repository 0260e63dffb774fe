package coordinator

// Unloaded returns the partitions that this broker leads and does not serve as coordinator yet.
func (r *Runtime) Unloaded() (partitions []int32) {
	for _, shard := range r.all() {
		if status := shard.status.Load(); shard.role == leader && (status == loading || status == failed) {
			partitions = append(partitions, shard.partition)
		}
	}
	return partitions
}
