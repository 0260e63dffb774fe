package merge

import (
	"iter"

	"github.com/firnlog/firn/metastore/command"
)

// cursor is the position of the search for merges in a partition. The zero value starts at the log start offset.
type cursor struct {
	offset int64
	// A long sequence of objects is merged in groups of maxRun. goesBack is then true, and at the end of the log the
	// search returns to backTo, the first group's base offset, to merge the results. Appending each group to the previous
	// result would take quadratic time.
	goesBack bool
	backTo   int64
}

// step is the next merge of a partition.
type step struct {
	run   []command.Summary // the objects to merge; nil if no merge is due
	after cursor            // the cursor after this merge
}

// plan finds the next merge. history yields a log's items from an offset on: single segments, and summaries of manifest
// objects whose segments need no merging. A merge never spans an offset gap in that sequence.
func plan(history func(from int64) iter.Seq[command.Summary], at cursor, l limits) step {
	g, closed, end := nextGroup(history(at.offset), l)
	if closed {
		if len(g.objects) == maxRun && !at.goesBack {
			at.goesBack, at.backTo = true, g.objects[0].BaseOffset
		}
		at.offset = end
		return step{run: g.objects, after: at}
	}
	if at.goesBack {
		return plan(history, cursor{offset: at.backTo}, l)
	}
	at.offset = max(at.offset, end)
	if len(g.objects) > 0 {
		at.offset = g.objects[0].BaseOffset
	}
	return step{run: g.ripe(), after: at}
}

// nextGroup returns the first closed group of two or more objects, and its end offset. A group is closed if the next
// object cannot join it. Without one, it returns the last group, which may be empty.
func nextGroup(history iter.Seq[command.Summary], l limits) (g group, closed bool, end int64) {
	for s := range history {
		small := s.Segments == 1 && l.isSmall(s)
		switch longer := g.with(s); {
		case small && s.BaseOffset == end && l.admits(longer):
			g = longer
		case len(g.objects) > 1:
			return g, true, end
		case small:
			g = group{}.with(s)
		default:
			g = group{}
		}
		end = s.EndOffset
	}
	return g, false, end
}
