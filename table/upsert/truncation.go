package upsert

import (
	"slices"

	"github.com/firnlog/firn/table/connect"
)

// truncation is the last TRUNCATE of a source table in a partition. Without a source it applies to all tables.
type truncation struct {
	source string
	place
}

func (c *Changes) addTruncation(t truncation) {
	c.truncations = append(slices.DeleteFunc(c.truncations, func(earlier truncation) bool {
		return earlier.source == t.source && earlier.Partition == t.Partition
	}), t)
}

// settleTruncations sets each origin's truncations to the TRUNCATEs of its source table, including the last one from
// earlier runs, and records this run's in the history.
func (c *Changes) settleTruncations() {
	for i := range c.origins.list {
		o := &c.origins.list[i]
		if table := c.history.Tables[o.source]; table != nil && table.Truncated != nil && !c.isNew(table.Truncated) {
			o.truncations = append(o.truncations, *table.Truncated)
		}
		for _, t := range c.truncations {
			if t.source == o.source || t.source == "" || o.source == "" {
				o.truncations = append(o.truncations, t.place)
			} else if !o.routed && c.history.mayBeRenamed(o.source, t.source) {
				o.alterations = append(o.alterations, alteration{field: wholeRow})
			}
		}
	}
	for _, t := range c.truncations {
		if table := c.history.table(t.source); table.Truncated == nil || t.compareTime(*table.Truncated) >= 0 {
			table.Truncated = &t.place
		}
	}
}

// isTruncated reports whether any of truncations comes after the record at p.
func isTruncated(truncations []place, p place) bool {
	return slices.ContainsFunc(truncations, func(t place) bool { return t.compareEvents(p) > 0 })
}

// truncates reports whether a TRUNCATE in this run certainly removes an old row. The second result is true if the row
// may or may not be from the truncated table.
func (c *Changes) truncates(old *oldRow) (certainly, perhaps bool) {
	for _, t := range c.truncations {
		if t.Partition != old.Partition && t.Timestamp < old.Timestamp {
			continue
		}
		is, known := c.isFrom(t.source, old)
		if is {
			return true, false
		}
		perhaps = perhaps || !known || c.history.mayBeRenamed(string(old.source), t.source) && !connect.IsRouted(old.key)
	}
	return false, perhaps
}

// isFrom reports whether a row is from a source table. known is false if it cannot tell, because a row without a
// firn.source header does not name its source table.
func (c *Changes) isFrom(source string, old *oldRow) (is, known bool) {
	if source == "" || len(old.source) > 0 {
		return source == "" || source == string(old.source), true
	}
	return connect.IsFrom(source, c.Topic, old.key)
}
