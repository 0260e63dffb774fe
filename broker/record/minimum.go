package record

import "math"

// Minimum is the smallest timestamp in a set of records, ignoring NoTimestamp. The zero value means that it is unknown.
type Minimum struct {
	Ms    int64 // math.MaxInt64 if no record has a timestamp
	Known bool
}

// MinimumOf returns the Minimum for a single record with the given timestamp.
func MinimumOf(timestamp int64) Minimum {
	if timestamp == NoTimestamp {
		timestamp = math.MaxInt64
	}
	return Minimum{Ms: timestamp, Known: true}
}

// With returns the smaller of two minimums. The result is unknown if either is.
func (m Minimum) With(other Minimum) Minimum {
	if !m.Known || !other.Known {
		return Minimum{}
	}
	return Minimum{Ms: min(m.Ms, other.Ms), Known: true}
}

// HeaderMinimum returns a batch's smallest timestamp without reading its records. The result is known only for an empty
// batch, a control batch, or one that uses LogAppendTime.
func (b Batch) HeaderMinimum() Minimum {
	switch {
	case b.Count() == 0:
		return MinimumOf(NoTimestamp)
	case b.IsControl() || b.TimestampType() == LogAppendTime:
		return MinimumOf(b.MaxTimestamp())
	}
	return Minimum{}
}

// Minimum returns a batch's smallest timestamp, which is unknown if its records cannot be decoded.
func (l *Lookup) Minimum(b Batch) Minimum {
	if known := b.HeaderMinimum(); known.Known {
		return known
	}
	found := MinimumOf(NoTimestamp)
	if err := l.each(b, func(record TimestampOffset) bool {
		found = found.With(MinimumOf(record.Timestamp))
		return true
	}); err != nil {
		return Minimum{}
	}
	return found
}
