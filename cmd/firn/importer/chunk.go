package importer

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/rowfile"
)

// chunk is a piece of an input with its records. It is reused once they are all acknowledged.
type chunk struct {
	in       *input
	piece    rowfile.Piece
	decoded  sync.WaitGroup // done when the fields below are set
	records  []kgo.Record
	ends     []rowEnd // by record
	bytes    int64
	last     int64 // the number of the last row
	shared   bool  // it was split, so its memory is not reused
	rejected []rejectedRow
	// sum is the checksum of the rows, and the others are those of the first and the last row.
	sum, firstSum, lastSum uint32
	firstRecord            uint32 // with first: see progress.first
	first                  bool   // the chunk has the first rows of its input
	err                    error  // if set, this chunk is not sent; io.EOF at the end of the input
}

// rowEnd is the number of a record's row, with the checksum of its chunk's rows up to it.
type rowEnd struct {
	row    int64
	sum    uint32
	origin origin
}

// split removes the first rows from the chunk, until their records have room bytes, and returns them. If that takes all
// its records, it returns the chunk itself.
func (c *chunk) split(room int64) *chunk {
	if c.err != nil || c.bytes <= room {
		return c
	}
	n, bytes := 0, int64(0)
	for ; bytes < room; n++ {
		bytes += records.Size(&c.records[n])
	}
	if n == len(c.records) {
		return c
	}
	end := c.ends[n-1]
	rejected, _ := slices.BinarySearchFunc(c.rejected, end.row, func(r rejectedRow, row int64) int {
		return cmp.Compare(r.number(), row)
	})
	head := &chunk{in: c.in, records: c.records[:n], ends: c.ends[:n], bytes: bytes, rejected: c.rejected[:rejected],
		last: end.row, sum: end.sum, firstSum: c.firstSum, firstRecord: c.firstRecord, first: c.first, shared: true}
	c.records, c.ends, c.bytes, c.rejected = c.records[n:], c.ends[n:], c.bytes-bytes, c.rejected[rejected:]
	c.sum, c.first, c.shared = c.sum-end.sum, false, true
	for i := range c.ends {
		c.ends[i].sum -= end.sum
	}
	return head
}

func (s *sender) reuse(c *chunk) {
	if !c.shared {
		s.spare.Put(c)
	}
}

// cutInputs splits the inputs into chunks in their order, and starts to decode each. It stops after an error.
func (s *sender) cutInputs(ctx context.Context, inputs []*input, chunks chan<- *chunk, running *sync.WaitGroup) {
	for _, in := range inputs {
		for err, first := error(nil), in.start.row == 0; err != io.EOF; first = false {
			c := s.cut(ctx, in)
			if err, c.first = c.err, first; err == nil {
				c.decoded.Add(1)
				running.Go(func() { s.decode(c) })
			}
			select {
			case chunks <- c:
			case <-ctx.Done():
				return
			}
			if err != nil && err != io.EOF {
				return
			}
		}
	}
}

// cut reads the next piece of an input into a chunk. It skips the pieces that an earlier run has imported.
func (s *sender) cut(ctx context.Context, in *input) (c *chunk) {
	c, _ = s.spare.Get().(*chunk)
	c.in, c.records, c.rejected, c.bytes, c.sum, c.err = in, c.records[:0], nil, 0, 0, nil
	if in.reader == nil {
		c.err = s.open(ctx, in)
	}
	for c.err == nil {
		c.err = ctx.Err()
		if c.err == nil {
			c.err = in.reader.Next(&c.piece)
		}
		if c.err == nil && c.piece.Last() > in.start.row {
			break
		}
	}
	return c
}

func (s *sender) decode(c *chunk) {
	defer c.decoded.Done()
	m, now, in, castagnoli := s.mapping, time.Now(), c.in, crc32.MakeTable(crc32.Castagnoli)
	c.records, c.ends, c.last = slices.Grow(c.records, c.piece.Len()), c.ends[:0], c.piece.Last()
	c.firstRecord = 0
	var fields fieldCheck
	c.err = in.reader.Decode(&c.piece, func(row *rowfile.Row) error {
		if row.Number <= in.start.row {
			return nil
		}
		c.lastSum = rowSum(castagnoli, row)
		c.sum += c.lastSum
		if c.first {
			fields.add(row)
			if len(c.records)+len(c.rejected) == 0 {
				c.firstSum = c.lastSum
			}
		}
		if c.first && len(c.records) < checkedRows {
			if err := s.checkPlain(in, row); err != nil {
				return err
			}
		}
		with := c.records[:len(c.records)+1]
		record := &with[len(c.records)]
		err := m.apply(in, row, record)
		if err == nil {
			err = s.topic.reject(record, now)
		}
		if err != nil {
			c.rejected = append(c.rejected, newRejectedRow(in.reader, row, err))
			return nil
		}
		if err := s.topic.checkTopic(record, now); err != nil {
			return fmt.Errorf("%s %d: %w", in.reader.Unit(), row.Number, err)
		}
		record.Topic = s.topic.name
		if record.Timestamp.IsZero() && !s.dryRun && m.time == noField {
			record.Timestamp = now
		}
		if len(c.records) == 0 && len(c.rejected) < openingRows {
			c.firstRecord = textSum(castagnoli, row)
		}
		c.records, c.bytes = with, c.bytes+records.Size(record)
		c.ends = append(c.ends, rowEnd{row.Number, c.sum, in.originOf(row)})
		return s.checkDumpTopic(in, row)
	})
	if c.err == nil {
		c.err = s.checkFields(in, &fields)
	}
}
