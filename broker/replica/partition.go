package replica

import (
	"fmt"
	"sync/atomic"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Isolation is a consumer's isolation level (KIP-98).
type Isolation int8

// The isolation levels, by their values on the wire.
const (
	ReadUncommitted Isolation = 0
	ReadCommitted   Isolation = 1
)

// Partition is one replica of a partition on this broker, which leads or follows.
type Partition struct {
	topicPartition kafka.TopicPartition
	id             kafka.TopicIDPartition
	source         kafka.UUID // on a read replica, the attachment that the topic comes from; zero otherwise
	manager        *Manager
	counts         *topicCounts // the topic's counters, shared by its partitions

	// log is nil if the log could not be opened or created; fault then holds the reason.
	log       *storage.Log
	fault     error
	directory kafka.UUID // the assigned log directory if log is nil; guarded by Manager.applying
	// If log is nil, savedEnd is a lower bound of its end offset, uploadedEpochs may hold the leader epochs of the
	// remote segments, and sealed the readable local ones. See uploadedTier and servesSealed.
	savedEnd       int64
	sealed         *storage.Sealed
	uploadedEpochs atomic.Pointer[epochs.History]

	// config and state are replaced as a whole when the metadata changes, and read without a lock.
	config atomic.Pointer[settings.TopicConfig]
	state  atomic.Pointer[leadership]

	subscribers subscribers
	changes     atomic.Uint64 // incremented on each change, before waiting fetches are rechecked
	cleaned     cleanedReplicas
	throttled   throttled
	first       firstBatches

	// On a follower, the high watermark in the leader's last response; reset to 0 in each new leader epoch.
	leaderHighWatermark atomic.Int64
	leaderStable        atomic.Int64 // the leader's last stable offset; 0 while this follower is behind
	// unprovedFrom is the first leader epoch in which the log may be replaced with an empty one: one more than the latest
	// epoch in which this replica may have fetched into it. See mayBeReplaced.
	unprovedFrom atomic.Int32
	// The latest epoch in which another broker is known to lead; if it is above state's epoch, this broker no longer acts
	// as leader.
	superseded  atomic.Int32
	repeated    atomic.Int64 // the offset up to which repeatDeletion applied a DeleteRecords
	failedReads atomic.Int64 // consumer reads that hit a damaged segment: see readsAround
	isolated    atomic.Bool  // the leader is cut off from its in-sync followers, and rejects acks=all; see Manager.Isolate
	cutOff      atomic.Bool  // like isolated, but also set for internal topics
	// While the partition epoch is below narrowsBy, the leader must flush before it commits. A leader that requests an ISR
	// within one failure domain sets it to the next partition epoch, in which the request's outcome is known.
	// Manager.applying guards it.
	narrowsBy int32

	// nextFetch is a semaphore held by NextFetch. The fetcher calls that from several goroutines when the leader
	// epoch changes, and none of them may report the end of a log that another one is discarding.
	nextFetch    chan struct{}
	rereplicates atomic.Bool // the log lacks needed old records, and is discarded once that is safe
	// warned is the last message logged by survey.warn, which uses it to suppress repeats.
	warned atomic.Pointer[string]
	// downloading is set during survey.download, and downloadErr holds the result of the last one.
	downloading atomic.Bool
	downloadErr atomic.Pointer[error]

	// Whether this follower's fetches report a LocalStart, as of the last image; guarded by Manager.applying.
	reportsLocalStart bool

	// sourceEnd is the source's leader epoch and high watermark on the leader of a linked partition, or nil if they are
	// unknown; see Copy.SetSourceEnd.
	sourceEnd  atomic.Pointer[epochs.End]
	resumedIn  atomic.Int32 // the leader epoch in which a promoted partition became a copy again
	truncation atomic.Pointer[sourceTruncation]
}

// leadership is a snapshot of a partition's metadata. It is replaced as a whole, so readers see a consistent state.
type leadership struct {
	leader   kafka.BrokerID
	epoch    kafka.LeaderEpoch
	replicas int
	adding   int // number of replicas that a reassignment is adding
	moving   bool
	isr      int
	minimum  int // the minimum ISR size for acks=all
	tier     *image.TierState
	inSync   bool // this broker is in the ISR
	deleted  bool
	// link is the topic's link, if any. firstEpoch is the topic's first leader epoch after an undone deletion.
	link       *image.TopicLink
	firstEpoch kafka.LeaderEpoch
	// erasedBelow is the offset below which only remote segments are read, because of an erasure.
	erasedBelow int64
	// alwaysInSync is true if this replica has been in the ISR, without a restart, since the first leader epoch.
	alwaysInSync bool
	// lastCopy is true if this replica resigned as the last one known to have all committed records; see holdsLastCopy.
	lastCopy bool
	// elsewhere is set if the replica is deleted, but the partition still exists on other brokers.
	elsewhere bool
	// begin is the log end offset at which this broker became leader. followers tracks the other replicas; it is nil if
	// there are none, or another broker leads.
	begin     int64
	followers *followers
}

// TopicPartition returns the topic name and partition number.
func (p *Partition) TopicPartition() kafka.TopicPartition { return p.topicPartition }

// ID returns the topic id and partition number.
func (p *Partition) ID() kafka.TopicIDPartition { return p.id }

// Config returns the topic's effective settings, including those inherited from the broker.
func (p *Partition) Config() *settings.TopicConfig { return p.config.Load() }

// LeaderEpoch is the epoch of the current leadership.
func (p *Partition) LeaderEpoch() kafka.LeaderEpoch { return p.state.Load().epoch }

// Leader is the broker that leads the partition now.
func (p *Partition) Leader() kafka.BrokerID { return p.state.Load().leader }

// Log returns the local log, or a storage error that says why there is none.
func (p *Partition) Log() (*storage.Log, error) {
	if p.log == nil {
		return nil, p.fault
	}
	return p.log, nil
}

// usableLog is like Log, but also fails if the log is offline.
func (p *Partition) usableLog() (*storage.Log, error) {
	log, err := p.Log()
	if err == nil {
		err = log.Err()
	}
	return log, err
}

// CheckLeader returns an error unless this broker leads the partition in the requested epoch. kafka.NoLeaderEpoch
// matches any epoch.
func (p *Partition) CheckLeader(requested kafka.LeaderEpoch) error {
	_, err := p.leaderLog(requested)
	return err
}

// leaderLog returns the log for a request that only the leader serves. requested is the client's leader epoch, or −1
// (KIP-320): an older one is fenced, and a newer one is unknown. A storage error takes precedence, because the
// partition may then have no other leader to redirect the client to.
func (p *Partition) leaderLog(requested kafka.LeaderEpoch) (*storage.Log, error) {
	log, _, err := p.leading(requested)
	return log, err
}

// leading is like leaderLog, but also returns the leadership that it checked, even with an error.
func (p *Partition) leading(requested kafka.LeaderEpoch) (*storage.Log, *leadership, error) {
	state := p.state.Load()
	if state.deleted {
		return nil, state, state.absence()
	}
	log, err := p.usableLog()
	switch {
	case err != nil:
		return nil, state, err
	case state.leader != p.manager.options.BrokerID, int32(state.epoch) < p.superseded.Load():
		return nil, state, kafka.NotLeaderOrFollower
	}
	if err := p.checkEpoch(state, requested); err != nil {
		return nil, state, err
	}
	return log, state, nil
}

// checkEpoch validates a request's leader epoch against a leadership.
func (p *Partition) checkEpoch(state *leadership, requested kafka.LeaderEpoch) error {
	switch {
	case requested != kafka.NoLeaderEpoch && requested < state.epoch:
		return fmt.Errorf("%s has leader epoch %d: %w", p.topicPartition, state.epoch, kafka.FencedLeaderEpoch)
	case requested > state.epoch:
		return fmt.Errorf("%s has leader epoch %d: %w", p.topicPartition, state.epoch, kafka.UnknownLeaderEpoch)
	}
	return nil
}

// limit is the exclusive upper bound of what a reader of the given isolation may see.
func limit(log *storage.Log, isolation Isolation) int64 {
	if isolation == ReadCommitted {
		return log.VisibleStableOffset()
	}
	return log.HighWatermark()
}

// groupCommit reports whether the high watermark of the partition waits for the flushed offset.
func (p *Partition) groupCommit() bool { return p.log.Policy() == storage.FlushGroup }

// advance moves the high watermark as far as replication and flushing allow, and wakes the waiters. On a follower, it
// moves it towards the leader's high watermark.
func (p *Partition) advance() {
	switch state := p.state.Load(); {
	case state == nil:
		return
	case state.followers != nil:
		p.commit(state.followers.moved(p.log, p.groupCommit()))
		return
	case state.replicas > 1:
		p.followHighWatermark()
		return
	}
	target := p.log.EndOffset()
	if p.groupCommit() {
		target = p.log.FlushedOffset()
	}
	if target > p.log.HighWatermark() && !p.manager.pause.defers(p) {
		p.log.SetHighWatermark(target)
		if committed := p.manager.options.Committed; committed != nil {
			committed(p.topicPartition)
		}
	}
	p.changed()
}
