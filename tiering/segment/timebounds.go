package segment

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/firnlog/firn/broker/record"
)

// TimeBounds holds the minimum and maximum record timestamps of a segment, so that a read of a time window can skip the
// segment. The bounds are valid only if Min is known. Min is unknown if the segment has lost offsets, undecodable
// records, or timestamps before 1970.
type TimeBounds struct {
	Min record.Minimum
	// Max is the largest record timestamp, or −1 if there is none. It excludes transaction markers, which carry the
	// broker's current time even when old data is backfilled.
	Max int64
}

const timeBoundsSize = 16

// storedMin returns the minimum timestamp as tails and manifests store it: −1 if no record has a timestamp.
func (b TimeBounds) storedMin() int64 {
	if b.Min.Ms == math.MaxInt64 {
		return record.NoTimestamp
	}
	return b.Min.Ms
}

func (b TimeBounds) appendTo(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(appendSection(dst, sectionTimeBounds, timeBoundsSize), uint64(b.storedMin()))
	return binary.BigEndian.AppendUint64(dst, uint64(b.Max))
}

func (b *TimeBounds) parse(data []byte) error {
	if len(data) != timeBoundsSize {
		return fmt.Errorf("expected %d bytes, but found %d", timeBoundsSize, len(data))
	}
	*b = TimeBounds{Min: record.MinimumOf(int64At(data, 0)), Max: int64At(data, 8)}
	return nil
}

// boundsFinder computes a segment's TimeBounds during a scan. It decodes records only if the minimum is not known in
// advance.
type boundsFinder struct {
	bounds TimeBounds
	lookup *record.Lookup // nil if records need not be decoded
}

func newBoundsFinder(tail *Tail) boundsFinder {
	switch {
	case !tail.WantsTimeBounds || len(tail.Lost) > 0:
		return boundsFinder{}
	case tail.TimeBounds.Min.Known:
		return boundsFinder{bounds: TimeBounds{Min: tail.TimeBounds.Min, Max: record.NoTimestamp}}
	}
	return boundsFinder{TimeBounds{Min: record.MinimumOf(record.NoTimestamp), Max: record.NoTimestamp}, new(record.Lookup)}
}

func (f *boundsFinder) add(batch record.Batch) {
	if f.lookup != nil && f.bounds.Min.Known {
		f.bounds.Min = f.bounds.Min.With(f.lookup.Minimum(batch))
	}
	if batch.Count() > 0 && !batch.IsControl() {
		f.bounds.Max = max(f.bounds.Max, batch.MaxTimestamp())
	}
}

func (f *boundsFinder) result() TimeBounds {
	if !f.bounds.Min.Known || f.bounds.Min.Ms < 0 {
		return TimeBounds{}
	}
	return f.bounds
}
