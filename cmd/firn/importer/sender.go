package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/rowfile"
)

const (
	// A transaction is committed at this size or age. That keeps both the overhead and the work lost in a crash
	// small.
	defaultTransactionBytes = 64 << 20
	transactionInterval     = 5 * time.Second
	// maxDecoders limits the queue of chunks that are being decoded in parallel. This many saturate one producer.
	maxDecoders = 8
	// spareChunks limits the pool of reusable chunks to about what fits into the producer's buffer.
	spareChunks = 128
)

// sender imports one input. One goroutine splits the input into chunks, several decode the chunks in parallel, and one
// sends their records in input order.
type sender struct {
	*job
	in       *input
	producer *producer
	rejects  *rejects
	spare    chan *chunk

	at      position // position after the last row sent
	pending int64    // bytes of the open transaction
	notes   []string // warnings and parsing decisions about this input, for the command's result
}

// chunk is a piece of the input with its records. It is reused once they are all acknowledged.
type chunk struct {
	piece    rowfile.Piece
	decoded  chan struct{} // closed when the fields below are set
	records  []kgo.Record
	bytes    int64
	rejected []rejectedRow
	err      error // if set, the import stops without sending this chunk; io.EOF at the end of the input
}

// Run sends and commits all rows after s.at. If interrupt is canceled, it commits the rows sent so far and returns an
// error.
func (s *sender) Run(interrupt context.Context) error {
	ctx, cancel := context.WithCancel(interrupt)
	var running sync.WaitGroup
	defer func() {
		cancel()
		s.in.interrupt()
		running.Wait()
	}()
	s.spare = make(chan *chunk, spareChunks)
	chunks, after := make(chan *chunk, min(runtime.GOMAXPROCS(0), maxDecoders)), s.at.row
	running.Go(func() {
		for more := true; more; {
			c := s.cut(ctx, after)
			more = c.err == nil
			running.Go(func() { s.decode(c, after) })
			select {
			case chunks <- c:
			case <-ctx.Done():
				return
			}
		}
	})
	due := time.NewTicker(transactionInterval)
	defer due.Stop()
	var err error
	for err == nil && !s.at.Done {
		select {
		case c := <-chunks:
			<-c.decoded
			err = s.take(c)
		case <-due.C:
			err = s.commit()
		case <-ctx.Done():
			err = cmp.Or(s.commit(), ctx.Err())
		}
	}
	return err
}

// cut reads the next piece of the input into a chunk. The argument after is the number of the last row that an earlier
// run has imported; pieces that end at or before that row are skipped.
func (s *sender) cut(ctx context.Context, after int64) (c *chunk) {
	select {
	case c = <-s.spare:
	default:
		c = new(chunk)
	}
	c.decoded, c.records, c.rejected, c.bytes = make(chan struct{}), c.records[:0], nil, 0
	for {
		if c.err = cmp.Or(ctx.Err(), s.in.reader.Next(&c.piece)); c.err != nil || c.piece.Last() > after {
			return c
		}
	}
}

func (s *sender) decode(c *chunk, after int64) {
	defer close(c.decoded)
	if c.err != nil {
		return
	}
	m, now, reader := s.mapping, time.Now(), s.in.reader
	c.records = slices.Grow(c.records, c.piece.Len())
	c.err = reader.Decode(&c.piece, func(row *rowfile.Row) error {
		if row.Number <= after {
			return nil
		}
		with := c.records[:len(c.records)+1]
		record := &with[len(c.records)]
		err := m.apply(row, record)
		if err == nil {
			err = s.topic.reject(record, now)
		}
		if err != nil {
			c.rejected = append(c.rejected, newRejectedRow(reader, row, err))
			return nil
		}
		if err := s.topic.checkTopic(record, now); err != nil {
			return fmt.Errorf("%s %d: %w", reader.Unit(), row.Number, err)
		}
		if record.Topic = s.topic.name; record.Timestamp.IsZero() {
			record.Timestamp = now
		}
		c.records, c.bytes = with, c.bytes+records.Size(record)
		return nil
	})
}

// take saves a chunk's rejected rows and sends its records. It commits when the transaction reaches its size limit or
// the input ends.
func (s *sender) take(c *chunk) error {
	for _, text := range s.in.reader.Notes() {
		s.note(s.in.name + ": " + text)
		s.notes = append(s.notes, text)
	}
	if c.err == io.EOF {
		s.at.Done = true
		return s.commit()
	}
	if err := cmp.Or(c.err, s.topic.rejectSize(s.result.Bytes+s.pending+c.bytes)); err != nil {
		return errors.Join(err, s.commit())
	}
	if err := s.setAside(c); err != nil {
		return err
	}
	s.at.row, s.at.Records, s.pending = c.piece.Last(), s.at.Records+int64(len(c.records)), s.pending+c.bytes
	s.at.Marked += int64(len(c.records))
	err := s.producer.produce(c.records, func() {
		select {
		case s.spare <- c:
		default:
		}
	})
	s.progress.Tick(time.Now(), func(elapsed time.Duration) string {
		sent := s.result.Bytes + s.pending
		return fmt.Sprintf("file %d, %s %d: %s sent, %s", len(s.result.Files)+1, s.in.reader.Unit(), s.at.row,
			human.Bytes(sent), cli.PerSecond(sent, elapsed))
	})
	if err != nil || s.pending < int64(s.transactionBytes) {
		return err
	}
	return s.commit()
}

func (s *sender) setAside(c *chunk) (err error) {
	if len(c.rejected) == 0 {
		return nil
	}
	first := fmt.Sprintf("%s %d: %s", s.in.reader.Unit(), c.rejected[0].number(), c.rejected[0].Reason)
	if s.at.row == 0 && len(c.records) == 0 && !s.force {
		return errors.New("the topic accepts none of the first rows; " + first)
	}
	if s.at.Rejected == 0 {
		s.note(s.in.name + ": rejected " + first)
	}
	s.at.Rejected += int64(len(c.rejected))
	if s.at.RejectedBytes, err = s.rejects.write(c.rejected, s.at.RejectedBytes); err != nil {
		return fmt.Errorf("save a rejected row: %w; use --rejected to choose another directory", err)
	}
	return nil
}

// commit commits the transaction with the current position. It first syncs the file of rejected rows, because a resumed
// import does not process the rows before that position again.
func (s *sender) commit() error {
	if s.at == s.producer.committed {
		return nil
	}
	if err := s.rejects.sync(); err != nil {
		return err
	}
	if err := s.producer.commit(s.at); err != nil {
		return err
	}
	s.result.Bytes, s.pending = s.result.Bytes+s.pending, 0
	return nil
}

// report adds this input's committed counts and its warnings to the job's result. start is the position at which this
// run began.
func (s *sender) report(start position) {
	end := s.producer.committed
	file := importedFile{File: s.in.name, Format: s.in.reader.Format, Group: s.producer.group,
		Records: end.Records - start.Records, Earlier: start.Records, Rejected: end.Rejected, Done: end.Done}
	file.Notes, file.Doubts = append([]string{}, s.notes...), []rowfile.Doubt{}
	if !start.Done {
		file.Doubts = s.in.reader.Doubts()
	}
	for _, doubt := range file.Doubts {
		if doubt.Count > 1 { // the first occurrence was already reported
			s.note(fmt.Sprintf("%s: %d times in total: %s", s.in.name, doubt.Count, doubt.Reason))
		}
	}
	if file.Rejected > 0 {
		file.RejectedFile = s.rejects.name
	}
	s.result.Records += file.Records
	s.result.Earlier += file.Earlier
	s.result.Rejected += file.Rejected
	s.result.Files = append(s.result.Files, file)
}
