package compaction

import "slices"

// role determines which logs a worker cleans.
type role int

const (
	regular role = iota // cleans all logs
	// standby cleans only the internal topics, and only while all regular workers are busy. A pass over a large log can
	// take hours, and the internal topics would grow meanwhile, which slows down the loading of coordinators.
	standby
)

const (
	// minWorkerBytes is the minimum size of a worker's key map. Without it, raising log.cleaner.threads at runtime could
	// make each worker's share of the memory too small.
	minWorkerBytes = 1 << 20
	// standbyShare gives the standby worker 1/standbyShare of the key map memory. A sixteenth of 128 MiB holds 300,000
	// keys, far more than a partition of an internal topic usually has.
	standbyShare = 16
)

// roles returns one role for each worker.
func (c Config) roles() []role {
	if !c.Enable || c.Threads <= 0 {
		return nil
	}
	roles := slices.Repeat([]role{regular}, c.Threads)
	if c.Standby {
		roles = append(roles, standby)
	}
	return roles
}

// mapBytes returns the key map size for a worker with the given role: its share of DedupeBufferBytes, but at least
// minWorkerBytes.
func (c Config) mapBytes(of role) int64 {
	var bytes int64
	if c.Standby {
		bytes = c.DedupeBufferBytes / standbyShare
	}
	if of == regular {
		bytes = (c.DedupeBufferBytes - bytes) / int64(c.Threads)
	}
	return max(bytes, minWorkerBytes)
}
