package record

import "sync"

// scanStepBytes is how often a Search saves its progress, and so about how much a repeated search reads again.
const scanStepBytes = 8 << 20

// Scanned keeps what searches have learned about the records of one segment. A segment's time index counts transaction
// markers, so it is of no use after a marker that is newer than the records around it. Scanned takes its place there,
// and lets a search that has timed out continue. It is safe for concurrent use, and its zero value is ready to use.
type Scanned struct {
	mu    sync.Mutex // guards the fields below; a leaf lock
	steps []stretch  // at most one for each scanStepBytes of the segment
	peak  peak
}

// stretch says that no record in the offsets [from, end) has a timestamp above largest.
type stretch struct{ from, end, largest int64 }

// peak is a stretch in which a record has the largest timestamp.
type peak struct {
	stretch
	offset int64 // of the first such record if exact is set, and otherwise of its batch; −1 if there is none
	exact  bool
}

// ScannedBytes returns the most memory that a Scanned uses for a segment of the given size.
func ScannedBytes(segmentBytes int64) int64 { return 80 + 2*24*(segmentBytes/scanStepBytes+1) }

// older returns the longest known stretch from an offset on whose records are older than timestamp. It may be empty.
func (s *Scanned) older(timestamp, from int64) stretch {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := stretch{from, from, NoTimestamp}
	for _, step := range s.steps {
		if step.from <= from && step.end > found.end && step.largest < timestamp {
			found.end, found.largest = step.end, step.largest
		}
	}
	return found
}

// note saves a stretch whose last batch is at position.
func (s *Scanned) note(position int64, seen stretch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := int(position / scanStepBytes)
	for len(s.steps) <= i {
		s.steps = append(s.steps, stretch{})
	}
	if old := s.steps[i]; seen.end > old.end || seen.from < old.from || seen.end == old.end && seen.largest < old.largest {
		s.steps[i] = seen
	}
}

// peakIn returns the known peak of the offsets that start at from, unless it is at or after upTo.
func (s *Scanned) peakIn(from, upTo int64) peak {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peak; p.from <= from && from < p.end && (p.offset < 0 || from <= p.offset && p.offset < upTo) {
		p.from = from
		return p
	}
	return peak{stretch: stretch{from, from, NoTimestamp}, offset: -1}
}

func (s *Scanned) notePeak(p peak) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peak = p
}
