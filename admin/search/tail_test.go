package search

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/records"
)

func TestTailNotesATransactionOnceIfItStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Search{}
		tail := s.Tail(nil, 1)
		for _, chunk := range []Chunk{
			{End: 2}, {End: 2}, {End: 2, Held: true}, {End: 5, Held: true}, {End: 5, Held: true}, {End: 5, Held: true},
		} {
			tail.watchHold(0, &chunk)
			time.Sleep(records.HeldPatience)
		}
		if notes := s.TakeNotes(); len(notes) != 1 || !strings.Contains(notes[0], "from offset 5") {
			t.Errorf("the notes are %q", notes)
		}
	})
}
