package replica

// partitionCount caches the number of bytes that a waiting fetch has found in one of its partitions.
type partitionCount struct {
	tallyKey
	changes uint64 // the value of Partition.changes just before size was counted
	size    int
}

// fallsShort is a fast check that returns true if a consumer's fetch has some records, but certainly fewer than
// MinBytes. A false result is inconclusive. It recounts only the partitions that have changed, so that an append does
// not cause all partitions of the fetch to be read.
func (f *Fetch) fallsShort() bool {
	if f.tallies == nil || f.nothing || f.beganCold || f.params.Follower != nil {
		return false
	}
	if session := f.params.Session; session != nil {
		clear(f.partitions)
		f.partitions = session.pending(f.partitions[:0])
	}
	if missing := len(f.partitions) - len(f.counts); missing > 0 {
		f.counts = append(f.counts, make([]partitionCount, missing)...)
	}
	size := 0
	for i := range f.partitions {
		wanted, counted := &f.partitions[i], &f.counts[i]
		if wanted.Err != nil {
			return false
		}
		key, changes := tallyKey{wanted.Partition, wanted.Offset}, wanted.Partition.changes.Load()
		if counted.tallyKey != key || counted.changes != changes {
			result, cold := f.count(wanted, f.params.MaxBytes, true)
			if cold != nil || complete([]FetchResult{result}, f.params.MinBytes) {
				return false
			}
			*counted = partitionCount{key, changes, result.Size()}
		}
		size += counted.size
	}
	return size < f.params.MinBytes
}
