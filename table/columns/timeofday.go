package columns

import "time"

// TimesAsText returns the fields with String in place of TimeOfDay, which Spark cannot read.
func (s Schema) TimesAsText() Schema {
	fields := s.Clone()
	for _, p := range fields.Places() {
		if p.Type == TimeOfDay {
			p.Type = String
		}
	}
	return fields
}

// fromTimeOfDay converts a time of day, given as a count of units, to cell bits for a TimeOfDay or String column.
func (r *Rows) fromTimeOfDay(count int64, unit time.Duration, n *node) (bits uint64, fits bool) {
	switch n.kind {
	case TimeOfDay:
		return r.fromCount(count, unit, n)
	case String:
		if r.name = AppendTime(r.name[:0], TimeOfDay, count, unit); r.name[0] == '"' {
			return r.keep(r.name[1 : len(r.name)-1]), true
		}
	}
	return 0, false
}
