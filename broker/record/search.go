package record

import "io"

// Place is the position and header summary of a batch in a segment.
type Place struct {
	Position, Size         int64
	BaseOffset, NextOffset int64
	MaxTimestamp           int64 // NoTimestamp if the batch has no records
	Control                bool
}

// PlaceOf returns the Place of the batch with the given header.
func PlaceOf(header Batch, position int64) Place {
	place := Place{
		Position: position, Size: int64(header.Size()), BaseOffset: header.BaseOffset(), NextOffset: header.NextOffset(),
		MaxTimestamp: header.MaxTimestamp(), Control: header.IsControl(),
	}
	if header.Count() == 0 {
		place.MaxTimestamp = NoTimestamp
	}
	return place
}

func (p Place) endsStep() bool { return (p.Position+p.Size)/scanStepBytes > p.Position/scanStepBytes }

// Batches is a cursor over the batches of a segment, on a disk or in a bucket.
type Batches interface {
	// SkipTo uses the segment's indexes to skip batches that end at or below from or are older than timestamp. It
	// returns an upper bound of the timestamps that the time index has skipped, or NoTimestamp.
	SkipTo(timestamp, from int64) (skipped int64, err error)
	// Next moves to the next batch. After the last one, it returns io.EOF.
	Next() (Place, error)
	// Load reads the current batch, which is valid until the next call of any method.
	Load() (Batch, error)
	// Confirm returns an error if a header since SkipTo may have been corrupt, or if the search must end. A Search calls
	// it before it relies on those headers, and regularly during a long scan.
	Confirm() error
}

// Search looks up records by timestamp in the offsets [From, UpTo) of one segment. Transaction markers do not count:
// they can have the broker's time among records that are years older.
type Search struct {
	Batches    Batches
	From, UpTo int64
	Lookup     *Lookup
	Scanned    *Scanned
	// Markers makes markers count as records, as in Kafka. Scanned must then not be shared with other searches.
	Markers bool
}

func (s Search) timestampOf(place Place) int64 {
	if place.Control && !s.Markers || place.NextOffset <= s.From {
		return NoTimestamp
	}
	return place.MaxTimestamp
}

// First finds the first record whose timestamp is at least timestamp.
func (s Search) First(timestamp int64) (found TimestampOffset, ok bool, err error) {
	return s.first(timestamp, false)
}

// first implements First. If wholeBatch is true, the record's whole batch must be below UpTo.
func (s Search) first(timestamp int64, wholeBatch bool) (found TimestampOffset, ok bool, err error) {
	seen := s.Scanned.older(timestamp, s.From)
	if seen.end >= s.UpTo {
		return found, false, nil
	}
	skipped, err := s.Batches.SkipTo(timestamp, seen.end)
	if err != nil {
		return found, false, err
	}
	seen.largest = max(seen.largest, skipped)
	var position int64
	for {
		place, err := s.Batches.Next()
		if err == io.EOF || err == nil && place.BaseOffset >= s.UpTo {
			seen.end = max(seen.end, s.UpTo)
			return found, false, s.save(position, seen)
		} else if err != nil {
			return found, false, err
		}
		largest := s.timestampOf(place)
		if largest >= timestamp {
			if found, ok, err = s.firstInBatch(timestamp); ok || err != nil {
				return found, ok && found.Offset < s.UpTo && (!wholeBatch || place.NextOffset <= s.UpTo), err
			}
			largest = timestamp - 1
		}
		position, seen.end, seen.largest = place.Position, max(seen.end, place.NextOffset), max(seen.largest, largest)
		if place.endsStep() {
			if err := s.save(position, seen); err != nil {
				return found, false, err
			}
		}
	}
}

func (s Search) firstInBatch(timestamp int64) (TimestampOffset, bool, error) {
	batch, err := s.Batches.Load()
	if err != nil {
		return TimestampOffset{}, false, err
	}
	return s.Lookup.OffsetForTimestamp(batch, timestamp, s.From)
}

func (s Search) save(position int64, seen stretch) error {
	err := s.Batches.Confirm()
	if err == nil {
		s.Scanned.note(position, seen)
	}
	return err
}

// markerDelayMs is how much older than its marker Largest expects the newest record of a live transaction to be.
const markerDelayMs = 1000

// Largest finds the first record with the largest timestamp. bound is the largest timestamp that the segment is said to
// have, possibly a marker's. If the record is that new or nearly so, the time index leads to it. Otherwise, or if bound
// is NoTimestamp, all headers are read.
func (s Search) Largest(bound int64) (found TimestampOffset, ok bool, err error) {
	best := s.Scanned.peakIn(s.From, s.UpTo)
	for _, guess := range [...]int64{bound, bound - markerDelayMs} {
		if guess <= best.largest || best.end >= s.UpTo {
			break
		}
		if found, ok, err = s.first(guess, true); err != nil {
			return found, false, err
		} else if ok {
			best = peak{stretch{s.From, found.Offset + 1, found.Timestamp}, found.Offset, true}
		}
	}
	if bound >= 0 && best.largest >= bound {
		best.end = max(best.end, s.UpTo)
	}
	if best.end < s.UpTo {
		err = s.extend(&best)
	}
	if err == nil && best.offset >= 0 && !best.exact {
		err = s.locate(&best)
	}
	if err != nil {
		return found, false, err
	}
	s.Scanned.notePeak(best)
	return TimestampOffset{Offset: best.offset, Timestamp: best.largest}, best.offset >= 0, nil
}

// extend reads the headers from the end of best on. It decodes only a batch that begins below From.
func (s Search) extend(best *peak) error {
	if _, err := s.Batches.SkipTo(NoTimestamp, best.end); err != nil {
		return err
	}
	for {
		place, err := s.Batches.Next()
		if err == io.EOF {
			best.end = s.UpTo
			return s.Batches.Confirm()
		} else if err != nil {
			return err
		}
		if place.NextOffset > s.UpTo {
			return s.Batches.Confirm()
		}
		switch largest := s.timestampOf(place); {
		case largest <= best.largest:
		case place.BaseOffset >= s.From:
			best.largest, best.offset, best.exact = largest, place.BaseOffset, false
		default:
			if err := s.largestInBatch(best); err != nil {
				return err
			}
		}
		best.end = max(best.end, place.NextOffset)
		if place.endsStep() {
			if err := s.save(place.Position, best.stretch); err != nil {
				return err
			}
			s.Scanned.notePeak(*best)
		}
	}
}

// locate finds the record of a peak whose batch is known.
func (s Search) locate(best *peak) error {
	_, err := s.Batches.SkipTo(NoTimestamp, best.offset)
	for place := (Place{}); err == nil && place.NextOffset <= best.offset; {
		place, err = s.Batches.Next()
	}
	if err != nil {
		return err
	}
	best.largest, best.offset = NoTimestamp, -1 // with header validation, the header may be wrong
	return s.largestInBatch(best)
}

func (s Search) largestInBatch(best *peak) error {
	batch, err := s.Batches.Load()
	if err != nil {
		return err
	}
	found, ok, err := s.Lookup.MaxTimestamp(batch, s.From)
	if ok && found.Timestamp > best.largest {
		best.largest, best.offset, best.exact = found.Timestamp, found.Offset, true
	}
	return err
}
