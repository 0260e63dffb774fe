package upsert

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/table/connect"
)

// maxNames limits History.Names to about 2 MiB. Renames are not detected for source table names beyond the limit.
const maxNames = 10_000

// sourceName records when a source table's name (connect.Event.Source) was in use, to detect renames. Debezium sends no
// event for a rename. One is suspected when a new name appears without snapshot events and an earlier name gets no more
// events, although creating a table while another is idle looks the same.
type sourceName struct {
	// The first event with this name; nil if it cannot be the result of a rename.
	Appeared *place `json:"appeared,omitempty"`
	// The last event with this name; not updated once it is past every name's Appeared.
	Seen *place `json:"seen,omitempty"`
}

// nameSpan holds the first and last event of one source table name in a run.
type nameSpan struct {
	first, last place
	snapshot    bool // true if the first event is from a Debezium snapshot
}

func (c *Changes) seeName(event *connect.Event, at place) {
	if len(event.Source) == 0 {
		return
	}
	switch s := c.spans[string(event.Source)]; {
	case s == nil:
		c.spans[string(event.Source)] = &nameSpan{at, at, event.Snapshot}
	case at.compareEvents(s.last) > 0:
		s.last = at
	case at.compareEvents(s.first) < 0:
		s.first, s.snapshot = at, event.Snapshot
	}
}

// settleNames adds the source table names seen in this run to History.Names. It updates Seen only where that matters
// for detecting a rename, so that most runs need not rewrite the history.
func (c *Changes) settleNames() {
	names := c.history.Names
	for _, source := range slices.SortedFunc(maps.Keys(c.spans), func(a, b string) int {
		return cmp.Or(c.spans[a].first.compareEvents(c.spans[b].first), cmp.Compare(a, b))
	}) {
		if name, known := names[source]; !known && len(names) < maxNames {
			if s := c.spans[source]; len(names) > 0 && !s.snapshot {
				name.Appeared = &s.first
			}
			names[source] = name
		}
	}
	var newest *place
	for _, name := range names {
		if precedes(newest, name.Appeared) {
			newest = name.Appeared
		}
	}
	for source, s := range c.spans {
		if name, known := names[source]; known && precedes(name.Seen, newest) {
			names[source] = sourceName{name.Appeared, &s.last}
		}
	}
}

// precedes reports whether event a comes before event b. nil comes before every event.
func precedes(a, b *place) bool { return b != nil && (a == nil || a.compareEvents(*b) < 0) }

func (h *History) mayBeRenamed(from, to string) bool {
	earlier, known := h.Names[from]
	return known && precedes(earlier.Seen, h.Names[to].Appeared)
}
