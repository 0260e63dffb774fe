package coordinator

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/wirestring"
)

// Shard is this broker's replica of one journal, with its view. On the leader it lasts for one leader epoch, and also
// holds the lock for the coordinator's in-memory state. That state may include changes that the view has not applied
// yet; a response that acknowledges such a change must wait for it with Await.
type Shard struct {
	// State is the coordinator's in-memory state, guarded by the shard's lock. Options.Loaded sets it.
	State any

	runtime   *Runtime
	role      role
	partition int32
	epoch     kafka.LeaderEpoch // the leader epoch, if this broker leads
	journal   Journal
	view      *view
	logger    *slog.Logger
	previous  *Shard        // the partition's previous shard, which may still be writing the view; or nil
	wake      chan struct{} // signalled when there is work
	gone      chan struct{} // closed when the shard's role ends
	resigned  sync.Once
	ended     chan struct{} // closed when run has returned, and so no longer writes the view
	tried     chan struct{} // closed when the first attempt to load has ended, whether the shard serves or not

	lost bool // the journal may have lost its records; owned by the run goroutine

	applied atomic.Int64 // the journal offset up to which the view is written
	loaded  atomic.Bool  // the shard has finished loading at least once
	drained atomic.Bool  // the shard was serving when the shutdown began

	status atomic.Int32 // one of the statuses below; changed with mu held

	mu sync.Mutex // guards State; see Lock

	waiting sync.Mutex // guards the field below; no other lock is taken under it
	waiters []waiter   // sorted by end offset
}

// waiter waits until the view has applied the journal up to an offset.
type waiter struct {
	end  int64
	done func(error)
}

// role is a broker's role for a journal.
type role int

const (
	leader     role = iota
	follower        // keeps its view up to date, so that it can take over at once
	nonReplica      // the broker has no replica, and deletes the view
)

// The statuses of a shard.
const (
	loading  int32 = iota
	serving        // the only status in which Shard.Append succeeds
	failed         // loading is retried later
	draining       // shutting down; requests whose records are already appended still complete
	resigned       // no longer the leader, or never was
)

func newShard(r *Runtime, role role, partition int32, epoch kafka.LeaderEpoch, journal Journal) *Shard {
	s := &Shard{
		runtime: r, role: role, partition: partition, epoch: epoch, journal: journal,
		view:     newView(r.options.Store, r.topic, partition),
		logger:   r.options.Logger.With("topic", r.options.Topic, "partition", partition, "epoch", epoch),
		previous: r.last[partition],
		wake:     make(chan struct{}, 1),
		gone:     make(chan struct{}),
		ended:    make(chan struct{}),
		tried:    make(chan struct{}),
	}
	if role != leader {
		s.status.Store(resigned)
	}
	return s
}

// Partition returns the journal's partition number.
func (s *Shard) Partition() int32 { return s.partition }

// Epoch returns the journal's leader epoch, which also serves as the coordinator epoch.
func (s *Shard) Epoch() kafka.LeaderEpoch { return s.epoch }

// End returns the journal's log end offset.
func (s *Shard) End() int64 { return s.journal.Bounds().End }

// Lock locks the shard, which serializes requests and changes to the in-memory state.
func (s *Shard) Lock() { s.mu.Lock() }

// Unlock unlocks the shard.
func (s *Shard) Unlock() { s.mu.Unlock() }

// Serving returns nil if the shard is serving, or else the reason. Call it after Lock and before using State. The
// result is valid until Unlock.
func (s *Shard) Serving() error { return s.err() }

// CheckInContact returns NOT_COORDINATOR if the broker is cut off from the cluster, and so may have been replaced.
func (s *Shard) CheckInContact() error {
	if s.journal.Bounds().CutOff {
		return s.notCoordinator()
	}
	return nil
}

// IsCurrent reports whether the view is up to date: the shard is serving, or was until the shutdown began.
func (s *Shard) IsCurrent() bool { return s.status.Load() == serving || s.drained.Load() }

func (s *Shard) err() error {
	switch s.status.Load() {
	case serving:
		return nil
	case loading:
		return fmt.Errorf("%s-%d is loading: %w", s.runtime.options.Topic, s.partition,
			kafka.CoordinatorLoadInProgress)
	case draining:
		return fmt.Errorf("the broker is shutting down: %w", kafka.CoordinatorNotAvailable)
	}
	return s.notCoordinator()
}

// isTrying reports whether the first attempt to load is under way.
func (s *Shard) isTrying() bool {
	select {
	case <-s.tried:
		return false
	default:
		return true
	}
}

func (s *Shard) notCoordinator() error {
	return fmt.Errorf("this broker is not the leader of %s-%d: %w",
		s.runtime.options.Topic, s.partition, kafka.NotCoordinator)
}

// Entry is the latest record of a key in a view.
type Entry struct {
	Offset int64 // the record's offset in the journal
	Value  []byte
}

// Get returns the newest committed record of a key; false if there is none.
func (s *Shard) Get(key []byte) (Entry, bool, error) { return s.view.get(key) }

// Scan visits the committed records whose keys begin with prefix, in the order of the keys, until visit returns an
// error. Key and value are valid during the visit only.
func (s *Shard) Scan(prefix []byte, visit func(key []byte, entry Entry) error) error {
	return s.view.scan(prefix, visit)
}

// Staged reports whether an open transaction has an acknowledged record for the key. Call it before Get, so that a
// transaction that commits in between is seen by one of the two.
func (s *Shard) Staged(key []byte) bool { return s.view.staged.has(key) }

// StagedKeys lists the keys that begin with prefix for which an open transaction has a record.
func (s *Shard) StagedKeys(prefix []byte) [][]byte { return s.view.staged.keys(prefix) }

// StagedEntries returns the records that open transactions have for a key. Like Staged, call it before Get.
func (s *Shard) StagedEntries(key []byte) (entries []Entry, _ error) {
	for _, producer := range s.view.staged.producers(key) {
		stored, err := s.view.store.Get(s.view.stagedKey(producer, key))
		if err != nil {
			return nil, err
		}
		if stored == nil { // the record is not applied yet, or its transaction has just ended
			continue
		}
		entry, err := parseStaged(stored)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// Append appends one batch to the journal, and returns the offset after it. The caller holds the shard's lock. If
// producer is not nil, the records are part of its transaction, and become visible in the view when that commits.
//
// After an error nothing was appended, and the caller must leave its in-memory state unchanged. Errors include
// NOT_COORDINATOR if the leadership has ended, COORDINATOR_NOT_AVAILABLE if the journal is temporarily unwritable, and
// MESSAGE_TOO_LARGE or RECORD_LIST_TOO_LARGE if the records do not fit in a batch.
func (s *Shard) Append(producer *Producer, records ...Record) (end int64, err error) {
	if err := s.err(); err != nil {
		return 0, err
	}
	if slices.ContainsFunc(records, func(r Record) bool { return r.tooLong }) {
		return 0, wirestring.ErrTooLong
	}
	if limit := s.runtime.options.MaxStagedBytes; producer != nil && limit > 0 && s.view.staged.size() > limit {
		return 0, fmt.Errorf("open transactions hold too many offsets: %w", kafka.CoordinatorNotAvailable)
	}
	end, err = s.journal.Append(producer, records)
	if err != nil {
		return 0, appendError(err)
	}
	return end, nil
}

// appendError maps a journal error to the code that a coordinator's clients expect, as Kafka does.
func appendError(err error) error {
	switch code := kafka.CodeOf(err); code {
	case kafka.NotLeaderOrFollower, kafka.FencedLeaderEpoch, kafka.KafkaStorageError:
		return recoded{err, kafka.NotCoordinator}
	case kafka.UnknownTopicOrPartition, kafka.NotEnoughReplicas, kafka.NotEnoughReplicasAppended,
		kafka.RequestTimedOut:
		return recoded{err, kafka.CoordinatorNotAvailable}
	}
	return err
}

// recoded keeps an error's message, but replaces its Kafka error code.
type recoded struct {
	error
	code kafka.Errno
}

func (e recoded) Unwrap() error { return e.code }

// Await calls done once, when all records below end are committed and in the view, so that a response may reflect them.
// Call it with the lock held, right after Append. done runs later, without any lock. It gets NOT_COORDINATOR if the
// leadership ends first, and the records may or may not survive then.
func (s *Shard) Await(end int64, done func(error)) {
	s.waiting.Lock()
	at, _ := slices.BinarySearchFunc(s.waiters, end, func(w waiter, end int64) int {
		if w.end <= end { // insert after existing waiters for the same offset
			return -1
		}
		return 1
	})
	s.waiters = slices.Insert(s.waiters, at, waiter{end, done})
	s.waiting.Unlock()
	s.wakeUp()
}

// lose sets a status other than serving. If the shard was serving, it discards the in-memory state.
func (s *Shard) lose(status int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLost(status)
}

// setLost is like lose, but the caller holds s.mu. A resigned shard keeps its status, and a draining shard can only
// become resigned.
func (s *Shard) setLost(status int32) {
	before := s.status.Load()
	if before == resigned || before == draining && status != resigned {
		return
	}
	s.drained.Store(before == serving && status == draining)
	s.status.Store(status)
	if before == serving {
		s.runtime.options.Lost(s)
		s.State = nil
	}
}

// resign ends the shard's role without blocking. The shard's own goroutine fails the waiters.
func (s *Shard) resign() { s.resigned.Do(func() { close(s.gone) }) }

func (s *Shard) wakeUp() {
	retry.Wake(s.wake)
}

// takeWaiters removes and returns the waiters for offsets up to applied.
func (s *Shard) takeWaiters(applied int64) []waiter {
	s.waiting.Lock()
	defer s.waiting.Unlock()
	count := 0
	for count < len(s.waiters) && s.waiters[count].end <= applied {
		count++
	}
	taken := slices.Clone(s.waiters[:count])
	s.waiters = slices.Delete(s.waiters, 0, count)
	return taken
}
