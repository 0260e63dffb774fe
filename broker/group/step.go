package group

import (
	"strings"
	"time"

	"github.com/firnlog/firn/broker/group/machine"
)

// owed is a response that waits for records to be committed.
type owed struct {
	waiting
	reply machine.Reply
}

// appendBackoff is the pause before a timer repeats an append that failed, for example below min.insync.replicas.
const appendBackoff = 250 * time.Millisecond

// carryOut executes the step that a group's state machine returned: it appends the step's records, and sends its
// replies once they are committed. See machine.Step.
func (r *registry) carryOut(s *slot, step machine.Step) {
	defer r.settle(s)
	if why := step.Rebalance; why != nil {
		r.coordinator.options.Logger.Info("rebalancing group", "group", s.id, "cause", why.Cause, "member", why.Member,
			"reason", shortened(why.Reason))
	}
	replies := r.owe(step.Replies)
	if len(step.Records) == 0 {
		r.applied(s, step)
		if step.AfterEarlier && s.uncommitted > 0 && len(replies) > 0 {
			r.replyAfter(s, s.uncommitted, replies)
			replies = nil
		}
		r.durable(s, step, replies, nil)
		return
	}
	end, err := r.append(s, nil, step.Records...)
	if err != nil {
		s.retryAt = time.Now().Add(appendBackoff)
		r.durable(s, step, replies, err)
		return
	}
	r.applied(s, step)
	for _, one := range replies {
		r.startCommitTimeout(one.waiting)
	}
	s.uncommitted = end
	r.await(s, end, func(err error) {
		if s.uncommitted == end {
			s.uncommitted = 0
		}
		r.durable(s, step, replies, err)
	})
}

// replyAfter sends responses once the records below an offset are committed.
func (r *registry) replyAfter(s *slot, end int64, replies []owed) {
	for _, one := range replies {
		r.startCommitTimeout(one.waiting)
	}
	r.await(s, end, func(err error) { r.durable(s, machine.Step{}, replies, err) })
}

// maxReason limits the bytes of client-supplied text, such as a rebalance reason, in a log line. It matches the Java
// client's limit for reasons (KIP-800).
const maxReason = 255

func shortened(reason string) string {
	if len(reason) <= maxReason {
		return reason
	}
	return strings.ToValidUTF8(reason[:maxReason], "") + "…"
}

// owe removes the requests that replies answer from r.waiting, and pairs each with its reply. The caller must complete
// them once the records commit or fail, because registry.end no longer does.
func (r *registry) owe(replies []machine.Reply) []owed {
	taken := make([]owed, len(replies))
	for i, reply := range replies {
		taken[i] = owed{r.take(reply.Waiter), reply}
	}
	return taken
}

func (r *registry) applied(s *slot, step machine.Step) {
	s.asLoaded = s.asLoaded && len(step.Records) == 0
	s.wrote(step.Records)
	if step.Appended != nil {
		step.Appended()
	}
	if step.Successor != nil {
		r.put(s, step.Successor)
	}
}

// durable finishes a step once its records are committed or have failed.
func (r *registry) durable(s *slot, step machine.Step, replies []owed, err error) {
	if step.Durable != nil && !r.lost {
		r.carryOut(s, step.Durable(time.Now(), err))
	}
	for _, one := range replies {
		if err != nil {
			one.reject(err)
			continue
		}
		one.promise.Resolve(one.reply.Response)
	}
}

// await arranges for done to be called, with the shard's lock held, once the view has applied the journal up to end, or
// with an error if the shard is lost first. It does not block. The slot stays in memory until then.
func (r *registry) await(s *slot, end int64, done func(error)) {
	s.inFlight++
	s.awaited = max(s.awaited, end)
	r.slots[s.id] = s
	r.shard.Await(end, func(err error) {
		r.shard.Lock()
		defer r.shard.Unlock()
		s.inFlight--
		done(err)
		r.settle(s)
	})
}

// settle runs after each change to a group. It sets the timer of an active group, and evicts an idle one that has no
// records in flight.
func (r *registry) settle(s *slot) {
	if r.lost {
		return
	}
	if s.group != nil && !s.idle() {
		s.asLoaded = false
		r.arm(s)
		r.charge(s, s.measure())
	} else if s.inFlight == 0 && r.slots[s.id] == s {
		delete(r.slots, s.id)
		r.charge(s, 0)
		if s.group != nil && s.asLoaded {
			r.rest(s)
		}
	}
}

// idle reports whether a group has no members and no deadline. Such a group can be evicted from memory and reloaded
// from the view.
func (s *slot) idle() bool {
	_, waits := s.group.NextDeadline()
	return !waits && s.group.Summary().Empty
}

// arm sets the group's timer to its next deadline. A timer that is already set to fire sooner is left alone and rearmed
// when it fires, which is cheaper than resetting it at every heartbeat.
func (r *registry) arm(s *slot) {
	deadline, ok := s.group.NextDeadline()
	if deadline.Before(s.retryAt) {
		deadline = s.retryAt
	}
	switch {
	case !ok || !s.armed.IsZero() && !deadline.Before(s.armed):
		return
	case s.timer == nil:
		s.timer = time.AfterFunc(time.Until(deadline), func() { r.tick(s) })
	default:
		s.timer.Reset(time.Until(deadline))
	}
	s.armed = deadline
}

// tick handles a group's expired deadlines.
func (r *registry) tick(s *slot) {
	r.shard.Lock()
	defer r.shard.Unlock()
	now := time.Now()
	if r.lost || s.group == nil || r.slots[s.id] != s || now.Before(s.armed) {
		return
	}
	s.armed = time.Time{}
	var step machine.Step
	if deadline, ok := s.group.NextDeadline(); ok && !now.Before(deadline) {
		step = s.group.Tick(now)
		s.footprint.changed += s.footprint.size / 16 // the group may have shrunk without writing a record
	}
	r.carryOut(s, step)
}
