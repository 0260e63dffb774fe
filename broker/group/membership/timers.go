package membership

import (
	"slices"
	"time"
)

// Timer names one of a member's deadlines.
type Timer int

// The deadlines of a member.
const (
	Session    Timer = iota // for the next heartbeat
	Revocation              // for giving up partitions or tasks
	Join                    // for a classic member to rejoin in a rebalance
	Sync                    // for a classic member to request its assignment
	timerCount
)

// Timers holds the deadlines of a group's members. They are not persisted. The zero value is ready to use.
type Timers struct {
	byMember map[string]*[timerCount]time.Time
	next     time.Time // lower bound of all deadlines; zero means that there are none
}

// Set sets a deadline.
func (t *Timers) Set(member string, timer Timer, deadline time.Time) {
	if t.byMember == nil {
		t.byMember = map[string]*[timerCount]time.Time{}
	}
	if t.byMember[member] == nil {
		t.byMember[member] = new([timerCount]time.Time)
	}
	t.byMember[member][timer] = deadline
	t.next = Earlier(t.next, deadline)
}

// Clear removes a deadline.
func (t *Timers) Clear(member string, timer Timer) { t.Set(member, timer, time.Time{}) }

// IsSet reports whether the given timer is set for a member.
func (t *Timers) IsSet(member string, timer Timer) bool {
	return t.byMember[member] != nil && !t.byMember[member][timer].IsZero()
}

// Forget removes all deadlines of a member.
func (t *Timers) Forget(member string) { delete(t.byMember, member) }

// Next returns a lower bound of all deadlines; zero means that there are none. After a deadline is postponed or
// cleared, the result stays too early until Rearm is called.
func (t *Timers) Next() time.Time { return t.next }

// Rearm recomputes Next as the earliest deadline.
func (t *Timers) Rearm() {
	t.next = time.Time{}
	for _, deadlines := range t.byMember {
		for _, deadline := range deadlines {
			t.next = Earlier(t.next, deadline)
		}
	}
}

// Overdue returns the members that have missed a deadline, ordered by id.
func Overdue[M any](t *Timers, members map[string]M, now time.Time) []M {
	missed := func(deadline time.Time) bool { return !deadline.IsZero() && !deadline.After(now) }
	var ids []string
	for id, deadlines := range t.byMember {
		if _, ok := members[id]; ok && slices.ContainsFunc(deadlines[:], missed) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	overdue := make([]M, len(ids))
	for i, id := range ids {
		overdue[i] = members[id]
	}
	return overdue
}

// Earlier returns the earlier of two deadlines, where zero means none.
func Earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// MustWait reports whether the next assignment must be delayed because its earliest time (allowed) is still in the
// future. It returns false if that time is more than interval away, because it may come from a coordinator whose clock
// was ahead.
func MustWait(now, allowed time.Time, interval time.Duration) bool {
	wait := allowed.Sub(now)
	return wait > 0 && wait <= interval
}
