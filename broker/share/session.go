package share

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// The session epochs that open and close a session.
const (
	InitialEpoch int32 = 0
	FinalEpoch   int32 = -1
)

// maxUnknown limits the partitions in a session whose lookup fails, for example because they do not exist. Further such
// partitions get their error once, and are then dropped from the session.
const maxUnknown = 1024

// Member is the key of a share session. It includes the principal, so that one principal cannot use or replace
// another's session.
type Member struct{ Principal, Group, ID string }

// session is a member's set of partitions on this broker. The manager's mu guards it.
type session struct {
	member  Member
	owner   window.Owner
	epoch   int32 // the epoch that the next request must have
	ended   bool
	account memory.Account

	connection context.Context
	unwatch    func() bool
	stopFetch  context.CancelFunc // cancels the session's latest fetch

	entries map[kafka.TopicIDPartition]*entry
	order   []*entry // the entries, in the order in which the next fetch visits them
}

type entry struct {
	id kafka.TopicIDPartition
	// Whether the session fetches the partition; if not, the entry stays only while the member holds records.
	fetched   bool
	partition *partition // the share partition that the session has joined; nil if there is none
}

// admit finds or opens the session of a request, and advances its epoch. The caller holds mu.
func (m *Manager) admit(r *Request) (*session, error) {
	s := m.sessions[r.Member]
	if err := m.checkRoom(s, r); err != nil {
		return nil, err
	}
	switch {
	case r.Epoch == InitialEpoch && r.Fetch == nil:
		return nil, fmt.Errorf("only ShareFetch can open a share session: %w", kafka.InvalidShareSessionEpoch)
	case r.Epoch == InitialEpoch:
		return m.openSession(r)
	case s == nil:
		return nil, kafka.ShareSessionNotFound
	case r.Epoch != FinalEpoch && r.Epoch != s.epoch:
		return nil, fmt.Errorf("the share session expects epoch %d: %w", s.epoch, kafka.InvalidShareSessionEpoch)
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
	return s, nil
}

// sessionBytes estimates the memory of a session with that many partitions.
func sessionBytes(member Member, partitions int) int64 {
	return int64(1<<10 + len(member.Group) + 256*partitions)
}

// checkRoom returns SHARE_SESSION_LIMIT_REACHED if a fetch would open or extend a session beyond the memory limit for
// sessions. s is nil for a new session. The caller holds mu.
func (m *Manager) checkRoom(s *session, r *Request) error {
	if r.Fetch == nil || r.Epoch == FinalEpoch || s == nil && r.Epoch != InitialEpoch {
		return nil
	}
	added := 0
	for _, asked := range r.Partitions {
		if s == nil || s.entries[asked.ID] == nil {
			added++
		}
	}
	if s != nil && added == 0 {
		return nil
	}
	if err := m.options.Memory.Admit(r.Member.Principal, sessionBytes(r.Member, added), s != nil); err != nil {
		return fmt.Errorf("share sessions cannot grow, because %w: %w", err, kafka.ShareSessionLimitReached)
	}
	return nil
}

// openSession opens a session, or restarts the member's existing session, which keeps its acquired records.
func (m *Manager) openSession(r *Request) (*session, error) {
	if slices.ContainsFunc(r.Partitions, func(p PartitionRequest) bool { return len(p.Acks) > 0 }) {
		return nil, fmt.Errorf("a request that opens a share session cannot acknowledge records: %w", kafka.InvalidRequest)
	}
	s := m.sessions[r.Member]
	if s == nil {
		if len(m.sessions) >= m.options.MaxSessions {
			return nil, fmt.Errorf("this broker has %d share sessions (group.share.max.share.sessions): %w",
				len(m.sessions), kafka.ShareSessionLimitReached)
		}
		m.lastOwner++
		s = &session{
			member: r.Member, owner: m.lastOwner, entries: map[kafka.TopicIDPartition]*entry{},
			unwatch: func() bool { return false }, stopFetch: func() {},
		}
		m.sessions[r.Member] = s
	}
	s.epoch = 1
	for _, e := range s.order {
		e.fetched = false
	}
	return s, nil
}

// watch ends a session when connection closes, unless the session has moved to another connection. The caller holds mu.
func (m *Manager) watch(connection context.Context, s *session) {
	if s.connection == connection {
		return
	}
	s.unwatch()
	s.connection = connection
	s.unwatch = context.AfterFunc(connection, func() { m.spawn(func() { m.end(s, connection) }) })
}

// end closes a session and releases its records. If a closed connection is the cause, lost is its context; end then
// does nothing if the session has moved to another connection or the manager is draining.
func (m *Manager) end(s *session, lost context.Context) { //nolint:revive // lost only identifies a connection
	m.mu.Lock()
	if s.ended || lost != nil && (s.connection != lost || m.draining) {
		m.mu.Unlock()
		return
	}
	s.ended = true
	s.unwatch()
	s.stopFetch()
	delete(m.sessions, s.member)
	m.options.Memory.Set(&s.account, "", 0)
	var left []*partition
	for _, e := range s.order {
		left = e.detach(left)
	}
	m.mu.Unlock()
	m.leave(s, left)
}

// detach clears the entry's partition and appends it to left, which the caller passes to Manager.leave.
func (e *entry) detach(left []*partition) []*partition {
	if e.partition != nil {
		left, e.partition = append(left, e.partition), nil
	}
	return left
}

// leave removes a session from the share partitions in left. It releases the session's records first, so that a
// partition is not evicted before that change is stored.
func (m *Manager) leave(s *session, left []*partition) {
	for _, p := range left {
		p.release(s.owner)
		m.mu.Lock()
		p.sessions--
		m.mu.Unlock()
		m.evict(p)
	}
}

// items updates the session's partitions, and returns those that a request concerns. The caller holds mu.
func (s *session) items(r *Request) []item {
	named := make(map[*entry][]window.Acknowledgement, len(r.Partitions))
	added := map[*entry]bool{}
	for _, asked := range r.Partitions {
		e := s.entries[asked.ID]
		if e == nil {
			e = &entry{id: asked.ID}
			s.entries[e.id], s.order = e, append(s.order, e)
		}
		if r.Fetch != nil && !e.fetched {
			e.fetched, added[e] = true, true
		}
		named[e] = append(named[e], asked.Acks...)
	}
	for _, id := range r.Forgotten {
		if e := s.entries[id]; e != nil {
			e.fetched = false
		}
	}
	items := make([]item, 0, len(s.order))
	for _, e := range s.order {
		acks, isNamed := named[e]
		fetched := e.fetched && r.Fetch != nil && r.Epoch != FinalEpoch
		if fetched || len(acks) > 0 || isNamed && r.Fetch == nil {
			items = append(items, item{
				Result: Result{ID: e.id}, entry: e, acks: acks, named: isNamed, added: added[e], fetched: fetched,
			})
		}
	}
	return items
}

// attach sets the share partition of each item, opening it if necessary. It returns the closed or outdated partitions
// that the session must leave. The caller holds mu.
func (m *Manager) attach(s *session, items []item) (left []*partition) {
	unknown := 0
	for i := range items {
		it := &items[i]
		e := it.entry
		if p := e.partition; p != nil && (p.ctx.Err() != nil || p.queue.Err() != nil) {
			left, it.reopened = e.detach(left), true
		}
		switch code := kafka.CodeOf(it.Err); {
		case it.Err != nil:
			if code != kafka.NotLeaderOrFollower && e.partition == nil {
				unknown++
				e.fetched = e.fetched && unknown <= maxUnknown
			}
			continue
		case s.ended || s.entries[e.id] != e || it.queue.Err() != nil:
			// The session or the leadership has changed since the partition was looked up.
			it.Err = kafka.NotLeaderOrFollower
			continue
		case e.partition == nil:
			e.partition = m.join(s.member.Group, it.queue)
		}
		it.partition, it.proof = e.partition, e.partition.nextRound(it.added)
	}
	return left
}

// prune removes from the session the partitions that the member neither fetches nor holds records of. It then calls
// leave for them and for those in left.
func (m *Manager) prune(s *session, left []*partition) {
	m.mu.Lock()
	s.order = slices.DeleteFunc(s.order, func(e *entry) bool {
		if e.fetched || e.partition != nil && e.partition.holds(s.owner) {
			return false
		}
		left = e.detach(left)
		delete(s.entries, e.id)
		return true
	})
	if cap(s.order) > 4*len(s.order)+64 { // reallocate to free memory, because slices and maps do not shrink by themselves
		s.order, s.entries = append([]*entry(nil), s.order...), maps.Collect(maps.All(s.entries))
	}
	if !s.ended {
		m.options.Memory.Set(&s.account, s.member.Principal, sessionBytes(s.member, len(s.order)))
	}
	m.mu.Unlock()
	m.leave(s, left)
}

// rotate makes the session's next fetch start with the partition that follows the entry served, so that all partitions
// get their turn.
func (m *Manager) rotate(s *session, served *entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if next := slices.Index(s.order, served) + 1; next < len(s.order) {
		s.order = append(s.order[next:], s.order[:next]...)
	}
}

// item is one partition of a request.
type item struct {
	Result
	entry *entry
	queue replica.Queue
	// The share partition; nil if its lookup failed, or the session or leadership changed during the lookup.
	partition *partition
	acks      []window.Acknowledgement
	tally     storage.Tally // counts the available bytes towards MinBytes

	named, added, fetched bool
	// The session's share partition was closed or outdated, so the member's earlier acquisitions are void.
	reopened bool
	loading  bool // the partition's next records are being loaded from the disk or the bucket

	// The coordinator request that stores the acknowledgements; 0 if there are none, or they could not be applied.
	stores round
	proof  round // the coordinator request that must succeed before records are acquired
}
