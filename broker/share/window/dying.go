package window

import "github.com/firnlog/firn/internal/settings"

// Letter identifies a record whose dead letter has yet to be written. Count is its delivery count.
type Letter struct {
	Offset   int64
	Count    int16
	Rejected bool // true if a member rejected the record, false if it reached the delivery limit
}

// HasDying reports whether any record's dead letter has yet to be written.
func (w *Window) HasDying() bool { return w.sizes[dying] > 0 }

// Dying returns the records whose dead letters have yet to be written. Letter.Rejected is not persisted, so after a
// leader change it is inferred from the delivery count.
func (w *Window) Dying(rules *settings.Delivery) []Letter {
	letters := make([]Letter, 0, w.sizes[dying])
	for _, s := range w.spans {
		for offset := s.start; s.phase == dying && offset < s.end; offset++ {
			letters = append(letters, Letter{offset, s.count, s.rejected || s.count < rules.CountLimit})
		}
	}
	return letters
}

// Finish marks records that Dying has returned as done.
func (w *Window) Finish(letters []Letter) {
	var ranges []Range
	for _, letter := range letters {
		ranges = extend(ranges, Range{Start: letter.Offset, End: letter.Offset + 1})
	}
	w.edit(ranges, func(_ int, s *span) { s.cell = cell{phase: done} })
}
