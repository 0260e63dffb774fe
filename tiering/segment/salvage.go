package segment

import (
	"context"
	"io"
	"sort"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Salvage is like New, but accepts a corrupt local segment. The object contains the intact batches that overlap the
// tail's offset range, with rebuilt indexes, and lists the offsets of damaged batches in Lost. tail.DataBytes and
// tail.OffsetIndex must describe the whole local segment, though the index may be wrong or empty.
func Salvage(ctx context.Context, data io.ReaderAt, tail Tail) (*Object, error) {
	s := &salvager{ctx: ctx, data: data, tail: &tail, next: tail.IndexBaseOffset, kept: pieces{source: data}}
	if err := s.run(); err != nil {
		return nil, err
	}
	tail.DataBytes, tail.OffsetIndex, tail.TimeIndex, tail.Lost = s.kept.size, s.indexes.Offsets, s.indexes.Times, s.lost
	return New(ctx, &s.kept, tail)
}

// salvager scans a corrupt segment for intact batches.
type salvager struct {
	ctx  context.Context
	data io.ReaderAt
	tail *Tail

	window   []byte // buffered data, starting at windowAt
	windowAt int64
	next     int64             // the offset after the last intact batch
	epoch    kafka.LeaderEpoch // the leader epoch of the last intact batch
	skipped  bool              // whether bytes were skipped since the last intact batch

	kept    pieces
	indexes Indexes
	lost    []Lost
}

func (s *salvager) run() error {
	for position, aligned := int64(0), true; position < s.tail.DataBytes; {
		header, found, err := s.header(position)
		if found && !aligned {
			found, err = s.leadsToBoundary(position)
		}
		if found {
			found, err = s.hasChecksum(position, header)
		}
		if err != nil {
			return err
		}
		aligned = found
		if !found {
			position, s.skipped = position+1, true
			continue
		}
		if found, err = s.isInOrder(position, header); err != nil {
			return err
		}
		if found {
			if found, err = s.hasEpoch(position, header); err != nil {
				return err
			}
		}
		if found {
			s.keep(position, header)
		}
		position, s.skipped = position+int64(header.Size()), !found
	}
	s.loseUpTo(s.tail.EndOffset)
	return nil
}

// read returns size bytes of the segment at position. They are valid until the next call.
func (s *salvager) read(position, size int64) ([]byte, error) {
	if position < s.windowAt || position+size > s.windowAt+int64(len(s.window)) {
		want := min(max(size, scanBufferBytes), s.tail.DataBytes-position)
		if int64(cap(s.window)) < want {
			s.window = make([]byte, want)
		}
		s.window, s.windowAt = s.window[:want], position
		if err := s.ctx.Err(); err != nil {
			return nil, err
		}
		if err := readFull(s.data, s.window, position); err != nil {
			return nil, err
		}
	}
	return s.window[position-s.windowAt:][:size], nil
}

// header returns a copy of the header at a position, if a batch of this segment could start there.
func (s *salvager) header(position int64) (header record.Batch, found bool, err error) {
	if s.tail.DataBytes-position < record.HeaderSize {
		return nil, false, nil
	}
	if header, err = s.read(position, record.HeaderSize); err != nil {
		return nil, false, err
	}
	if header.BaseOffset() < s.next || header.BaseOffset() >= s.tail.EndOffset || header.LastOffsetDelta() < 0 ||
		header.NextOffset() > s.tail.EndOffset || !s.fits(position, header) {
		return nil, false, nil
	}
	return append(record.Batch(nil), header...), true, nil
}

// fits reports whether the batch header at position declares a valid length that does not extend past the data.
func (s *salvager) fits(position int64, header []byte) bool {
	size, err := record.SizeOf(header)
	return err == nil && int64(size) <= s.tail.DataBytes-position
}

func (s *salvager) hasChecksum(position int64, header record.Batch) (bool, error) {
	batch, err := s.read(position, int64(header.Size()))
	return err == nil && record.Batch(batch).VerifyCRC() == nil, err
}

// leadsToBoundary reports whether following the batch lengths from position leads to an indexed position or to the end
// of the data. This rejects a valid-looking batch that is embedded in a record's value.
func (s *salvager) leadsToBoundary(position int64) (bool, error) {
	for entries := s.tail.offsetEntries(); position < s.tail.DataBytes; {
		at := sort.Search(entries, func(i int) bool { return s.tail.offsetEntry(i).position >= position })
		if at < entries && s.tail.offsetEntry(at).position == position {
			return true, nil
		}
		if s.tail.DataBytes-position < record.HeaderSize {
			return false, nil
		}
		header, err := s.read(position, record.HeaderSize)
		if err != nil || !s.fits(position, header) {
			return false, err
		}
		position += int64(record.Batch(header).Size())
	}
	return true, nil
}

// isInOrder reports whether a batch's base offset, which the CRC does not cover, is plausible. A base offset that
// leaves a gap is considered corrupt if the following batch is intact and starts before this one ends.
func (s *salvager) isInOrder(position int64, header record.Batch) (bool, error) {
	if header.BaseOffset() == s.next {
		return true, nil
	}
	position += int64(header.Size())
	following, found, err := s.header(position)
	if !found || following.BaseOffset() >= header.NextOffset() {
		return true, err
	}
	intact, err := s.hasChecksum(position, following)
	return !intact, err
}

// hasEpoch reports whether a batch's leader epoch, which the CRC does not cover, matches the log's epoch history or an
// adjacent batch. It also returns true if the history has no epoch for the batch's offset.
func (s *salvager) hasEpoch(position int64, header record.Batch) (bool, error) {
	epoch, known := header.LeaderEpoch(), s.tail.LeaderEpochs.At(header.BaseOffset())
	if known == kafka.NoLeaderEpoch || epoch == known || s.next > s.tail.IndexBaseOffset && epoch == s.epoch {
		return true, nil
	}
	following, found, err := s.header(position + int64(header.Size()))
	return found && following.LeaderEpoch() == epoch, err
}

func (s *salvager) keep(position int64, header record.Batch) {
	s.epoch = header.LeaderEpoch()
	s.loseUpTo(header.BaseOffset())
	if s.next = header.NextOffset(); s.next > s.tail.BaseOffset {
		s.indexes.Add(header, s.kept.size, s.tail.IndexBaseOffset)
		s.kept.add(extent{position, int64(header.Size())})
	}
}

// loseUpTo marks the offsets from the last intact batch up to end as lost, if any bytes were skipped since that batch.
func (s *salvager) loseUpTo(end int64) {
	if base := max(s.next, s.tail.BaseOffset); s.skipped && base < end {
		s.lost = append(s.lost, Lost{BaseOffset: base, EndOffset: end})
	}
}

// pieces is an io.ReaderAt over the concatenation of several byte ranges of source.
type pieces struct {
	source  io.ReaderAt
	extents []extent
	size    int64
}

func (p *pieces) add(next extent) {
	p.size += next.size
	if last := len(p.extents) - 1; last >= 0 && p.extents[last].position+p.extents[last].size == next.position {
		p.extents[last].size += next.size
		return
	}
	p.extents = append(p.extents, next)
}

func (p *pieces) ReadAt(dst []byte, position int64) (n int, err error) {
	for _, piece := range p.extents {
		if position >= piece.size {
			position -= piece.size
			continue
		}
		part := dst[n:][:min(int64(len(dst)-n), piece.size-position)]
		if err := readFull(p.source, part, piece.position+position); err != nil {
			return n, err
		}
		if n, position = n+len(part), 0; n == len(dst) {
			return n, nil
		}
	}
	return n, io.EOF
}
