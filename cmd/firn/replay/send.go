package replay

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/records"
)

const (
	// transactionInterval is the time between commits, and so the delay for read_committed consumers of the target.
	transactionInterval = time.Second
	// stepsPerSecond is the number of portions in which a rate-limited replay sends each second's records, to avoid
	// bursts.
	stepsPerSecond = 10
)

// sender produces the remaining records of a plan to the target. It never commits progress past a selected record that
// has not been produced.
type sender struct {
	scan
	writer  *importer.Writer
	pace    *limit.Bytes
	due     time.Time // when the next commit is due
	changed bool      // there is progress since the last commit
	failure error     // the writer's error; nothing may be committed after it

	from            map[int32]int64 // where this run starts in each partition
	sent, sentBytes int64
}

// send commits the plan, and then copies its records. If anything but the writer fails, it still commits the records
// sent so far.
func (j *job) send(writer *importer.Writer) error {
	s := &sender{
		scan: scan{j, make(chan *chunk, spareChunks)}, writer: writer, pace: limit.NewBytes(float64(j.rate.perSecond)),
	}
	s.from = j.plan.pending()
	if err := s.commit(false); err != nil {
		return err
	}
	err := s.Run(s.take, s.tick)
	if s.failure == nil {
		err = cmp.Or(err, s.commit(err == nil))
	}
	return err
}

func (s *sender) take(c *chunk) error {
	if err := s.checkChunk(c); err != nil {
		return err
	}
	s.address(c)
	at, next, deleted := &s.plan.Spans[c.span], c.next, c.deleted
	// Check the source for lost records before this partition can be committed as done, because a later run checks only
	// unfinished partitions.
	if at.next < at.end && next >= at.end {
		if err := s.checkSource(map[int32]int64{at.partition: s.from[at.partition]}); err != nil {
			return err
		}
	}
	if len(c.records) == 0 {
		s.release(c)
	} else if err := s.produce(c, at); err != nil {
		return err
	}
	if deleted != nil {
		if err := s.skip(deleted.Range, "deleted (see `firn undo list`)"); err != nil {
			return err
		}
	}
	at.next, s.changed = next, true
	return nil
}

func (s *sender) produce(c *chunk, at *span) error {
	for rest := c.records; len(rest) > 0; {
		step, bytes, done := rest, c.size, func() { s.release(c) }
		if s.rate.perSecond > 0 {
			var cost int64
			step, bytes, cost = s.rate.step(rest)
			if err := s.await(cost); err != nil {
				return err
			}
			done = func() {} // do not reuse the chunk: it is sent in parts, which may still be in flight
		}
		rest, at.next, s.changed = rest[len(step):], step[len(step)-1].Offset+1, true
		s.sent, s.sentBytes = s.sent+int64(len(step)), s.sentBytes+bytes
		if s.failure = s.writer.Produce(step, done); s.failure != nil {
			return s.failure
		}
	}
	return nil
}

// step returns the records to send in the next rate-limiting step: the shortest non-empty prefix of all whose cost
// reaches perSecond/stepsPerSecond, or the whole slice. cost is their count or size, depending on the rate's unit.
func (r *rateFlag) step(all []kgo.Record) (first []kgo.Record, bytes, cost int64) {
	n := 0
	for ; n < len(all) && (n == 0 || cost < r.perSecond/stepsPerSecond); n++ {
		bytes += records.Size(&all[n])
		if cost++; r.inBytes {
			cost = bytes
		}
	}
	return all[:n], bytes, cost
}

// await waits until the rate limit allows cost. It keeps committing meanwhile, because the wait for a large record may
// exceed the transaction timeout.
func (s *sender) await(cost int64) error {
	for s.source.Ctx.Err() == nil {
		if err := s.tick(); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(s.source.Ctx, transactionInterval)
		_, err := s.pace.Spend(ctx, cost)
		if cancel(); err == nil {
			return nil
		}
	}
	return context.Cause(s.source.Ctx)
}

func (s *sender) tick() error {
	s.showProgress("sent", s.sent, s.sentBytes)
	if !s.changed || time.Now().Before(s.due) {
		return nil
	}
	return s.commit(false)
}

func (s *sender) commit(done bool) error {
	if s.failure = s.writer.Commit(s.plan.encode(), done); s.failure != nil {
		return s.failure
	}
	s.changed, s.due = false, time.Now().Add(transactionInterval)
	s.result.Records, s.result.Bytes, s.result.Missing, s.result.Done = s.sent, s.sentBytes, s.plan.Missing, done
	return nil
}
