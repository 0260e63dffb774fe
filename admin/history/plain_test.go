package history

import (
	"testing"

	"github.com/firnlog/firn/metastore/command"
)

func TestPlainBytesLeaveOutWhatIsBelowTheLogStart(t *testing.T) {
	items := []command.Item{
		command.Reference{Segments: 4, DataBytes: 4000, ObjectBytes: 400},
		command.SegmentEntry{DataBytes: 1000, ObjectBytes: 1100},
	}
	for stored, want := range map[int64]int64{1500: 5000, 1200: 2000} {
		if got := sumPlain(stored, items); got != want {
			t.Errorf("%d stored bytes have %d plain ones, not %d", stored, got, want)
		}
	}
}
