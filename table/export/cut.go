package export

import (
	"cmp"
	"fmt"
	"slices"
)

const (
	// usualSplitBytes is the default size of a split, a plan's unit of work. It yields files that suit query engines, and
	// repeating a failed split takes only seconds.
	usualSplitBytes = 256 << 20
	// leastSplitBytes is the minimum size when splits are shrunk to keep all CPUs busy.
	leastSplitBytes = 32 << 20
	// maxRanges limits the offset ranges of a plan, to keep the stored plan below maxDocumentBytes. At the default split
	// size, that allows 256 TiB.
	maxRanges = 1 << 20
)

// withSizes divides r into consecutive ranges with their sizes in bytes. objects are the ranges of remote segments,
// whose sizes are known. Other offsets count as bytesPerOffset each if they lie within filled, the ranges that contain
// records, and otherwise as empty.
func withSizes(r Range, objects, filled []Range, bytesPerOffset float64) (parts []Range) {
	add := func(to int64, each float64) {
		if r.From < to {
			part := Range{Partition: r.Partition, From: r.From, To: to, Bytes: int64(float64(to-r.From) * each)}
			parts, r.From = append(parts, part), to
		}
	}
	estimate := func(to int64) {
		for _, part := range filled {
			add(min(part.From, to), 0)
			add(min(part.To, to), bytesPerOffset)
		}
		add(to, 0)
	}
	for _, object := range objects {
		estimate(object.From)
		parts, r.From = append(parts, object), object.To
	}
	estimate(r.To)
	return parts
}

func sumBytes(ranges []Range) (sum int64) {
	for _, r := range ranges {
		sum += r.Bytes
	}
	return sum
}

func splitBytesFor(partitions [][]Range, jobs int) int64 {
	return min(max(sumBytes(slices.Concat(partitions...))/int64(max(jobs, 1))+1, leastSplitBytes), usualSplitBytes)
}

// limitRows divides each partition's ranges into consecutive groups of up to about most records each. A file never
// spans two groups. Records are estimated by assuming that each takes at least one offset and one byte.
func limitRows(partitions [][]Range, most int64) (runs [][]Range, _ error) {
	for _, parts := range partitions {
		room := int64(0)
		for _, part := range parts {
			for part.From < part.To {
				if room == 0 {
					runs, room = append(runs, nil), most
				}
				if len(runs) > maxRanges {
					return nil, fmt.Errorf("so many columns would need more than %d files: export fewer offsets at a time", maxRanges)
				}
				head, rows := part, min(part.To-part.From, part.Bytes)
				if rows > room {
					head.To, head.Bytes, rows = part.From+(part.To-part.From)/rows*room, part.Bytes/rows*room, room
				}
				runs[len(runs)-1], room = append(runs[len(runs)-1], head), room-rows
				part.From, part.Bytes = head.To, part.Bytes-head.Bytes
			}
		}
	}
	return runs, nil
}

// cut groups the partitions' offset ranges into splits (units of work) of about size bytes. The largest ranges come
// first, so that the export does not end with one worker busy on a large range.
func cut(partitions [][]Range, size int64) ([]Split, error) {
	if total := sumBytes(slices.Concat(partitions...)); total/size > maxRanges {
		return nil, fmt.Errorf("%d bytes would need more than %d splits: use a larger --split-size", total, maxRanges)
	}
	var ranges []Range
	for _, parts := range partitions {
		ranges = append(ranges, cutPartition(parts, size)...)
	}
	slices.SortStableFunc(ranges, func(a, b Range) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var splits []Split
	for _, r := range ranges {
		if len(splits) == 0 || splits[len(splits)-1].Bytes+r.Bytes > size {
			splits = append(splits, Split{N: len(splits)})
		}
		last := &splits[len(splits)-1]
		last.Ranges, last.Bytes = append(last.Ranges, r), last.Bytes+r.Bytes
	}
	return splits, nil
}

// cutPartition divides one partition's consecutive ranges, given in parts, into ranges of up to about size bytes. It
// evens out their sizes to avoid a tiny last one, and prefers to cut at a nearby boundary of the input ranges.
func cutPartition(parts []Range, size int64) (ranges []Range) {
	left := sumBytes(parts)
	count := max((left-1)/size+1, 1)
	open := Range{Partition: parts[0].Partition, From: parts[0].From}
	for _, part := range parts {
		for part.From < part.To {
			due := left / count
			near := due / 8
			offsets, bytes := part.To-part.From, part.Bytes
			split := count > 1 && open.Bytes+bytes > due+near
			if split {
				each := float64(bytes) / float64(offsets)
				offsets = min(max(int64(float64(due-open.Bytes)/each), 1), offsets)
				bytes = int64(each * float64(offsets))
			}
			part.From, part.Bytes = part.From+offsets, part.Bytes-bytes
			open.To, open.Bytes = part.From, open.Bytes+bytes
			if split || count > 1 && open.Bytes >= due-near {
				ranges, left, count = append(ranges, open), left-open.Bytes, count-1
				open = Range{Partition: open.Partition, From: open.To}
			}
		}
	}
	if open.From < open.To {
		ranges = append(ranges, open)
	}
	return ranges
}
