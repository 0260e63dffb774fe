package replay

import (
	"cmp"
	"errors"
	"time"

	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/records"
)

const (
	// transactionInterval is the time between commits, and so the delay for read_committed consumers of the target.
	transactionInterval = time.Second
	// A merge writes to all partitions in each transaction, and each gets a marker. So it commits less often if that
	// would be more than markersPerSecond, but at least every longestTransaction. --speed needs steady commits.
	markersPerSecond, longestTransaction = 200, 10 * time.Second
	// A merge into at least wideMerge partitions sends its records in rounds that fit into the producer's buffer.
	wideMerge, roundBytes, roundRecords = 32, 11 << 20, 48_000
	// keepAliveInterval is how often a waiting replay commits its position again, which would otherwise expire.
	keepAliveInterval = time.Minute
)

// tally describes the records that this run has sent.
type tally struct {
	records, bytes int64
	disorder       disorder
}

// sender produces the remaining records of a plan to the target. It never commits progress past a selected record that
// has not been produced.
type sender struct {
	scan
	from     map[int32]int64 // where this run starts in each partition
	width    int             // the number of target partitions that a merge writes to
	interval time.Duration   // between commits
	bucket   *limit.Bytes    // enforces --rate
	pace     *pace
	estimate estimate

	// The state of the current writer.
	writer     *importer.Writer
	lastCommit time.Time
	changed    bool  // there is progress since the last commit
	failure    error // the writer's error; nothing may be committed after it

	sent, flushed, committed tally
	attempted                tally // what the last commit covers, which may have taken effect although it failed
}

func (j *job) newSender(scratch *scratch) *sender {
	s := &sender{
		scan: j.newScan(scratch), from: j.plan.pending(), interval: transactionInterval,
		bucket: limit.NewBytes(float64(j.rate.perSecond)), pace: newPace(j.lead, float64(j.speed), j.follower != nil),
	}
	if last := j.sender; last != nil { // it has finished an earlier run's window
		s.sent, s.flushed, s.committed, s.attempted = last.committed, last.committed, last.committed, last.committed
	}
	if scratch != nil {
		s.width = cmp.Or(int(j.plan.Repartition), len(s.from))
	}
	if j.speed == 0 {
		s.interval = min(max(time.Duration(s.width)*time.Second/markersPerSecond, transactionInterval), longestTransaction)
	}
	return s
}

// recover takes the progress from a writer that replaces a failed one.
func (s *sender) recover(writer *importer.Writer) (err error) {
	inOrder := s.plan.InOrder // this run may not have committed it yet
	if writer.State == "" {
		s.plan.rewind()
	} else if s.plan, err = parsePlan(writer.State); err != nil {
		return err
	}
	s.plan.InOrder = inOrder
	count, done := writer.Committed()
	if writer.Lost {
		s.note("the target has lost all records of this replay, so they are sent again")
		s.plan.restart()
		s.from, s.result.Earlier, s.committed = s.plan.pending(), 0, tally{}
		err = s.prepare()
	} else if count == s.result.Earlier+s.attempted.records {
		s.committed = s.attempted
	}
	s.sent, s.attempted = s.committed, s.committed
	s.publish(done)
	return err
}

// send commits the plan, and then copies its records. If anything but the writer fails, it still commits the records
// sent so far.
func (s *sender) send(writer *importer.Writer) error {
	s.writer, s.failure = writer, nil
	s.pace.restart(writer.Ends())
	// A wait for the group does not renew the pin, which blocks erasures. So the pin expires after --lease without
	// progress. Erasures may then have changed what was read ahead, so that is read again.
	tick := func() error { return cmp.Or(s.tick(), s.source.Pin.Renew(s.source.Ctx)) }
	err := s.commit(false)
	for err == nil {
		if err = s.Run(s.take, tick); !errors.Is(err, reader.ErrPinExpired) {
			break
		}
		if err = s.commit(false); err == nil {
			err = s.prepare()
		}
	}
	if s.failure == nil {
		err = cmp.Or(err, s.commit(err == nil))
	}
	return err
}

func (s *sender) take(c *chunk) error {
	if err := s.checkChunk(c); err != nil {
		return err
	}
	if err := s.translate(s.route(), c.records); err != nil {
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
	} else if err := s.produce(c); err != nil {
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

// produce sends the records of a chunk, in as many steps as the rate, the pace and the size of transactions require.
func (s *sender) produce(c *chunk) error {
	for first, all := 0, len(c.records); first < all; {
		end, err := s.awaitStep(c, first)
		if err != nil {
			return err
		}
		step, done := c.records[first:end], func() {}
		if len(step) == all { // otherwise do not reuse the chunk, because other parts may still be in flight
			done = func() { s.release(c) }
		}
		for i, from := range c.origins[first:end] {
			s.plan.Spans[from.span].next, s.sent.bytes = from.offset+1, s.sent.bytes+records.Size(&step[i])
		}
		s.sent.records, s.changed, first = s.sent.records+int64(len(step)), true, end
		if s.failure = s.writer.Produce(step, done); s.failure == nil && s.endsRound() {
			s.failure, s.flushed = s.writer.Flush(), s.sent
		}
		if s.failure != nil {
			return s.failure
		}
	}
	return nil
}

// endsRound reports whether a wide merge has nearly filled the producer's buffer. A full buffer would send each
// partition's records as soon as any space is free, in batches that keep getting smaller.
func (s *sender) endsRound() bool {
	return s.width >= wideMerge &&
		(s.sent.bytes-s.flushed.bytes >= roundBytes || s.sent.records-s.flushed.records >= roundRecords)
}

func (s *sender) tick() error {
	s.showProgress("sent", s.sent.records, s.sent.bytes, func() time.Duration {
		return s.estimate.left(s.position(), time.Now())
	})
	if idle := time.Since(s.lastCommit); idle < s.interval || !s.changed && idle < keepAliveInterval {
		return nil
	}
	return s.commit(false)
}

func (s *sender) commit(done bool) error {
	s.attempted, s.writer.Source = s.sent, s.source.TopicID.String()
	if s.failure = s.writer.Commit(s.plan.encode(), done); s.failure != nil {
		return s.failure
	}
	if s.sent.records > s.committed.records && s.follower != nil {
		s.pace.committed(s.writer.Ends())
	} else if s.changed && s.follower == nil && !done {
		s.noteEstimate()
	}
	s.changed, s.lastCommit, s.flushed, s.committed = false, time.Now(), s.sent, s.sent
	s.publish(done)
	return nil
}

// publish puts what is committed into the result.
func (s *sender) publish(done bool) {
	r, t := &s.result, &s.committed
	r.Records, r.Bytes, r.Missing, r.Done = t.records, t.bytes, s.plan.Missing, done
	r.OutOfOrder = t.disorder.late.count + t.disorder.early.count
}
