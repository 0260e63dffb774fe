package registry

import "slices"

// Another registry can overwrite a version in _schemas, for example while two of its nodes both act as leader. Records
// may have been written with either schema, and nothing in them shows which. The State therefore remembers what was
// overwritten until the version is deleted permanently, and the ids concerned are ambiguous.

// overwrite is the replacement of one version by another with the same subject and number.
type overwrite struct{ before, after *Version }

// overwrites holds the versions that were overwritten with another id or schema.
type overwrites struct {
	byKey index[key]
	byID  index[int32]
	// imported holds, for a version, the overwrites of its direct and indirect references since it was registered.
	imported map[key][]overwrite
}

// noteOverwrite remembers before, unless after has the same id and schema. s.mu must be held.
func (s *State) noteOverwrite(before, after *Version) {
	o, k := &s.overwritten, before.key()
	same := func(v *Version) bool { return v.ID == before.ID && v.equal(&before.Schema) }
	if same(after) {
		return
	}
	if !slices.ContainsFunc(o.byKey[k], same) {
		o.byKey.add(k, before)
		o.byID.add(before.ID, before)
		s.bytes += overwrittenBytes(before)
	}
	for seen, pending := map[key]bool{}, []key{k}; len(pending) > 0; pending = pending[1:] {
		for _, referrer := range s.referrers[pending[0]] {
			if at := referrer.key(); !seen[at] {
				seen[at], pending = true, append(pending, at)
				o.imported[at] = append(o.imported[at], overwrite{before, after})
			}
		}
	}
}

// forgetOverwrites forgets the history of a version that is deleted permanently. s.mu must be held.
func (s *State) forgetOverwrites(k key) {
	o := &s.overwritten
	for _, old := range o.byKey[k] {
		o.byID.remove(old.ID, old)
		s.bytes -= overwrittenBytes(old)
	}
	delete(o.byKey, k)
	delete(o.imported, k)
}

func overwrittenBytes(v *Version) int64 { return int64(entryBytes + len(v.Text) + v.ruleBytes()) }

// checkOverwrites fails with AmbiguousID if a record that matches the lookup may have been written with another schema
// than that of the versions in best, which are equivalent. holders are all current versions that the lookup matches.
func (s *State) checkOverwrites(l Lookup, best, holders []*Version) error {
	ambiguous := slices.ContainsFunc(best, s.importsChanged)
	if former := lookUp(s, s.overwritten.byID, l.ID); len(former) > 0 && l.GUID == "" {
		candidates, _ := s.narrow(l, sortedByContext(slices.Concat(holders, former)))
		ambiguous = ambiguous || slices.ContainsFunc(candidates, func(v *Version) bool { return !s.sameMeaning(best[0], v) })
	}
	if !ambiguous {
		return nil
	}
	return Errorf(AmbiguousID, "The id %s has stood for another schema, because a version was overwritten: permanently "+
		"delete the versions that have or had this id, and import the schema that applies in the mode IMPORT.", l)
}

// importsChanged reports whether a schema that v refers to was overwritten with a different one.
func (s *State) importsChanged(v *Version) bool {
	s.mu.RLock()
	imported := s.overwritten.imported[v.key()] // its elements never change
	s.mu.RUnlock()
	return slices.ContainsFunc(imported, func(o overwrite) bool { return !s.sameMeaning(o.before, o.after) })
}
