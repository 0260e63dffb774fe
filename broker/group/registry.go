package group

import (
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/kafka"
)

// maxResting and maxRestingBytes bound each generation of a shard's cache of idle groups. A group takes about 1 KB.
const maxResting, maxRestingBytes = 128, 256 << 10

// registry is a shard's in-memory state, guarded by its lock: the groups that have members or are in use, and the
// pending requests.
type registry struct {
	coordinator *Coordinator
	shard       *coordinator.Shard
	slots       map[string]*slot
	// resting and restingOld are a two-generation cache of idle groups whose state matches the view. It saves reads for
	// clients that commit without joining. When resting is full, it replaces restingOld, and the older generation is
	// dropped.
	resting, restingOld map[string]*slot
	restingBytes        int64 // size of the groups in resting

	oversized map[string]Oversized // by group; see registry.append

	waiting    map[machine.Waiter]waiting
	lastWaiter machine.Waiter
	timeouts   commitTimeouts
	lost       bool // this broker no longer serves the shard
}

// slot holds the in-memory state of one group.
type slot struct {
	id string
	// group is nil if the group does not exist. The view may still hold records of a group whose deletion is in flight.
	group     machine.Group
	footprint footprint
	// appended maps the key of each offset that is appended, but not yet applied to the view, to its batch's end offset.
	appended map[string]int64
	// asLoaded is true if the group is stored in the view, and has had only offset commits since it was loaded. Only such
	// a group may enter the cache of idle groups.
	asLoaded bool
	// inFlight counts the calls of registry.await that still wait for the view to apply the group's records. The slot is
	// kept until it is 0.
	inFlight int
	awaited  int64 // the highest journal offset passed to registry.await for this slot
	// uncommitted is the end offset of the records that carryOut last appended, or 0 once the view has applied them. The
	// replies of a step with AfterEarlier wait for it.
	uncommitted int64

	timer *time.Timer // calls tick; nil until the group first has a deadline
	armed time.Time   // when the timer fires; zero if it is not set
	// retryAt is the earliest time for the timer to fire after a failed append. Without it, a deadline that is still due
	// would be retried immediately.
	retryAt time.Time
}

// waiting is a request that awaits its response.
type waiting struct {
	promise   *PendingResponse
	rejection rejection
}

func (w waiting) reject(err error) { w.promise.Resolve(w.rejection(err)) }

// wait registers a pending request and returns its id.
func (r *registry) wait(response *PendingResponse, reject rejection) machine.Waiter {
	r.lastWaiter++
	r.waiting[r.lastWaiter] = waiting{response, reject}
	return r.lastWaiter
}

// take removes a pending request. The caller must respond to it.
func (r *registry) take(waiter machine.Waiter) waiting {
	w, ok := r.waiting[waiter]
	invariant.Check(ok, "waiter %d is completed twice", waiter)
	delete(r.waiting, waiter)
	return w
}

// find returns a group's slot, loading it from the view if necessary. For an unknown group, the slot's group is nil.
func (r *registry) find(id string) (*slot, error) {
	if s, ok := r.slots[id]; ok {
		return s, nil
	}
	if s := r.awake(id); s != nil {
		r.slots[id] = s
		return s, nil
	}
	group, stored, err := r.load(id)
	if err != nil {
		return nil, err
	}
	s := &slot{id: id}
	if group != nil {
		r.put(s, group)
		s.asLoaded = stored
	}
	return s, nil
}

// rest adds an idle group to the cache of idle groups, unless it is too large.
func (r *registry) rest(s *slot) {
	size := s.measure()
	if size > maxRestingBytes {
		return
	}
	if len(r.resting) >= maxResting || r.restingBytes+size > maxRestingBytes {
		r.resting, r.restingOld, r.restingBytes = map[string]*slot{}, r.resting, 0
	}
	r.restingBytes += size
	r.resting[s.id] = s
}

// awake removes a group from the cache of idle groups and returns it, or nil.
func (r *registry) awake(id string) *slot {
	if s, young := r.resting[id]; young {
		r.restingBytes -= s.footprint.size
	}
	for _, generation := range []map[string]*slot{r.resting, r.restingOld} {
		if s, ok := generation[id]; ok {
			delete(generation, id)
			return s
		}
	}
	return nil
}

// put sets a slot's state machine, for a new group or a protocol change, and registers the slot.
func (r *registry) put(s *slot, group machine.Group) {
	s.group, s.asLoaded = group, false
	r.slots[s.id] = s
}

// end stops the timers and fails the pending requests when the shard is lost.
func (r *registry) end() {
	r.lost = true
	r.timeouts.stop()
	for _, s := range r.slots {
		r.charge(s, 0)
		if s.timer != nil {
			s.timer.Stop()
		}
	}
	for waiter := range r.waiting {
		r.take(waiter).reject(kafka.NotCoordinator)
	}
}
