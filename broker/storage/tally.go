package storage

import "io"

// Tally remembers where the records of a waiting fetch begin and end, so that counting them again after an append
// needs no read of the file. The zero value is ready for use. It belongs to one log and one goroutine at a time.
type Tally struct {
	requested int64 // the offset of the request
	offset    int64 // where the search begins: beyond requested if compaction left a hole at the end of its segment
	segment   *segment
	first     batchPlace // the first matching batch in segment
	upTo      int64
	end       int64 // the file position of offset upTo in segment
}

// resume returns the offset at which to continue the search for a request's records. It resets the tally if the
// requested offset has changed.
func (t *Tally) resume(offset int64) int64 {
	if t.requested != offset {
		*t = Tally{requested: offset, offset: offset}
	}
	return t.offset
}

// recentPlaces caches the batches that reads with a Tally last looked up in a segment, latest first. Four entries
// suffice: waiting fetches look up the batches at the high watermark and the last stable offset, before and after these
// advance.
type recentPlaces [4]batchPlace

// count returns the size of the records that a request with a Tally would read. As in Kafka, the size is capped at
// exactly MaxBytes, even if no batch ends there. With AtLeastOne, it is at least the size of the first batch.
func (l *Log) count(v *segmentView, req ReadRequest, offset int64, resident bool) (ReadResult, error) {
	if req.MaxBytes <= 0 && !req.AtLeastOne {
		return ReadResult{}, nil
	}
	t := req.Tally
	if t.segment != v.segment {
		first, err := l.locate(v, offset, resident)
		if err == io.EOF && v.nextBase >= 0 {
			t.offset = v.nextBase
		}
		if err != nil {
			return ReadResult{}, err
		}
		t.segment, t.first, t.upTo = v.segment, first, -1
	}
	if t.first.nextOffset > req.UpTo || t.first.size > int64(req.MaxBytes) && !req.AtLeastOne {
		return ReadResult{}, nil
	}
	if t.upTo != req.UpTo {
		next, err := l.locate(v, req.UpTo, resident)
		if err == io.EOF {
			next.position = v.size
		} else if err != nil {
			return ReadResult{}, err
		}
		t.upTo, t.end = req.UpTo, next.position
	}
	size := max(t.first.size, min(t.end-t.first.position, int64(req.MaxBytes)))
	return ReadResult{Size: int(size), Final: v.nextBase >= 0 && req.UpTo > v.nextBase}, nil
}

// locate returns the batch that contains an offset, or else the next batch, or io.EOF. It reads the file only if the
// batch is neither the newest nor in recentPlaces.
func (l *Log) locate(v *segmentView, offset int64, resident bool) (batchPlace, error) {
	if offset >= v.endOffset {
		return batchPlace{}, io.EOF
	}
	if v.newest.holds(offset) {
		return v.newest, nil
	}
	if place, found := l.recentPlace(v.segment, offset); found {
		return place, nil
	}
	var place batchPlace
	err := v.withIndexes(func() (err error) {
		place, err = v.search(offset, resident)
		return err
	})
	if err == nil {
		l.rememberPlace(v.segment, place)
	}
	return place, err
}

// search is like seek, but opens and releases the view itself.
func (v *segmentView) search(offset int64, resident bool) (batchPlace, error) {
	if err := v.open(); err != nil {
		return batchPlace{}, err
	}
	defer v.release()
	scan := v.segment.env.scan()
	defer v.segment.env.put(scan)
	scan.resident = resident
	return v.seek(scan, offset)
}

func (l *Log) recentPlace(s *segment, offset int64) (batchPlace, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.recent != nil {
		for _, place := range s.recent {
			if place.holds(offset) {
				return place, true
			}
		}
	}
	return batchPlace{}, false
}

func (l *Log) rememberPlace(s *segment, place batchPlace) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.recent == nil {
		s.recent = new(recentPlaces)
	}
	copy(s.recent[1:], s.recent[:])
	s.recent[0] = place
}
