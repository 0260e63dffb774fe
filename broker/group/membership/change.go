package membership

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
)

// Change collects the effects of one event on a group. The group is modified immediately, so that the rest of the
// event's handling sees the new state. The old values are kept until the records are appended, to roll back if the
// event or the append fails.
type Change struct {
	Now       time.Time
	Records   []coordinator.Record
	Rebalance *machine.Rebalance
	Successor machine.Group

	undo     []func()
	appended []func()
	replies  []machine.Reply
}

// Step returns the machine.Step that carries out the change. The step rolls the change back if its records cannot be
// appended.
func (c *Change) Step() machine.Step {
	return machine.Step{
		Records: c.Records, Replies: c.replies, Rebalance: c.Rebalance, Successor: c.Successor, AfterEarlier: true,
		Appended: func() {
			c.undo = nil
			for _, do := range c.appended {
				do()
			}
		},
		Durable: func(_ time.Time, err error) machine.Step {
			if err != nil {
				c.RollBack()
			}
			return machine.Step{}
		},
	}
}

// Rejected rolls the change back and returns the error.
func (c *Change) Rejected(err error) (machine.Step, error) {
	c.RollBack()
	return machine.Step{}, err
}

// RollBack restores the values that the change has replaced.
func (c *Change) RollBack() {
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
	c.undo = nil
}

// OnRollBack registers a function that reverts a part of the change.
func (c *Change) OnRollBack(undo func()) { c.undo = append(c.undo, undo) }

// Then registers a function to run once the records are appended. It is for effects that are not rolled back, such as
// setting timers.
func (c *Change) Then(do func()) { c.appended = append(c.appended, do) }

// Write adds a record. A nil value is a tombstone.
func (c *Change) Write(key records.Key, value []byte) {
	c.Records = append(c.Records, coordinator.Record{Key: key.Encode(), Value: value})
}

// Reply adds a response, which is sent once the records are committed.
func (c *Change) Reply(waiter machine.Waiter, response kmsg.Response) {
	c.replies = append(c.replies, machine.Reply{Waiter: waiter, Response: response})
}

// Set assigns value to *place, and restores the old value if c is rolled back.
func Set[V any](c *Change, place *V, value V) {
	before := *place
	c.OnRollBack(func() { *place = before })
	*place = value
}

// Put sets m[key] to value, and reverts that if c is rolled back.
func Put[K comparable, V any](c *Change, m map[K]V, key K, value V) {
	before, had := m[key]
	c.OnRollBack(func() {
		if had {
			m[key] = before
		} else {
			delete(m, key)
		}
	})
	m[key] = value
}

// Remove deletes m[key], and restores the entry if c is rolled back.
func Remove[K comparable, V any](c *Change, m map[K]V, key K) {
	if before, had := m[key]; had {
		c.OnRollBack(func() { m[key] = before })
		delete(m, key)
	}
}
