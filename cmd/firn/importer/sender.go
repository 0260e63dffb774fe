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

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/rowfile"
)

const (
	// A transaction is committed at this size or age. That keeps both the overhead and the work lost in a crash
	// small.
	defaultTransactionBytes = 64 << 20
	transactionInterval     = 5 * time.Second
	// maxDecoders limits the queue of chunks that are being decoded in parallel. This many saturate one producer.
	maxDecoders = 8
)

// sender imports inputs in transactions that span them. One goroutine splits the inputs into chunks, several decode the
// chunks in parallel, and one sends their records in input order.
type sender struct {
	*job
	producer *producer // nil in a dry run
	spare    sync.Pool // of *chunk

	current  *input // the input of the last chunk taken
	number   int    // of the current input among those to send, from 1
	rejects  rejects
	moved    []*input  // the inputs whose progress the open transaction commits
	pending  int64     // bytes of the open transaction
	lastTime time.Time // the timestamp of the last record; if it is zero, the producer takes the current time
	wrote    bool      // the run has produced a record
}

func (j *job) send(ctx context.Context, p *producer, inputs []*input) error {
	j.settleDoubt()
	if len(inputs) == 0 {
		return nil
	}
	for _, in := range inputs {
		in.at = in.start.reopened()
		if in.stream != nil {
			j.samples.Apply(in.reader)
		}
		if p != nil && in.start.records > 0 {
			p.written = p.written.join(in.page.marks)
		}
	}
	s := &sender{job: j, producer: p, lastTime: j.sent.lastTime, spare: sync.Pool{New: func() any { return new(chunk) }}}
	defer s.rejects.close()
	err := s.Run(ctx, inputs)
	if err == nil {
		return nil
	}
	j.stoppedAt, j.stoppedUnit = cmp.Or(s.current, inputs[0]), ""
	if in := j.stoppedAt; in.reader != nil {
		in.collectDoubts()
		j.stoppedUnit = in.reader.Unit()
	}
	return fmt.Errorf("%s: %w", j.stoppedAt.name, err)
}

// reportStop says how far a failed run has come.
func (j *job) reportStop() {
	in := j.stoppedAt
	if in == nil || j.stoppedUnit == "" {
		return
	}
	j.reportDoubts(in)
	if in.stream == nil && in.committed.row > 0 && !j.dryRun {
		condition := "the rows up to it are unchanged"
		if in.page != nil && in.page.single {
			condition = "the whole file is unchanged. If it is damaged, import only the rest of the repaired file"
		}
		j.note(fmt.Sprintf("%s: imported up to %s %d; the same command resumes from there if %s", in.name,
			j.stoppedUnit, in.committed.row, condition))
	}
}

// Run sends and commits the remaining rows of the inputs. If interrupt is canceled, it commits the rows sent so far and
// returns an error.
func (s *sender) Run(interrupt context.Context, inputs []*input) error {
	ctx, cancel := context.WithCancel(interrupt)
	var running sync.WaitGroup
	defer fetchAhead(ctx, inputs)()
	defer func() {
		cancel()
		for _, in := range inputs {
			if in.stream != nil {
				in.interrupt()
			}
		}
		running.Wait()
	}()
	chunks := make(chan *chunk, 2*min(runtime.GOMAXPROCS(0), maxDecoders))
	running.Go(func() { s.cutInputs(ctx, inputs, chunks, &running) })
	due := time.NewTicker(transactionInterval)
	defer due.Stop()
	var err error
	for last := inputs[len(inputs)-1]; err == nil && !last.at.done; {
		select {
		case c := <-chunks:
			c.decoded.Wait()
			err = s.takeInParts(ctx, c)
		case <-due.C:
			err = s.commit(false)
		case <-ctx.Done():
			err = cmp.Or(s.commit(false), ctx.Err())
		}
	}
	if err != nil {
		return err
	}
	return s.commit(s.wrote)
}

// takeInParts takes a chunk in parts that fit the room in the transaction, and commits when none is left.
func (s *sender) takeInParts(ctx context.Context, c *chunk) error {
	if s.dryRun {
		return s.take(c)
	}
	for ctx.Err() == nil {
		if room := s.producer.room(); room > 0 {
			part := c.split(room)
			if err := s.take(part); err != nil || part == c {
				return err
			}
		} else if s.producer.broken != nil {
			return s.producer.broken
		} else if err := s.commit(false); err != nil {
			return err
		}
	}
	return cmp.Or(s.commit(false), ctx.Err())
}

// take saves a chunk's rejected rows and sends its records. It commits when the transaction reaches its size limit, and
// before it returns an error of the input.
func (s *sender) take(c *chunk) error {
	in := c.in
	at, err := s.advance(c)
	if errors.Is(err, rowfile.ErrCorrupt) && in.at.row > in.committed.row && !s.dryRun {
		return err // the rows in the open transaction may be wrong, so it is aborted
	}
	if err != nil {
		// Wait until the commit is visible: the next run looks for a renamed file before it fences this one.
		return errors.Join(err, s.commit(s.wrote))
	}
	in.at = at
	if len(s.moved) == 0 || s.moved[len(s.moved)-1] != in {
		s.moved = append(s.moved, in)
	}
	if at.done {
		s.reuse(c)
		return nil
	}
	s.pending += c.bytes
	if err := s.produce(c); err != nil {
		return err
	}
	s.progress.Tick(time.Now(), func(elapsed time.Duration) string {
		sent, verb := s.sent.bytes+s.pending, "sent"
		if s.dryRun {
			verb = "read"
		}
		return fmt.Sprintf("file %d, %s %d: %s %s, %s", s.number, in.reader.Unit(), at.row, human.Bytes(sent), verb,
			cli.PerSecond(sent, elapsed))
	})
	if s.pending < int64(s.transactionBytes) {
		return nil
	}
	return s.commit(false)
}

// advance returns the progress of a chunk's input after that chunk.
func (s *sender) advance(c *chunk) (progress, error) {
	in, at := c.in, c.in.at
	if in != s.current {
		s.current, s.number = in, s.number+1
		if in.reader == nil { // it could not be opened
			return at, c.err
		}
		if err := s.enter(in, c.err == nil); err != nil {
			return at, err
		}
	}
	for _, text := range in.reader.Notes() {
		if !slices.Contains(in.notes, text) { // a retry reads the input again
			s.note(in.name + ": " + text)
			in.notes = append(in.notes, text)
		}
	}
	if c.err == io.EOF {
		at.done = true
		return at, s.leave(in)
	}
	if c.err != nil {
		return at, c.err
	}
	if err := s.topic.rejectSize(s.sent.bytes + s.pending + c.bytes); err != nil {
		return at, err
	}
	last, err := s.followChunk(c, at.origin)
	if err != nil {
		return at, err
	}
	at.origin = last
	if c.first {
		at.head, at.first = c.firstSum, c.firstRecord
	}
	if at.cut { // the row was not the last after all
		at.sum, at.rejectedBytes = at.sum+s.rejects.cutSum, s.rejects.size
	}
	at.row, at.sum, at.records, at.cut = c.last, at.sum+c.sum, at.records+int64(len(c.records)), false
	if len(c.rejected) == 0 {
		return at, nil
	}
	return s.setAside(c, at)
}

// enter begins an input.
func (s *sender) enter(in *input, hasRows bool) error {
	s.rejects = rejects{}
	switch {
	case s.recovery.retrying:
	case in.start.row > 0:
		s.note(fmt.Sprintf("%s: resuming after %s %d", in.name, in.reader.Unit(), in.start.row))
	case in.stream != nil && !s.dryRun:
		s.note(in.name + " is not a file, so this import cannot resume after a failure")
	}
	if !hasRows {
		return nil
	}
	return s.checkLayout(in)
}

// leave ends an input. It syncs the file of rejected rows, because the commit that follows relies on it.
func (s *sender) leave(in *input) error {
	if in.at.row == 0 && in.at.rejected == 0 {
		s.note(in.name + ": it has no rows")
	}
	in.collectDoubts()
	s.reportDoubts(in)
	in.close()
	for _, f := range in.files {
		f.kept = nil
	}
	defer s.rejects.close()
	return s.rejects.sync()
}

// collectDoubts adds the reader's doubts to those of earlier attempts. These have partly read the same rows, so the
// highest count stands.
func (in *input) collectDoubts() {
	for _, doubt := range in.reader.Doubts() {
		at := slices.IndexFunc(in.doubts, func(d rowfile.Doubt) bool {
			return d.Column == doubt.Column && d.Reason == doubt.Reason
		})
		if at < 0 {
			in.doubts = append(in.doubts, doubt)
		} else {
			in.doubts[at].Count = max(in.doubts[at].Count, doubt.Count)
		}
	}
}

func (j *job) reportDoubts(in *input) {
	for _, doubt := range in.doubts {
		if doubt.Count > 1 { // the first occurrence was already reported
			j.note(fmt.Sprintf("%s: %d times in total: %s", in.name, doubt.Count, doubt.Reason))
		}
	}
}

// setAside saves a chunk's rejected rows, and adds them to the progress at.
func (s *sender) setAside(c *chunk, at progress) (_ progress, err error) {
	in := c.in
	first := fmt.Sprintf("%s %d: %s", in.reader.Unit(), c.rejected[0].number(), c.rejected[0].Reason)
	if at.records == 0 && c.first && !s.toleratesBadStart(in) {
		return at, errors.New("the topic accepts none of the first rows (--force continues anyway); " + first)
	}
	if at.rejected == 0 {
		s.note(in.name + ": rejected " + first)
	}
	at.rejected += int64(len(c.rejected))
	var beforeLast int64
	if !s.dryRun {
		s.rejects.name = rejectedName(in, s.rejected)
		if beforeLast, at.rejectedBytes, err = s.rejects.write(c.rejected, at.rejectedBytes); err != nil {
			return at, fmt.Errorf("save a rejected row: %w; use --rejected to choose another directory", err)
		}
	}
	if c.rejected[len(c.rejected)-1].number() == at.row && (in.page == nil || !in.page.single) {
		at.cut, at.row, at.sum, at.rejectedBytes, s.rejects.cutSum = true, at.row-1, at.sum-c.lastSum, beforeLast, c.lastSum
	}
	return at, nil
}

func (s *sender) produce(c *chunk) error {
	if s.dryRun {
		for i := range c.records {
			s.sent.add(&c.records[i])
		}
		s.reuse(c)
		return nil
	}
	for i := 0; i < len(c.records) && s.mapping.time != noField; i++ {
		// With --time, only a sink's tombstone has no timestamp. Today's would misdirect every seek in old history.
		if record := &c.records[i]; record.Timestamp.IsZero() {
			record.Timestamp = s.lastTime
		}
		s.lastTime = c.records[i].Timestamp
	}
	var l *ledger
	s.wrote = s.wrote || len(c.records) > 0
	if c.in.page != nil {
		l = c.in.page.ledger
	}
	return s.producer.produce(l, c.records, func() { s.reuse(c) })
}

// commit commits the transaction with the progress of its inputs. It first syncs the file of rejected rows, because a
// resumed import does not process the rows before that progress again.
func (s *sender) commit(last bool) error {
	if len(s.moved) == 0 && !last {
		return nil
	}
	var pages []*page
	for _, in := range s.moved {
		if in.page != nil {
			in.entry.progress, in.entry.format = in.at, in.format
			if !slices.Contains(pages, in.page) {
				pages = append(pages, in.page)
			}
		}
	}
	if !s.dryRun {
		ledgers := make([]*ledger, len(pages))
		for i, g := range pages {
			ledgers[i] = g.prepare(s.runName)
		}
		if err := s.rejects.sync(); err != nil {
			return err
		}
		if err := s.producer.commit(ledgers, last); err != nil {
			if n := len(s.moved); n > 0 {
				s.doubt = &doubtfulCommit{s.moved[n-1], s.moved[n-1].at, s.pending, s.lastTime}
			}
			return err
		}
	}
	for _, in := range s.moved {
		in.committed = in.at
	}
	s.sent.lastTime = s.lastTime
	s.sent.bytes, s.pending, s.moved = s.sent.bytes+s.pending, 0, s.moved[:0]
	return nil
}
