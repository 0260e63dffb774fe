package compaction

import (
	"testing"

	"github.com/firnlog/firn/broker/record"
)

// trimmedLog has a tombstone that is due in its first segment. DeleteRecords has moved the first dirty offset into the
// second segment, whose offsets 2 and 3 have the same key. That segment is the active one unless sealed is true.
func trimmedLog(sealed bool) *memLog {
	log := &memLog{steps: -1, cleaned: 2, settings: Settings{SegmentBytes: 1, IndexBytes: 1 << 20}} // no merges
	addSegment := func(value []byte, keys ...string) {
		s := memSegment{Segment: Segment{BaseOffset: log.stable, EndOffset: log.stable, LastTimestamp: 1000}}
		for _, key := range keys {
			b := record.NewBuilder(record.PlainProducer())
			b.Append(s.LastTimestamp, []byte(key), value)
			batch := b.Build()
			batch.SetBaseOffset(s.EndOffset)
			s.batches, s.Size, s.EndOffset = append(s.batches, batch), s.Size+int64(len(batch)), batch.NextOffset()
		}
		log.segments, log.stable = append(log.segments, s), s.EndOffset
	}
	addSegment(nil, "deleted")
	addSegment([]byte("value"), "trimmed", "a", "a")
	if sealed {
		addSegment(nil)
	}
	return log
}

func TestBoundsOfAPassHoldIfTheDirtyPartStartsWithinASegment(t *testing.T) {
	for name, c := range map[string]struct {
		sealed           bool
		stable, minLagMs int64
		batches          int // that remain in the second segment
		cleaned          int64
	}{
		"an open transaction":   {sealed: true, stable: 3, batches: 3, cleaned: 2},
		"min.compaction.lag.ms": {sealed: true, stable: 4, minLagMs: 500, batches: 3, cleaned: 2},
		"the active segment":    {stable: 4, batches: 3, cleaned: 2},
		"no bound":              {sealed: true, stable: 4, batches: 2, cleaned: 4},
	} {
		t.Run(name, func(t *testing.T) {
			log := trimmedLog(c.sealed)
			log.stable, log.settings.MinLagMs = c.stable, c.minLagMs
			stats, err := clean(t.Context(), log, newWorkspace(1<<20, 0.9), passOptions{Now: 1100})
			if err != nil || stats.RecordsRead == 0 {
				t.Fatalf("the pass did not run: %+v, %v", stats, err)
			}
			if got := len(log.segments[1].batches); got != c.batches || log.cleaned != c.cleaned {
				t.Errorf("%d batches remain and the log is clean below %d, want %d and %d", got, log.cleaned,
					c.batches, c.cleaned)
			}
		})
	}
}
