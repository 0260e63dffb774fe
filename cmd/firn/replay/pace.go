package replay

import (
	"math"
	"time"

	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// longestPause is the most that --speed waits between two records.
	longestPause = 5 * time.Second
	// catchUp is how far --speed makes up for a delay. Beyond that, a burst would defeat its purpose.
	catchUp = time.Second
	// maxUnread limits the commits that are remembered until the group has read them.
	maxUnread = 64

	atOnce = scan.AtOnce
)

// pace decides when the records of a merge may be sent. Event times are in Unix milliseconds.
type pace struct {
	lead    int64
	speed   float64 // 0 without --speed
	follows bool    // a group sets the pace

	clock int64     // the highest due time that was sent, or atOnce
	dueAt time.Time // when --speed wanted that record to be sent
	// unread has the commits that the group has not passed yet, oldest first.
	unread []commit
	// openFrom is the clock at the first record of the open transaction that had one, or atOnce.
	openFrom int64
}

// commit is a committed transaction of the replay.
type commit struct {
	from int64                          // the event time at which it began; atOnce if that is not known
	ends map[kafka.TopicPartition]int64 // the end offsets of the replay's records in the targets
}

func newPace(lead time.Duration, speed float64, follows bool) *pace {
	return &pace{lead: lead.Milliseconds(), speed: speed, follows: follows, clock: atOnce, openFrom: atOnce}
}

// restart forgets what was sent, and continues after committed records that end at the given offsets. Their event time
// is unknown, so the group has to read them all first.
func (p *pace) restart(ends map[kafka.TopicPartition]int64) {
	p.clock, p.openFrom, p.unread = atOnce, atOnce, nil
	p.committed(ends)
}

// allows returns how many of the records may be sent now. The caller has waited for the first.
func (p *pace) allows(origins []scan.Origin, now time.Time) int {
	trial := *p
	for i, next := range origins {
		if i > 0 && (next.Due > trial.horizon() || trial.scheduled(next.Due, now).After(now)) {
			return i
		}
		trial.advance(next.Due, now)
	}
	return len(origins)
}

// advance notes that a record is sent.
func (p *pace) advance(due int64, now time.Time) {
	if due > p.clock {
		p.clock, p.dueAt = due, p.scheduled(due, now)
	}
	if p.openFrom == atOnce {
		p.openFrom = p.clock
	}
}

// horizon returns the highest due time that the lead allows. There is no limit if the group has read everything, so a
// pause in the history costs no time.
func (p *pace) horizon() int64 {
	switch {
	case !p.follows:
	case len(p.unread) > 0:
		return p.unread[0].from + p.lead
	case p.openFrom != atOnce:
		return p.openFrom + p.lead
	}
	return math.MaxInt64
}

// scheduled returns when --speed sends a record.
func (p *pace) scheduled(due int64, now time.Time) time.Time {
	if p.speed == 0 || p.clock == atOnce || due <= p.clock {
		return now
	}
	at := p.dueAt.Add(time.Duration(min(float64(due-p.clock)*float64(time.Millisecond)/p.speed, float64(longestPause))))
	if earliest := now.Add(-catchUp); at.Before(earliest) {
		return earliest
	}
	return at
}

// committed notes that the open transaction, which has records, is committed.
func (p *pace) committed(ends map[kafka.TopicPartition]int64) {
	switch last := len(p.unread) - 1; {
	case !p.follows || len(ends) == 0:
	case len(p.unread) == maxUnread:
		p.unread[last].ends = ends
	default:
		p.unread = append(p.unread, commit{p.openFrom, ends})
	}
	p.openFrom = atOnce
}

// observe forgets the commits that the group's committed offsets have passed.
func (p *pace) observe(offsets map[kafka.TopicPartition]int64) {
	for len(p.unread) > 0 {
		if _, lag := p.unread[0].lag(offsets); lag > 0 {
			return
		}
		p.unread = p.unread[1:]
	}
}

// lag returns the partition in which the offsets are farthest behind the commit's end, and the sum of those distances.
// A missing offset means that nothing was read.
func (c commit) lag(offsets map[kafka.TopicPartition]int64) (slowest kafka.TopicPartition, total int64) {
	var most int64
	for partition, end := range c.ends {
		behind := max(end-offsets[partition], 0)
		total += behind
		if behind > most || behind == most && partition.Compare(slowest) < 0 {
			slowest, most = partition, behind
		}
	}
	return slowest, total
}
