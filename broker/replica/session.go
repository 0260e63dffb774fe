package replica

import (
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/kafka"
)

// Session is an incremental fetch session (KIP-227). It tracks which partitions may have new data, so that the cost of
// a fetch depends on the number of changed partitions: in a large session, nearly all are idle. The zero value is an
// empty session.
//
// A subscription is queued when its partition changes or the client requests another offset, and stays queued until a
// fetch finds nothing new for the client. Partitions get their share of a response in queue order.
type Session struct {
	waiting  atomic.Int32 // number of waiting fetches; appends request a flush for them
	follower atomic.Bool  // true for a follower's session, which waits for appends instead of commits

	mu     sync.Mutex // guards the fields below, and each subscription's wanted, changes, queued and gone
	queue  []*Subscription
	served []*Subscription // scratch buffer for Settle
	stale  []*Subscription // scratch buffer for Resolve
	later  []*Subscription // scratch buffer for pending
	closed bool            // no new subscriptions are accepted
	// inSyncFirst is true for every second response to a follower. That response puts the partitions in which the follower
	// has all committed records first, because producers may be waiting for them. The other responses keep the queue
	// order, because otherwise busy partitions could keep the rest out of the ISR forever.
	inSyncFirst bool
}

// Subscription is one partition of a session.
type Subscription struct {
	// Owner is the caller's own data for the subscription.
	Owner any

	session *Session
	wanted  FetchPartition
	changes uint64 // counts the partition's changes, to detect one during a read
	queued  bool
	gone    bool // set by Forget; the subscription is skipped until Settle drops it from the queue
	place   int  // index in subscribers.list; guarded by subscribers.mu
}

// Want adds a subscription, or updates its offset, epochs and size limit. A new subscription has no partition until
// Resolve is called. Want must not run concurrently with another call that modifies the session.
func (s *Session) Want(sub *Subscription, wanted FetchPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted.Partition, wanted.Err, wanted.told = sub.wanted.Partition, sub.wanted.Err, sub.wanted.told
	if sub.session == nil {
		sub.session, wanted.Err = s, kafka.UnknownTopicOrPartition
	}
	wanted.Subscription = sub
	sub.wanted = wanted
	sub.enqueue()
}

// Resolve calls find for each queued subscription whose partition is missing or deleted, because topics can be created
// or recreated during a session. It must not run concurrently with another call that modifies the session.
func (s *Session) Resolve(find func(*Subscription) (*Partition, error)) {
	s.mu.Lock()
	stale := s.stale[:0]
	for _, sub := range s.queue {
		if p := sub.wanted.Partition; !sub.gone && (p == nil || p.state.Load().deleted) {
			stale = append(stale, sub)
		}
	}
	closed := s.closed
	s.mu.Unlock()
	for _, sub := range stale {
		p, err := find(sub)
		sub.unfollow()
		if err == nil && !closed {
			p.subscribers.add(sub)
		}
		s.mu.Lock()
		sub.wanted.Partition, sub.wanted.Err = p, err
		sub.changes++
		s.mu.Unlock()
	}
	clear(stale)
	s.stale = stale
}

// Withhold makes a subscription return err until Resolve finds its partition again. It must not run concurrently with
// another call that modifies the session.
func (s *Session) Withhold(sub *Subscription, err error) {
	sub.unfollow()
	s.mu.Lock()
	defer s.mu.Unlock()
	sub.wanted.Partition, sub.wanted.Err = nil, err
	sub.changes++
	sub.enqueue()
}

// Forget takes a subscription out of the session.
func (s *Session) Forget(sub *Subscription) {
	sub.unfollow()
	s.mu.Lock()
	defer s.mu.Unlock()
	sub.gone = true
}

// Close prevents new subscriptions to partitions. The caller removes the existing ones with Forget. A fetch that is
// still waiting completes at its deadline.
func (s *Session) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// pending appends the requests of the queued subscriptions to into. These are the partitions that may have new data for
// the client.
func (s *Session) pending(into []FetchPartition) []FetchPartition {
	s.mu.Lock()
	defer s.mu.Unlock()
	later := s.later[:0]
	for _, sub := range s.queue {
		switch {
		case sub.gone:
		case s.inSyncFirst && sub.catchesUp():
			later = append(later, sub)
		default:
			into = append(into, sub.asOfNow())
		}
	}
	for _, sub := range later {
		into = append(into, sub.asOfNow())
	}
	clear(later)
	s.later = later
	return into
}

// catchesUp reports whether a follower lacks committed records, so that no producer waits for it.
func (sub *Subscription) catchesUp() bool {
	p := sub.wanted.Partition
	return p != nil && p.log != nil && sub.wanted.Offset < p.log.HighWatermark()
}

// asOfNow returns the subscription's request with its current change count. The session's lock must be held.
func (sub *Subscription) asOfNow() FetchPartition {
	wanted := sub.wanted
	wanted.seen = sub.changes
	return wanted
}

// Settle updates the queue with the results of a fetch. It removes the partitions that have nothing new, and moves
// those that returned records to the back, so that none starves under a small max_bytes.
func (s *Session) Settle(partitions []FetchPartition, results []FetchResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inSyncFirst = !s.inSyncFirst && s.follower.Load()
	for i := range partitions {
		sub := partitions[i].Subscription
		sub.wanted.told = results[i].HighWatermark
		switch {
		case !sub.queued || sub.gone:
		case results[i].Size() > 0:
			sub.queued = false
			s.served = append(s.served, sub)
		case results[i].AtEnd && sub.changes == partitions[i].seen:
			sub.queued = false
		}
	}
	kept := s.queue[:0]
	for _, sub := range s.queue {
		if sub.queued && !sub.gone {
			kept = append(kept, sub)
		}
	}
	clear(s.queue[len(kept):])
	s.queue = kept
	for _, sub := range s.served {
		sub.enqueue()
	}
	clear(s.served)
	s.served = s.served[:0]
}

// enqueue adds the subscription to the session's queue, unless it is already queued. The session's lock must be held.
func (sub *Subscription) enqueue() {
	if !sub.queued {
		sub.queued = true
		sub.session.queue = append(sub.session.queue, sub)
	}
}

// mark records a change of the partition and queues the subscription.
func (sub *Subscription) mark() {
	sub.session.mu.Lock()
	defer sub.session.mu.Unlock()
	sub.changes++
	sub.enqueue()
}

func (sub *Subscription) unfollow() {
	if p := sub.wanted.Partition; p != nil {
		p.subscribers.remove(sub)
	}
}

// subscribers are the subscriptions to one partition.
type subscribers struct {
	count atomic.Int32 // len(list), readable without the lock

	mu   sync.Mutex // guards the field below; the lock of a session may be taken under it
	list []*Subscription
}

func (f *subscribers) add(sub *Subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	sub.place = len(f.list)
	f.list = append(f.list, sub)
	f.count.Store(int32(len(f.list)))
}

func (f *subscribers) remove(sub *Subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if sub.place >= len(f.list) || f.list[sub.place] != sub {
		return
	}
	last := len(f.list) - 1
	f.list[sub.place] = f.list[last]
	f.list[sub.place].place = sub.place
	f.list[last] = nil
	f.list = f.list[:last]
	f.count.Store(int32(last))
}

// audience selects a partition's consumers, its followers, or both.
type audience uint8

const (
	consumers audience = 1 << iota
	replicas
	everybody = consumers | replicas
)

func (s *Session) audience() audience {
	if s.follower.Load() {
		return replicas
	}
	return consumers
}

// mark queues the partition in the subscribed sessions that who selects, and appends those that have a waiting fetch to
// into.
func (f *subscribers) mark(who audience, into []*Session) []*Session {
	if f.count.Load() == 0 {
		return into
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, sub := range f.list {
		if sub.session.audience()&who == 0 {
			continue
		}
		sub.mark()
		if sub.session.waiting.Load() > 0 {
			into = append(into, sub.session)
		}
	}
	return into
}

// changed rechecks all delayed operations of the partition. The change must already be visible.
func (p *Partition) changed() { p.changedFor(everybody) }

// changedFor is like changed, but rechecks only the sessions that who selects.
func (p *Partition) changedFor(who audience) {
	p.changes.Add(1)
	p.manager.waiters.Check(p)
	p.wake(who)
}

// highWatermarkAdvanced is changed for a leader's high watermark. That completes a follower's fetch only with
// Options.ReadByRack. Otherwise the partition is just queued for the response, because a recheck reads all queued
// partitions, and n commits would cost n² reads.
func (p *Partition) highWatermarkAdvanced() {
	if p.manager.options.ReadByRack {
		p.changed()
		return
	}
	var few [8]*Session
	p.subscribers.mark(replicas, few[:0])
	p.changedFor(consumers)
}

// wake rechecks the partition's delayed fetches in the sessions that who selects, and all follower fetches without a
// session. Consumer fetches without a session are left to changed.
func (p *Partition) wake(who audience) {
	if p.manager.copying.Len() > 0 {
		p.manager.copying.Check(p)
	}
	var few [8]*Session
	for _, session := range p.subscribers.mark(who, few[:0]) {
		p.manager.sessions.Check(session)
	}
}

// awaited reports whether a client is waiting on the partition, for records or for a commit. It also queues the
// partition in consumers' sessions, whose next fetch then requests the flush.
func (p *Partition) awaited() bool {
	var few [8]*Session
	return len(p.subscribers.mark(consumers, few[:0])) > 0 || p.manager.waiters.Watched(p)
}
