//go:build integration

package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consumption is what a consumer has got from one partition, and the offsets that it has moved past.
type consumption struct {
	got    map[queued]bool
	passes []pass
}

// pass is a move of a consumer's position over [from, to), at some time between after and before.
type pass struct {
	from, to      int64
	after, before time.Time
}

func newConsumption() *consumption { return &consumption{got: map[queued]bool{}} }

// position is the highest so far.
func (c *consumption) position() int64 {
	if len(c.passes) == 0 {
		return 0
	}
	return c.passes[len(c.passes)-1].to
}

// advance notes records, and that the position has reached an offset since a time.
func (c *consumption) advance(to int64, after time.Time, records ...*kgo.Record) {
	for _, r := range records {
		c.got[queuedOf(r)] = true
	}
	if from := c.position(); to > from {
		c.passes = append(c.passes, pass{from, to, after, time.Now()})
	}
}

// expectNoSkip fails the run if the consumer has moved past a committed record without getting it, unless the record
// was removed or lost, or has taken the offset of a lost one. The log is read with read_committed after all faults.
func (c *consumption) expectNoSkip(a *actor, p *partition, log contents) {
	p.judge(a, log)
	survives := map[queued]bool{}
	for _, r := range log.records {
		survives[queuedOf(r)] = true
	}
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	for _, passed := range c.passes {
		removable := p.removableAt(passed.before.Add(doubtTimeout))
		for _, f := range p.factsIn(max(passed.from, removable), passed.to) {
			record := queued{f.offset, f.content}
			if c.got[record] || f.control || p.mayBeCompacted(f.offset) ||
				f.transaction != nil && f.transaction.committed == "" {
				continue
			}
			p.model.suspect(a, "skipped-after-loss", func() bool {
				return p.mayReuse(f.offset, passed.after) || !survives[record] && p.lost(f.offset, f.at) ||
					f.transaction != nil && f.transaction.excused()
			}, "the consumer went from offset %d to %d of %v at %v, and has skipped %v at offset %d", passed.from,
				passed.to, p, passed.before.Sub(a.trace.begun), f.write, f.offset)
		}
	}
}
