package api

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// The special fetch session epochs (KIP-227).
const (
	sessionEpochInitial int32 = 0  // a full request that asks for a new session
	sessionEpochFinal   int32 = -1 // a sessionless full request; closes the session given by its session id
)

// sessionIdle is the time after which an unused fetch session can be evicted to make room for a new one. A session in
// use can be evicted for a larger one once it is this old. Kafka's equivalent is the constant
// MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS.
const sessionIdle = 2 * time.Minute

// fetchPartition holds the fetch parameters that a client last sent for one partition.
type fetchPartition struct {
	topic            string        // set up to Fetch v12
	id               kafka.TopicID // set from Fetch v13
	partition        int32
	offset           int64
	maxBytes         int32
	leaderEpoch      kafka.LeaderEpoch
	lastFetchedEpoch kafka.LeaderEpoch
	cleaned          int64 // the follower's compaction progress
	logStartOffset   int64 // the follower's log start offset
	localStart       replica.LocalStart
	corrupt          bool
}

// fetch builds the replica manager's request from the result of the partition lookup.
func (f *fetchPartition) fetch(p *replica.Partition, err error) replica.FetchPartition {
	return replica.FetchPartition{
		Partition: p, Err: err, Offset: f.offset, MaxBytes: int(f.maxBytes),
		CurrentLeaderEpoch: max(f.leaderEpoch, kafka.NoLeaderEpoch), LastFetchedEpoch: f.lastFetchedEpoch,
		Cleaned: f.cleaned, LogStartOffset: f.logStartOffset, LocalStart: f.localStart, Corrupt: f.corrupt,
	}
}

func (f *fetchPartition) topicPartition() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: f.topic, Partition: f.partition}
}

func (f *fetchPartition) idPartition() kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: f.id, Partition: f.partition}
}

func (f *fetchPartition) sameTopic(other *fetchPartition) bool {
	return f.id == other.id && f.topic == other.topic
}

// sessionKey names a partition of a session: by id or by name, whichever the session's requests use.
type sessionKey struct {
	topic     string
	id        kafka.TopicID
	partition int32
}

// entryBytes estimates the memory of a partition in a session.
func (k sessionKey) entryBytes() int64 { return 400 + int64(len(k.topic)) }

// sessionEntry is one partition of a fetch session, with the offsets last sent to the client.
type sessionEntry struct {
	subscription   replica.Subscription
	wanted         fetchPartition
	topic          string // the topic's name, once resolved; staleID uses it to detect a recreated topic
	missing        bool   // the last lookup did not find the partition
	highWatermark  int64
	logStartOffset int64
	cleaned        int64
}

// untold is the value of a sessionEntry offset that the client does not know yet. It forces the next response to
// include the partition.
const untold = -1

// fetchSession remembers what a client fetches, so that its requests and responses carry only what has changed
// (KIP-227). A nil *fetchSession represents a sessionless fetch.
type fetchSession struct {
	id      int32
	owner   string // the only principal that may use the session
	byID    bool
	created time.Time
	// replicates is set for a follower's session, which uses no cache slot and is not evicted for consumers.
	replicates bool

	mu       sync.Mutex // guards the fields below
	epoch    int32      // the session epoch expected in the next request
	lastUsed time.Time
	entries  map[sessionKey]*sessionEntry
	full     bool // the current response is the session's first, and includes all partitions
	// isolation is the isolation level of the last request. If it changes, all partitions are checked again.
	isolation int8
	rights    fetchRights
	bytes     int64 // estimated memory of entries
	account   memory.Account
	closed    bool

	fetched replica.Session // has its own lock; this package calls its methods under mu
}

func (s *fetchSession) lock() {
	if s != nil {
		s.mu.Lock()
	}
}

func (s *fetchSession) unlock() {
	if s != nil {
		s.full = false
		s.mu.Unlock()
	}
}

// changed reports whether the response must include the partition, and records the result's offsets in entry. A
// partition is included while it has an error, and once more afterwards. The caller holds s.mu.
func (s *fetchSession) changed(entry *sessionEntry, result *replica.FetchResult) bool {
	if s == nil {
		return true
	}
	changed := s.full || result.Size() > 0 || result.Err != nil || result.Diverging != nil ||
		entry.highWatermark != result.HighWatermark || entry.logStartOffset != result.LogStartOffset ||
		entry.cleaned != result.Cleaned || result.Referral != replica.NoReferral
	entry.highWatermark, entry.logStartOffset = result.HighWatermark, result.LogStartOffset
	entry.cleaned = result.Cleaned
	if result.Err != nil || result.Diverging != nil { // the client ignores the high watermark of such a response
		entry.highWatermark = untold
	}
	return changed
}

// staleID refines an UNKNOWN_TOPIC_ID error, and returns other errors unchanged. The session remembers the topic's
// name, so it can report a recreated topic with INCONSISTENT_TOPIC_ID (KIP-516). The caller holds s.mu.
func (s *fetchSession) staleID(replicas *replica.Manager, entry *sessionEntry, err error) error {
	if s == nil || entry.topic == "" || !errors.Is(err, kafka.UnknownTopicID) {
		return err
	}
	if _, err := replicas.Partition(kafka.TopicPartition{
		Topic: entry.topic, Partition: entry.wanted.partition,
	}); err != nil {
		return err
	}
	return kafka.InconsistentTopicID
}

// update adds, changes and removes the session's partitions as an incremental request specifies. The caller holds s.mu.
func (s *fetchSession) update(request *kmsg.FetchRequest) {
	eachPartition(request, s.put)
	for i := range request.ForgottenTopics {
		topic := &request.ForgottenTopics[i]
		for _, partition := range topic.Partitions {
			key := sessionKey{topic: topic.Topic, id: topic.TopicID, partition: partition}
			if entry, known := s.entries[key]; known {
				s.fetched.Forget(&entry.subscription)
				delete(s.entries, key)
				s.bytes -= key.entryBytes()
			}
		}
	}
	if s.isolation != request.IsolationLevel {
		s.isolation = request.IsolationLevel
		for _, entry := range s.entries {
			s.put(entry.wanted)
		}
	}
}

func (s *fetchSession) put(wanted fetchPartition) {
	key := sessionKey{topic: wanted.topic, id: wanted.id, partition: wanted.partition}
	entry, known := s.entries[key]
	if !known {
		entry = &sessionEntry{highWatermark: untold, logStartOffset: untold}
		entry.subscription.Owner = entry
		s.entries[key] = entry
		s.bytes += key.entryBytes()
	}
	entry.wanted = wanted
	s.fetched.Want(&entry.subscription, wanted.fetch(nil, nil))
}

// close releases the partitions of a session that has been removed from the cache.
func (s *fetchSession) close(ledger *memory.Ledger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	ledger.Set(&s.account, "", 0)
	s.fetched.Close()
	for _, entry := range s.entries {
		s.fetched.Forget(&entry.subscription)
	}
}

// eachPartition calls visit for each partition that a request lists.
func eachPartition(request *kmsg.FetchRequest, visit func(fetchPartition)) {
	for i := range request.Topics {
		topic := &request.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			visit(fetchPartition{
				topic: topic.Topic, id: topic.TopicID, partition: p.Partition,
				offset: p.FetchOffset, maxBytes: p.PartitionMaxBytes,
				leaderEpoch:      kafka.LeaderEpoch(p.CurrentLeaderEpoch),
				lastFetchedEpoch: kafka.LeaderEpoch(p.LastFetchedEpoch),
				cleaned:          wire.Cleaned(&p.UnknownTags),
				logStartOffset:   p.LogStartOffset,
				localStart:       localStartOf(&p.UnknownTags),
				corrupt:          wire.Corrupt(&p.UnknownTags),
			})
		}
	}
}

// sessionCache holds the fetch sessions of all clients. Consumer sessions are limited in number and in total memory.
type sessionCache struct {
	slots  int
	memory *memory.Ledger // accounts for the memory of consumer sessions; may be nil

	mu        sync.Mutex // guards the fields below; acquired before fetchSession.mu
	sessions  map[int32]*fetchSession
	followers int // number of follower sessions
}

func newSessionCache(slots int) *sessionCache {
	return &sessionCache{slots: slots, sessions: map[int32]*fetchSession{}}
}

// begin finds or creates the request's fetch session. For a sessionless fetch, it returns a nil session and appends the
// requested partitions to wanted. It fails with FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH or
// FETCH_SESSION_TOPIC_ID_ERROR.
func (c *sessionCache) begin(owner string, request *kmsg.FetchRequest, wanted []fetchPartition) (
	*fetchSession, []fetchPartition, error,
) {
	if request.SessionEpoch == sessionEpochInitial || request.SessionEpoch == sessionEpochFinal {
		c.remove(owner, request.SessionID)
		var session *fetchSession
		if request.SessionEpoch == sessionEpochInitial && request.Version >= fetchSessionsFrom {
			session = c.create(owner, request)
		}
		if session == nil {
			eachPartition(request, func(one fetchPartition) { wanted = append(wanted, one) })
			return nil, wanted, nil
		}
		return session, wanted, nil
	}
	c.mu.Lock()
	session, ok := c.sessions[request.SessionID]
	c.mu.Unlock()
	if !ok || session.owner != owner {
		return nil, wanted, kafka.FetchSessionIDNotFound
	}
	err := c.advance(session, request)
	if errors.Is(err, memory.ErrFull) { // the client continues with a full request
		c.remove(owner, session.id)
		err = kafka.FetchSessionIDNotFound
	}
	if err != nil {
		return nil, wanted, err
	}
	return session, wanted, nil
}

// advance validates an incremental request, applies it to the session, and increments the session epoch.
func (c *sessionCache) advance(session *fetchSession, request *kmsg.FetchRequest) error {
	session.mu.Lock()
	defer session.mu.Unlock()
	switch {
	case session.byID != (request.Version >= fetchTopicIDsFrom):
		return kafka.FetchSessionTopicIDError
	case session.epoch != request.SessionEpoch:
		return kafka.InvalidFetchSessionEpoch
	}
	session.epoch = nextSessionEpoch(session.epoch)
	session.lastUsed = time.Now()
	session.update(request)
	return c.charge(session, true)
}

// charge accounts for the memory of a consumer's session, or returns an error if it does not fit. The caller must have
// exclusive access to the session.
func (c *sessionCache) charge(s *fetchSession, established bool) error {
	if s.replicates || s.closed {
		return nil
	}
	err := c.memory.Admit(s.owner, s.bytes-s.account.Bytes(), established)
	if err == nil {
		c.memory.Set(&s.account, s.owner, s.bytes)
	}
	return err
}

const fetchSessionsFrom = 7

// nextSessionEpoch increments a session epoch. It wraps to 1, because 0 starts a new session.
func nextSessionEpoch(epoch int32) int32 {
	if epoch+1 <= 0 {
		return 1
	}
	return epoch + 1
}

// create adds a new session to the cache. It returns nil if the request has no topics, or if no slot or memory can be
// freed. The client then keeps sending full requests, which are merely larger.
func (c *sessionCache) create(owner string, request *kmsg.FetchRequest) *fetchSession {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(request.Topics) == 0 {
		return nil
	}
	now := time.Now()
	session := &fetchSession{
		byID: request.Version >= fetchTopicIDsFrom, created: now, owner: owner,
		epoch: 1, lastUsed: now, full: true, entries: map[sessionKey]*sessionEntry{},
		isolation: request.IsolationLevel, replicates: followerOf(request) != nil,
	}
	eachPartition(request, session.put)
	if session.replicates {
		c.endFollowers(now)
		c.followers++
	} else if len(c.sessions)-c.followers >= c.slots && !c.evict(len(session.entries), now) {
		return nil
	}
	for c.charge(session, false) != nil {
		if !c.evict(0, now) { // size 0 evicts only idle sessions
			return nil
		}
	}
	session.id = c.freeID()
	c.sessions[session.id] = session
	return session
}

// freeID picks an unused id at random, so that a client from before a broker restart does not hit another client's
// session.
func (c *sessionCache) freeID() int32 {
	for {
		id := 1 + rand.Int32N(1<<31-1)
		if _, taken := c.sessions[id]; !taken {
			return id
		}
	}
}

// evict tries to evict one consumer session for a new session with the given number of partitions, and reports whether
// it did. It picks the least recently used session if that is idle. Otherwise it picks the smallest session older than
// sessionIdle, provided that it is smaller than the new one, because large sessions save more traffic (KIP-227). The
// caller holds c.mu.
func (c *sessionCache) evict(partitions int, now time.Time) bool {
	var idlest, smallest *fetchSession
	var lastUsed time.Time
	fewest := partitions
	for _, session := range c.sessions {
		if session.replicates {
			continue
		}
		session.mu.Lock()
		used, size := session.lastUsed, len(session.entries)
		session.mu.Unlock()
		if idlest == nil || used.Before(lastUsed) {
			idlest, lastUsed = session, used
		}
		if size < fewest && now.Sub(session.created) > sessionIdle {
			smallest, fewest = session, size
		}
	}
	switch {
	case idlest != nil && now.Sub(lastUsed) > sessionIdle:
		c.end(idlest)
	case smallest != nil:
		c.end(smallest)
	default:
		return false
	}
	return true
}

// endFollowers closes the follower sessions that have been unused for sessionIdle. They are abandoned, since a live
// follower fetches several times a second. The caller holds c.mu.
func (c *sessionCache) endFollowers(now time.Time) {
	for _, session := range c.sessions {
		if !session.replicates {
			continue
		}
		session.mu.Lock()
		idle := now.Sub(session.lastUsed) > sessionIdle
		session.mu.Unlock()
		if idle {
			c.end(session)
		}
	}
}

func (c *sessionCache) remove(owner string, id int32) {
	if id == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if session, known := c.sessions[id]; known && session.owner == owner {
		c.end(session)
	}
}

// end removes a session from the cache and closes it. The caller holds c.mu.
func (c *sessionCache) end(session *fetchSession) {
	delete(c.sessions, session.id)
	if session.replicates {
		c.followers--
	}
	session.close(c.memory)
}

// Len is the number of sessions.
func (c *sessionCache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sessions)
}

func localStartOf(tags *kmsg.Tags) (start replica.LocalStart) {
	start.Offset, start.Reported = wire.LocalStart(tags)
	return start
}
