package records

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// windowGrowth is the factor by which findNewest widens its offset window. At this rate, about ten reads cross a gap
	// of a billion offsets.
	windowGrowth = 8
	// probeReads limits the number of fetches for an offset window that findNewest has widened. Such a window may contain
	// far more records than are wanted.
	probeReads = 4
)

// errCrowded stops the scan of an offset window after probeReads fetches.
var errCrowded = errors.New("the window has too many records")

// CountRecords returns r with its BeforeEnd (-N) bounds adjusted for one partition, so that they cover the last N
// records that scan delivers instead of the last N offsets. If scan fails, the bound is extended only over the offsets
// that could be read, and is returned along with the error.
func (r OffsetRange) CountRecords(bounds PartitionBounds, scan Scan) (OffsetRange, error) {
	for _, side := range []*Bound{&r.From, &r.To} {
		if side.Kind != BeforeEnd {
			continue
		}
		offset, err := findNewest(bounds.LogStart, bounds.End, side.Value, scan)
		side.Value = max(side.Value, bounds.End-offset)
		if err != nil {
			return r, err
		}
	}
	return r, nil
}

// findNewest returns the offset at which the last count records of [start, end) begin, or start if there are fewer. On
// error, it returns the lowest offset down to which it has counted all records.
//
// A log can only be read forwards, so findNewest reads windows of offsets, each ending where the previous one starts.
// The window grows while it contains too few records, and is halved if it contains too many.
func findNewest(start, end, count int64, scan Scan) (int64, error) {
	width, crowded := count, end // if below end, crowded is the start of a window with too many records
	for count > 0 && count < end-start {
		width = min(max(width, count), end-start)
		from := end - width
		found, offsets, err := readWindow(from, end, width > count, scan)
		switch {
		case errors.Is(err, errCrowded):
			width, crowded = width/2, from
			continue
		case err != nil:
			return end, err
		case found >= count && width > count:
			return offsets[found-count], nil
		}
		if count, end = count-found, from; crowded < end {
			width = (end - crowded) / 2
		} else {
			width = min(width, end/windowGrowth) * windowGrowth
		}
	}
	if count > 0 {
		return start, nil
	}
	return end, nil
}

// readWindow counts the records of [from, to). If probe is set, it also returns their offsets, and may fail with
// errCrowded.
func readWindow(from, to int64, probe bool, scan Scan) (found int64, offsets []int64, err error) {
	reads := 0
	err = scan(from, to, func(records []*kgo.Record) error {
		for _, record := range records {
			if record.Offset >= to {
				return errFound
			}
			if record.Offset < from {
				continue
			}
			found++
			if probe {
				offsets = append(offsets, record.Offset)
			}
		}
		reads++
		if probe && reads == probeReads {
			return errCrowded
		}
		return nil
	})
	if errors.Is(err, errFound) {
		err = nil
	}
	return found, offsets, err
}
