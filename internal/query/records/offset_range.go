package records

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// OffsetRange specifies where to start and stop reading in each partition.
type OffsetRange struct {
	From    Bound
	To      Bound
	Bounded bool // true if the user specified an end
}

// Bound is the start or end of an OffsetRange, in a form that is not yet resolved to an offset of a particular
// partition.
type Bound struct {
	Kind  BoundKind
	Value int64 // an offset, a number of records, or Unix milliseconds
}

// BoundKind determines how the Value of a Bound is interpreted.
type BoundKind int

// The kinds of bounds.
const (
	AtStart     BoundKind = iota // the log start offset
	AtEnd                        // the partition's end offset when the offsets are listed
	AtOffset                     // the offset in Value
	AfterStart                   // the log start offset plus Value
	BeforeEnd                    // the end offset minus Value; see OffsetRange.CountRecords
	AfterFrom                    // the start of the range plus Value; valid only in OffsetRange.To
	AtTimestamp                  // the first record at or after Value, in Unix milliseconds
)

// OffsetRangeHelp is the help text for the syntax that ParseOffsetRange accepts.
const OffsetRangeHelp = `range to read: FROM or FROM:TO, with TO excluded. Each is start, end, an offset,
+N (N after the start; as TO, N offsets) or -N (N before the end). After a leading @ both are times: Unix ms,
2013-01-31, RFC 3339, -2h (2 hours ago), and as TO also 2h (after FROM). FROM defaults to start, and TO to end.
Examples: 47, -10, 5:10, :end, @-1h, @2013-01-15:24h, @:-1h`

// ParseOffsetRange parses a range in the syntax described by OffsetRangeHelp. Times such as -2h are relative to now.
func ParseOffsetRange(text string, now time.Time) (OffsetRange, error) {
	var parsed OffsetRange
	var err error
	if times, ok := strings.CutPrefix(text, "@"); ok {
		parsed, err = parseTimeRange(times, now)
	} else {
		parsed, err = parseNumberRange(text)
	}
	if err != nil {
		return OffsetRange{}, fmt.Errorf("offset %q: %w", text, err)
	}
	return parsed, nil
}

func parseNumberRange(text string) (OffsetRange, error) {
	if text == "" {
		return OffsetRange{}, errors.New("it is empty: try start, end, 47, -10 or 5:10")
	}
	from, to, _ := strings.Cut(text, ":")
	parsed := OffsetRange{From: Bound{Kind: AtStart}, To: Bound{Kind: AtEnd}, Bounded: to != ""}
	var err error
	if from != "" {
		if parsed.From, err = parseNumberBound(from, AfterStart); err != nil {
			return parsed, err
		}
	}
	if to != "" {
		if parsed.To, err = parseNumberBound(to, AfterFrom); err != nil {
			return parsed, err
		}
	}
	if parsed.From.Kind == AtOffset && parsed.To.Kind == AtOffset && parsed.To.Value < parsed.From.Value {
		return parsed, errors.New("it ends before it starts")
	}
	return parsed, nil
}

// parseNumberBound parses a bound that is not a time. plus is the kind to return for the form +N.
func parseNumberBound(text string, plus BoundKind) (Bound, error) {
	switch text {
	case "start", "oldest", "earliest", "beginning":
		return Bound{Kind: AtStart}, nil
	case "end", "newest", "latest":
		return Bound{Kind: AtEnd}, nil
	}
	kind, digits := AtOffset, text
	switch text[0] {
	case '+':
		kind, digits = plus, text[1:]
	case '-':
		kind, digits = BeforeEnd, text[1:]
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return Bound{}, fmt.Errorf("%q is not start, end, a number, +N or -N (timestamps start with @)", text)
	}
	return Bound{Kind: kind, Value: int64(n)}, nil
}

// Span is an OffsetRange resolved to the offsets [Start, End) of one partition.
type Span struct {
	Start, End int64
	// A warning if requested offsets have been deleted, the start offset does not exist yet, or a timestamp looks like a
	// mistake.
	Note string
}

// PartitionBounds holds the offsets that are needed to resolve an OffsetRange for one partition.
type PartitionBounds struct {
	LogStart, End int64
	// HighWatermark is set only if End is the last stable offset. It exceeds End while a transaction is open.
	HighWatermark int64
	// The first offsets at or after the range's start and end times; used only for bounds of kind AtTimestamp.
	FromTime, ToTime int64
}

// Resolve converts the range to offsets of one partition, clamped to the log. It sets Note if requested offsets have
// been deleted, the start offset does not exist yet, or a timestamp looks like a mistake.
func (r OffsetRange) Resolve(b PartitionBounds) Span {
	start := r.From.resolve(b, b.LogStart, b.FromTime)
	end := r.To.resolve(b, start, b.ToTime)
	resolved := Span{Start: min(max(start, b.LogStart), b.End), End: min(max(end, b.LogStart), b.End)}
	resolved.End = max(resolved.End, resolved.Start)
	switch {
	case r.expired(b, end):
		resolved.Note = fmt.Sprintf("the whole range has been deleted: the log start offset is %d", b.LogStart)
	case r.From.Kind == AtOffset && start < b.LogStart && b.LogStart == b.End:
		resolved.Note = fmt.Sprintf("offset %d and all later records have been deleted: the log continues at %d",
			start, b.End)
	case r.From.Kind == AtOffset && start < b.LogStart:
		resolved.Note = fmt.Sprintf("offset %d has been deleted: reading from the log start offset %d", start, b.LogStart)
	case r.From.Kind == AtOffset && start > max(b.End, b.HighWatermark):
		resolved.Note = fmt.Sprintf("offset %d does not exist yet: the log ends at %d", start, max(b.End, b.HighWatermark))
	case r.From.Kind == AtTimestamp && DigitsNote(r.From.Value) != "":
		resolved.Note = DigitsNote(r.From.Value)
	case r.To.Kind == AtTimestamp && DigitsNote(r.To.Value) != "":
		resolved.Note = DigitsNote(r.To.Value)
	}
	return resolved
}

// expired reports whether all records of the range have been deleted: its end was given as an offset or a timestamp,
// and is at or before a nonzero log start offset.
func (r OffsetRange) expired(b PartitionBounds, end int64) bool {
	return b.LogStart > 0 && end <= b.LogStart && (r.To.Kind == AtOffset || r.To.Kind == AtTimestamp)
}

// Beyond returns the offsets [from, to) of the range that lie after a prefix of the log. bounds describe the prefix,
// start is where the range begins in it, and logEnd is the end of the whole log.
func (r OffsetRange) Beyond(bounds PartitionBounds, start, logEnd int64) (from, to int64) {
	from, to = bounds.End, min(r.To.resolve(bounds, start, bounds.ToTime), logEnd)
	switch r.From.Kind {
	case AtEnd:
		return from, from
	case AtOffset:
		from = max(from, r.From.Value)
	}
	// If all records of the prefix are older than the end timestamp, the range may continue after it.
	if r.To.Kind == AtEnd || r.To.Kind == AtTimestamp && to == bounds.End {
		to = logEnd
	}
	return from, to
}

// resolve returns the offset of b in a partition. from is the start offset of the range, used for AfterFrom. timed is
// the offset that was looked up for b's timestamp, used for AtTimestamp.
func (b Bound) resolve(p PartitionBounds, from, timed int64) int64 {
	switch b.Kind {
	case AtStart:
		return p.LogStart
	case AtEnd:
		return p.End
	case AtOffset:
		return b.Value
	case AfterStart:
		return addSaturating(p.LogStart, b.Value)
	case BeforeEnd:
		return p.End - b.Value
	case AfterFrom:
		return addSaturating(max(from, p.LogStart), b.Value)
	}
	return timed
}

// addSaturating adds a count to an offset without wrapping around.
func addSaturating(offset, count int64) int64 {
	if sum := offset + count; sum >= offset {
		return sum
	}
	return int64(^uint64(0) >> 1)
}

// Shifted returns the range from offset+by to the end of the partition. The sum is clamped to [0, math.MaxInt64].
func Shifted(offset, by int64) OffsetRange {
	from := max(offset+by, 0)
	if by > 0 {
		from = addSaturating(offset, by)
	}
	return OffsetRange{From: Bound{Kind: AtOffset, Value: from}, To: Bound{Kind: AtEnd}}
}
