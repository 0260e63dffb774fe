package records

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

// gappedLog has records at some offsets. Like a broker, it may return records on both sides of a window.
type gappedLog struct {
	offsets  []int64
	perRead  int
	readable int64 // lower offsets fail
	reads    int
}

var errUnreadable = errors.New("unreadable")

func (l *gappedLog) add(from, count, step int64) *gappedLog {
	for i := range count {
		l.offsets = append(l.offsets, from+i*step)
	}
	return l
}

func (l *gappedLog) scan(from, to int64, visit func([]*kgo.Record) error) error {
	if from < l.readable {
		return errUnreadable
	}
	first, _ := slices.BinarySearch(l.offsets, from)
	for offsets := range slices.Chunk(l.offsets[first-first%l.perRead:], l.perRead) {
		l.reads++
		var records []*kgo.Record
		for _, offset := range offsets {
			records = append(records, &kgo.Record{Offset: offset})
		}
		if err := visit(records); err != nil || offsets[len(offsets)-1] >= to-1 {
			return err
		}
	}
	return nil
}

// selected returns the records that -from:-to selects.
func (l *gappedLog) selected(bounds PartitionBounds, from, to int64) ([]int64, error) {
	wanted, err := OffsetRange{From: Bound{BeforeEnd, from}, To: Bound{BeforeEnd, to}}.CountRecords(bounds, l.scan)
	span := wanted.Resolve(bounds)
	return slices.DeleteFunc(slices.Clone(l.offsets), func(o int64) bool { return o < span.Start || o >= span.End }), err
}

func TestCountingFromTheEndSelectsRecordsWhateverTheGaps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		gaps := rapid.SampledFrom([]int64{0, 0, 1, 7, 1_000_000, 1 << 56})
		bounds := PartitionBounds{LogStart: gaps.Draw(t, "start")}
		log := &gappedLog{perRead: rapid.IntRange(1, 20).Draw(t, "records per read"), readable: bounds.LogStart}
		bounds.End = bounds.LogStart + gaps.Draw(t, "first gap")
		for range rapid.IntRange(0, 8).Draw(t, "runs") {
			count, step := rapid.Int64Range(1, 200).Draw(t, "records"), rapid.Int64Range(1, 3).Draw(t, "step")
			log.add(bounds.End, count, step)
			bounds.End += count*step + gaps.Draw(t, "gap")
		}
		from := rapid.OneOf(rapid.Int64Range(0, 900), rapid.Just[int64](math.MaxInt64)).Draw(t, "from")
		to, all := rapid.Int64Range(0, min(from, 20)).Draw(t, "to"), int64(len(log.offsets))
		want := log.offsets[max(all-from, 0):max(all-to, 0)]
		if got, err := log.selected(bounds, from, to); err != nil || !slices.Equal(got, want) {
			t.Fatalf("selected %v, want %v: %v", got, want, err)
		}
	})
}

func TestCountingFromTheEndTakesFewReads(t *testing.T) {
	for name, test := range map[string]struct {
		log          *gappedLog
		count, reads int
	}{
		"no gap":              {new(gappedLog).add(0, 200_000, 1), 100, 1},
		"a gap of a million":  {new(gappedLog).add(0, 200_000, 1).add(1_200_000, 5, 1), 100, 50},
		"a gap of a billion":  {new(gappedLog).add(0, 200_000, 1).add(1<<30, 5, 1), 100, 100},
		"many before the gap": {new(gappedLog).add(0, 200_000, 1).add(1<<30, 5, 1), 50_000, 500 + 100},
		"a compacted log":     {new(gappedLog).add(0, 200_000, 1000), 100, 20},
	} {
		log := test.log
		log.perRead = 100
		got, err := log.selected(PartitionBounds{End: slices.Max(log.offsets) + 1}, int64(test.count), 0)
		if err != nil || len(got) != test.count || log.reads > test.reads {
			t.Errorf("%s: %d records in %d reads: %v", name, len(got), log.reads, err)
		}
	}
}

func TestCountingFromTheEndStopsBeforeUnreadableRecords(t *testing.T) {
	log := (&gappedLog{perRead: 10, readable: 200}).add(0, 200, 1).add(1_000_000, 5, 1)
	got, err := log.selected(PartitionBounds{End: 1_000_005}, 100, 0)
	if !errors.Is(err, errUnreadable) || !slices.Equal(got, log.offsets[200:]) {
		t.Errorf("selected %v: %v", got, err)
	}
}
