package registry

import "github.com/firnlog/firn/internal/memory"

// entryBytes is the estimated memory overhead of one version, configuration or mode in the State's maps.
const entryBytes = 640

// twin returns an indexed version with the same id and schema as v, or nil. s.mu must be held.
func (s *State) twin(v *Version) *Version {
	for _, other := range s.byID[v.ID] {
		if other.equal(&v.Schema) {
			return other
		}
	}
	return nil
}

// versionBytes estimates the additional memory that indexing v takes. s.mu must be held.
func (s *State) versionBytes(v *Version) int64 {
	const referenceBytes = 64
	size := entryBytes + len(v.Subject) + referenceBytes*len(v.References)
	if s.twin(v) == nil {
		size += len(v.Text) + v.ruleBytes()
		for _, ref := range v.References {
			size += len(ref.Name) + len(ref.Subject)
		}
	}
	return int64(size)
}

// settingBytes estimates the memory of the configuration or mode stored under k, or returns 0 if there is none. s.mu
// must be held.
func (s *State) settingBytes(k key) int64 {
	size := int64(entryBytes + len(k.Subject))
	if config, set := s.configs[k.Subject]; set && k.Type == keyConfig {
		return size + memory.SizeOf(config)
	}
	if _, set := s.modes[k.Subject]; set && k.Type == keyMode {
		return size
	}
	return 0
}

// CheckRoom returns an error if the state already takes more than limit bytes and the drafted change could enlarge it.
// It allows deletions, and changes to global settings or an existing mode, since a read-only mode must be lifted before
// anything can be deleted.
func (d *Draft) CheckRoom(limit int64) error {
	s, c := d.state, &d.change
	s.mu.RLock()
	defer s.mu.RUnlock()
	grows := c.Operation == Register ||
		c.Subject != "" && (c.Operation == SetConfig || c.Operation == SetMode && s.modes[c.Subject] == "")
	if !grows || s.bytes <= limit {
		return nil
	}
	return Errorf(NotPermitted, "The registry is full: it holds %d MiB in memory, and the limit is %d MiB. Delete unused "+
		"subjects permanently, or raise queued.max.request.bytes on all brokers.", s.bytes>>20, limit>>20)
}
