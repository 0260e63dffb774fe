package replay

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// stepsPerSecond is the number of portions in which a rate-limited replay sends each second's records, to avoid
	// bursts.
	stepsPerSecond = 10
	// shortestSleep lets records collect between two steps of --speed.
	shortestSleep = 20 * time.Millisecond
)

// awaitStep waits until the record at first may be sent, and returns the end of the records that may go with it.
func (s *sender) awaitStep(c *scan.Chunk, first int) (end int, err error) {
	if err := s.awaitPace(c.Origins[first].Due); err != nil {
		return 0, err
	}
	room := s.writer.Room()
	if room <= 0 {
		if err := s.commit(false); err != nil {
			return 0, err
		}
		room = s.writer.Room()
	}
	most, cost := s.rate.step(c.Records[first:], room)
	if s.reading.Merges() {
		most = s.pace.allows(c.Origins[first:first+most], time.Now())
		_, cost = s.rate.step(c.Records[first:first+most], room)
	}
	if err := s.awaitRate(cost); err != nil {
		return 0, err
	}
	if err := s.renewPins(); err != nil {
		return 0, err
	}
	if s.reading.Merges() {
		s.noteSent(c.Origins[first : first+most])
	}
	return first + most, nil
}

// noteSent advances the event time over records of a merge.
func (s *sender) noteSent(origins []scan.Origin) {
	now := time.Now()
	for _, from := range origins {
		s.pace.advance(from.Due, now)
		clock := s.pace.clock
		if clock == atOnce {
			clock = min(from.Timestamp, scan.LatestTime(s.began))
		}
		l := s.lanes[from.Span]
		l.route.sent.disorder.add(l.span.partition, from, clock, s.pace.lead)
	}
}

// step returns how many of the records go into the next step: the shortest non-empty prefix that fills room, or whose
// cost reaches perSecond/stepsPerSecond. cost is their count or size, depending on the rate's unit.
func (r *rateFlag) step(all []kgo.Record, room int64) (count int, cost int64) {
	for bytes := int64(0); count < len(all); {
		bytes, count = bytes+records.Size(&all[count]), count+1
		cost++
		if r.inBytes {
			cost = bytes
		}
		if bytes >= room || r.perSecond > 0 && cost >= r.perSecond/stepsPerSecond {
			break
		}
	}
	return count, cost
}

// awaitRate waits until the rate limit allows cost. It keeps committing meanwhile, because the wait for a large record
// may exceed the transaction timeout.
func (s *sender) awaitRate(cost int64) error {
	if s.rate.perSecond == 0 {
		return nil
	}
	defer s.estimate.wait(byRate, time.Now())
	for s.ctx.Err() == nil {
		if err := s.tick(); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(s.ctx, transactionInterval)
		_, err := s.bucket.Spend(ctx, cost)
		cancel()
		if err == nil {
			return nil
		}
	}
	return context.Cause(s.ctx)
}

// awaitPace waits until the group and --speed allow a record.
func (s *sender) awaitPace(due int64) error {
	if due > s.pace.horizon() {
		if err := s.awaitGroup(due); err != nil {
			return err
		}
	}
	defer s.estimate.wait(bySpeed, time.Now())
	for {
		wait := time.Until(s.pace.scheduled(due, time.Now()))
		if wait <= 0 {
			return nil
		}
		if err := s.sleep(min(max(wait, shortestSleep), transactionInterval/4)); err != nil {
			return err
		}
	}
}

// awaitGroup commits, because the group cannot read an open transaction, and waits until the lead allows a record.
func (s *sender) awaitGroup(due int64) error {
	if s.uncommitted {
		if err := s.commit(false); err != nil {
			return err
		}
	}
	f, began, eventTime := s.follower, time.Now(), s.pace.clock
	if eventTime == atOnce {
		eventTime = due
	}
	for f.moved = began; ; {
		if err := f.poll(); err != nil {
			return err
		}
		s.pace.observe(f.offsets)
		if due <= s.pace.horizon() {
			s.estimate.wait(byGroup, began)
			s.noteEstimate()
			return nil
		}
		if report := f.report(s.pace.unread[0], eventTime, time.Now()); report != "" {
			s.say(report)
		}
		if err := s.sleep(min(max(time.Since(began)/20, shortestPoll), longestPoll)); err != nil {
			return err
		}
	}
}

func (s *sender) sleep(pause time.Duration) error {
	if err := s.tick(); err != nil {
		return err
	}
	if retry.Sleep(s.ctx, pause) != nil {
		return context.Cause(s.ctx)
	}
	return nil
}
