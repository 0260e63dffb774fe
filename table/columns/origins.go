package columns

import "slices"

// maxOrigins limits Column.Origins. It equals the number of schema versions that an export plan reads.
const maxOrigins = 1000

// fieldHistory records how a field's type and name changed across the schema versions that Unite has combined. Names
// are tracked only for Avro fields.
type fieldHistory struct {
	wasBytes, wasText bool

	latest  string   // the field's name in the newest schema version; empty if only one version was seen
	retired []string // its former names; a later field with such a name is a different field
	reuses  bool     // true if its name is a former name of another field
}

func (h *fieldHistory) seeType(version *Column) {
	kind := version.innermost().Type
	h.wasBytes, h.wasText = h.wasBytes || kind == Binary, h.wasText || kind == String
}

// continueHistory sets the name history and Origins of c, the result of uniting the older and newer versions of a
// field. If the field was renamed, its previous name is recorded as retired.
func (c *Column) continueHistory(older, newer *Column) {
	c.history, c.Origins = older.history, older.Origins
	if len(newer.Origins) == 0 || slices.Contains(older.Origins, newer.Origins[0]) {
		return
	}
	h, name := &c.history, newer.names()[0]
	if h.latest == "" {
		h.latest = older.names()[0]
	}
	h.retired = slices.DeleteFunc(append(slices.Clone(h.retired), h.latest), func(old string) bool { return old == name })
	h.latest, c.Origins = name, append(c.Origins, newer.Origins...)
}

func (s Schema) hasRetired(name string) bool {
	for i := range s {
		if slices.Contains(s[i].history.retired, name) {
			return true
		}
	}
	return false
}

// neededOrigins returns the Column.Origins to store for the column of s[field], given the ones already stored in kept.
// It returns nil if kept is empty and names identify the field, that is, if no name has passed between it and another
// field.
func (s Schema) neededOrigins(field int, kept []uint64) []uint64 {
	needed := len(kept) > 0 || s[field].history.reuses
	for _, name := range s[field].history.retired {
		needed = needed || slices.ContainsFunc(s, func(other Column) bool {
			return other.history.reuses && slices.Contains(other.names(), name)
		})
	}
	if !needed {
		return nil
	}
	kept = slices.Clone(kept)
	for _, origin := range s[field].Origins {
		if !slices.Contains(kept, origin) {
			kept = append(kept, origin)
		}
	}
	return kept[max(len(kept)-maxOrigins, 0):]
}
