package share

import (
	"cmp"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
)

// reportAfter is how long a failure must last before it is logged and listed by Problems. It is longer than a normal
// leader change.
const reportAfter = 30 * time.Second

// failure records when a series of failed attempts began, and its latest error. A nil err means no failure.
type failure struct {
	since time.Time
	err   error
}

// note records a failed attempt, and reports whether the failures have lasted for reportAfter.
func (f *failure) note(err error) bool {
	if f.err == nil {
		f.since = time.Now()
	}
	f.err = err
	return f.overdue()
}

func (f *failure) overdue() bool { return f.err != nil && time.Since(f.since) >= reportAfter }

// Problem is a group's lasting failure on this broker.
type Problem struct {
	Group string
	For   time.Duration
	Err   error
}

// Problems returns three lists of groups: those whose state has failed to be stored for reportAfter, those whose dead
// letters have failed to be written for that long, and those whose latest dead letters were dropped within the last
// hour.
func (m *Manager) Problems() (unstored, unwritten, dropped []Problem) {
	add := func(to *[]Problem, group string, f failure, applies bool) {
		if applies {
			*to = append(*to, Problem{group, time.Since(f.since), f.err})
		}
	}
	for _, p := range m.allPartitions() {
		p.mu.Lock()
		add(&unstored, p.group, p.failing, p.failing.overdue())
		add(&unwritten, p.group, p.lettersFailing, p.lettersFailing.overdue())
		p.mu.Unlock()
	}
	for group, t := range m.groups.read() {
		add(&dropped, group, t.lastDrop, t.lastDrop.err != nil && time.Since(t.lastDrop.since) < keepStats)
	}
	return longestByGroup(unstored), longestByGroup(unwritten), longestByGroup(dropped)
}

func longestByGroup(problems []Problem) []Problem {
	slices.SortFunc(problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(b.For, a.For))
	})
	return slices.CompactFunc(problems, func(a, b Problem) bool { return a.Group == b.Group })
}

// Holding describes a group's unfinished records in one partition.
type Holding struct {
	Partition    kafka.TopicPartition
	OldestOffset int64
	OldestCount  int16            // the delivery count at OldestOffset, including a delivery in progress
	Members      map[string]int64 // acquired records by member id
}

// Holdings returns a Holding for each of a group's share partitions that this broker leads and whose state it has
// loaded, in no particular order.
func (m *Manager) Holdings(group string) []Holding {
	m.mu.Lock()
	members := map[window.Owner]string{}
	for member, s := range m.sessions {
		if member.Group == group {
			members[s.owner] = member.ID
		}
	}
	m.mu.Unlock()
	var holdings []Holding
	for _, p := range m.allPartitions() {
		if p.group != group || p.queue.Err() != nil {
			continue
		}
		p.mu.Lock()
		if w := p.window; w != nil && p.closed == nil {
			holding := Holding{p.queue.TopicPartition(), w.Start(), w.OldestCount(), map[string]int64{}}
			for owner, records := range w.Held() {
				if id, known := members[owner]; known {
					holding.Members[id] += records
				}
			}
			holdings = append(holdings, holding)
		}
		p.mu.Unlock()
	}
	return holdings
}
