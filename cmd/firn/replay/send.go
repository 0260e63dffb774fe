package replay

import (
	"cmp"
	"errors"
	"time"

	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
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

func (t *tally) add(size int64) { t.records, t.bytes = t.records+1, t.bytes+size }

// sender produces the remaining records of the plans to the targets. It never commits progress past a selected record
// that has not been produced.
type sender struct {
	*job
	reading  *scan.Scan
	lanes    []lane        // of the running scan
	width    int           // the number of target partitions that a merge writes to
	interval time.Duration // between commits
	bucket   *limit.Bytes  // enforces --rate
	pace     *pace
	estimate estimate

	// The state of the current writer.
	writer      *importer.Writer
	lastCommit  time.Time
	changed     bool  // there is progress since the last commit
	uncommitted bool  // it includes records
	unflushed   tally // the current round
	failure     error // the writer's error; nothing may be committed after it
}

func (j *job) newSender(scratch *scan.Scratch) *sender {
	s := &sender{
		job: j, reading: scan.New(scratch, j.lead, j.began), interval: transactionInterval,
		bucket: limit.NewBytes(float64(j.rate.perSecond)), pace: newPace(j.lead, float64(j.speed), j.follower != nil),
	}
	widths := map[string]int{}
	for _, r := range j.routes {
		r.starts = r.plan.pending()
		if scratch != nil {
			widths[r.to] = max(widths[r.to], cmp.Or(int(r.plan.Repartition), len(r.starts)))
		}
	}
	for _, width := range widths {
		s.width += width
	}
	if j.speed == 0 {
		s.interval = min(max(time.Duration(s.width)*time.Second/markersPerSecond, transactionInterval), longestTransaction)
	}
	return s
}

// recover takes the progress from a writer that replaces a failed one.
func (r *route) recover() (err error) {
	inOrder := r.plan.InOrder // this run may not have committed it yet
	if r.position.State == "" {
		r.plan.rewind()
	} else if r.plan, err = parsePlan(r.position.State); err != nil {
		return err
	}
	r.plan.InOrder = inOrder
	count, done := r.position.Committed()
	if r.position.Lost {
		r.note("the target has lost all records of this replay, so they are sent again")
		r.plan.restart()
		r.starts, r.result.Earlier, r.committed = r.plan.pending(), 0, tally{}
		err = r.prepare()
	} else if count == r.result.Earlier+r.attempted.records {
		r.committed = r.attempted
	}
	r.sent, r.attempted = r.committed, r.committed
	r.publish(done)
	return err
}

// send commits the plans, and then copies their records. If anything but the writer fails, it still commits the
// records sent so far.
func (s *sender) send(writer *importer.Writer) error {
	s.writer, s.failure, s.uncommitted = writer, nil, false
	s.pace.restart(writer.Ends())
	// A wait for the group does not renew the pins, which block erasures. So a pin expires after --lease without
	// progress. Erasures may then have changed what was read ahead, so that is read again.
	tick := func() error {
		tickErr := s.tick()
		renewErr := s.renewPins()
		return cmp.Or(tickErr, renewErr)
	}
	err := s.commit(false)
	for err == nil {
		var spans []scan.Span
		s.lanes, spans = lanesOf(s.routes)
		if err = s.reading.Run(s.ctx, spans, s.take, tick); !errors.Is(err, reader.ErrPinExpired) {
			break
		}
		if err = s.commit(false); err == nil {
			err = each(s.routes, (*route).prepare)
		}
	}
	if s.failure == nil {
		commitErr := s.commit(err == nil)
		err = cmp.Or(err, commitErr)
	}
	return err
}

func (s *sender) take(c *scan.Chunk) error {
	if err := checkChunk(c, s.lanes); err != nil {
		return err
	}
	if err := s.translate(c, s.lanes); err != nil {
		return err
	}
	for i, from := range c.Origins {
		s.lanes[from.Span].route.address(&c.Records[i])
	}
	r, at, next, deleted := s.lanes[c.Span].route, s.lanes[c.Span].span, c.Next, c.Deleted
	// Check the source for lost records before this partition can be committed as done, because a later run checks only
	// unfinished partitions.
	if at.next < at.end && next >= at.end {
		if err := r.checkSource(map[int32]int64{at.partition: r.starts[at.partition]}); err != nil {
			return err
		}
	}
	if len(c.Records) == 0 {
		s.reading.Release(c)
	} else if err := s.produce(c); err != nil {
		return err
	}
	if deleted != nil {
		if err := r.skip(deleted.Range, "deleted (see `firn undo list`)"); err != nil {
			return err
		}
	}
	at.next, s.changed = next, true
	return nil
}

// produce sends the records of a chunk, in as many steps as the rate, the pace and the size of transactions require.
func (s *sender) produce(c *scan.Chunk) error {
	for first, all := 0, len(c.Records); first < all; {
		end, err := s.awaitStep(c, first)
		if err != nil {
			return err
		}
		step, origins, done := c.Records[first:end], c.Origins[first:end], func() {}
		if len(step) == all { // otherwise do not reuse the chunk, because other parts may still be in flight
			done = func() { s.reading.Release(c) }
		}
		for i, from := range origins {
			l, size := s.lanes[from.Span], records.Size(&step[i])
			l.span.next = from.Offset + 1
			l.route.sent.add(size)
			s.unflushed.add(size)
		}
		s.changed, s.uncommitted, first = true, true, end
		routeOf := func(i int) int { return s.lanes[origins[i].Span].route.index }
		if s.failure = s.writer.Produce(step, routeOf, done); s.failure == nil && s.endsRound() {
			s.failure, s.unflushed = s.writer.Flush(), tally{}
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
	return s.width >= wideMerge && (s.unflushed.bytes >= roundBytes || s.unflushed.records >= roundRecords)
}

func (s *sender) tick() error {
	var count, bytes int64
	for _, r := range s.routes {
		count, bytes = count+r.sent.records, bytes+r.sent.bytes
	}
	s.showProgress("sent", count, bytes, func() time.Duration { return s.estimate.left(s.position(), time.Now()) })
	if idle := time.Since(s.lastCommit); idle < s.interval || !s.changed && idle < keepAliveInterval {
		return nil
	}
	return s.commit(false)
}

func (s *sender) commit(done bool) error {
	states := make([]string, len(s.routes))
	for i, r := range s.routes {
		r.attempted, states[i] = r.sent, r.plan.encode()
	}
	if s.failure = s.writer.Commit(states, done); s.failure != nil {
		return s.failure
	}
	if s.uncommitted && s.follower != nil {
		s.pace.committed(s.writer.Ends())
	} else if s.changed && s.follower == nil && !done {
		s.noteEstimate()
	}
	s.changed, s.uncommitted, s.lastCommit, s.unflushed = false, false, time.Now(), tally{}
	for _, r := range s.routes {
		r.committed = r.sent
		r.publish(done)
	}
	return nil
}

// publish puts what is committed into the result.
func (r *route) publish(done bool) {
	result, t := &r.result, &r.committed
	result.Records, result.Bytes, result.Missing, result.Done = t.records, t.bytes, r.plan.Missing, done
	result.OutOfOrder = t.disorder.late.count + t.disorder.early.count
}
