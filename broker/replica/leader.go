package replica

import (
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/replica/insync"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// followers is the leader's state for a partition's other replicas, within one leader epoch.
type followers struct {
	partition *Partition

	// mu guards the fields below. The log's own lock is taken under it, so that a high watermark computed by the ledger
	// never reaches the log after the leadership is over.
	mu      sync.Mutex
	ledger  *insync.Ledger
	starts  map[kafka.BrokerID]int64 // the followers' log start offsets
	corrupt []kafka.BrokerID         // followers that have reported a corrupt segment
	local   localStarts
	over    bool
}

// progress describes the effects of an update to the insync.Ledger, which Partition.commit acts on.
type progress struct {
	committed bool // the high watermark has moved
	changeISR bool // an ISR change must be requested
}

// tell calls fact with the ledger under f.mu, and then advances the log's high watermark to the ledger's, unless the
// manager is paused. It does nothing once the leader epoch is over.
func (f *followers) tell(log *storage.Log, fact func(*insync.Ledger, time.Time)) progress {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.over {
		return progress{}
	}
	fact(f.ledger, now)
	before := log.HighWatermark()
	committed := f.ledger.HighWatermark()
	return progress{
		committed: committed > before && !f.partition.manager.pause.defers(f.partition) &&
			log.SetHighWatermark(committed) > before,
		changeISR: f.ledger.Wants(now),
	}
}

// moved updates the ledger after an append or a flush.
func (f *followers) moved(log *storage.Log, groupCommit bool) progress {
	return f.tell(log, func(ledger *insync.Ledger, now time.Time) {
		end := log.EndOffset()
		safe := end
		if groupCommit {
			safe = log.FlushedOffset()
		}
		ledger.Moved(end, safe, now)
	})
}

// end marks the leader epoch as over, so that later updates are ignored.
func (f *followers) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.over = true
}

// commit acts on a ledger update: it queues an ISR change, and wakes the waiters if the high watermark has advanced.
func (p *Partition) commit(next progress) {
	if next.changeISR && p.manager.options.ChangeISR != nil {
		p.manager.isrQueue.add(p)
	}
	if !next.committed {
		return
	}
	if committed := p.manager.options.Committed; committed != nil {
		committed(p.topicPartition)
	}
	p.highWatermarkAdvanced()
}

// standing returns a partition's epoch, ISR, minimum ISR size and replica states, in the form that insync.Ledger takes.
func standing(img *image.Image, spec *image.Partition) insync.Standing {
	s := insync.Standing{Epoch: spec.PartitionEpoch, ISR: spec.ISR, Minimum: minimum(spec)}
	for _, id := range spec.Replicas {
		replica := insync.Replica{ID: id, Epoch: -1, Barred: true}
		if broker, known := img.Broker(id); known {
			replica.Epoch = broker.Epoch
			replica.Barred = broker.Fenced || broker.Stopping || broker.Unhealthy() && spec.BarsUnhealthy()
		}
		s.Replicas = append(s.Replicas, replica)
	}
	return s
}

// minimum is how many replicas must be in sync for records to be committed.
func minimum(spec *image.Partition) int {
	if breakage.TwoMinimums {
		return 1
	}
	return spec.Minimum()
}

// beginLeadership switches the log to leader or follower mode for next, and sets up or carries over next.followers.
// Call it before next is published to requests.
func (p *Partition) beginLeadership(previous, next *leadership, spec *image.Partition) {
	leads := next.leader == p.manager.options.BrokerID
	goesOn := previous != nil && previous.leader == next.leader && previous.epoch == next.epoch
	if leads && goesOn && next.replicas > 1 {
		next.begin, next.followers = previous.begin, previous.followers
	} else if previous != nil && previous.followers != nil {
		previous.followers.end()
	}
	switch {
	case goesOn:
	case leads:
		p.lead(previous, next)
		if next.tier == nil && !next.linked() {
			if err := p.repeatDeletion(spec.Deleted); err != nil {
				p.manager.options.Logger.Error("failed to apply a DeleteRecords request that this replica had missed",
					"partition", p.topicPartition.String(), "start", spec.Deleted.Offset, "err", err)
			}
		}
		next.begin = p.log.EndOffset() // safe to read now: the log rejects appends from earlier epochs
	default:
		p.log.Follow(next.epoch)
		p.leaderHighWatermark.Store(0) // after an unclean election, the new leader's high watermark may be lower
		if breakage.TruncationByHighWatermark {
			_ = p.log.TruncateAs(next.epoch, p.log.HighWatermark())
		}
	}
	if !leads || next.replicas == 1 {
		return
	}
	standing := standing(p.manager.newest(), spec)
	if next.followers != nil {
		p.manager.isrChanges.count(previous.isr, next.isr)
		p.commit(next.followers.tell(p.log, func(ledger *insync.Ledger, now time.Time) { ledger.Learn(standing, now) }))
		return
	}
	next.followers = &followers{partition: p, ledger: insync.New(insync.Leadership{
		Leader: next.leader, Begin: next.begin, HighWatermark: p.log.HighWatermark(), LagMax: p.manager.lagMax(),
	}, standing, time.Now())}
}

// newest returns the latest image passed to Apply, which may still be applying it.
func (m *Manager) newest() *image.Image {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.image
}

// lagMax returns replica.lag.time.max.ms, or 0 if Options.ReplicaLagTimeMax is nil.
func (m *Manager) lagMax() time.Duration {
	if m.options.ReplicaLagTimeMax == nil {
		return 0
	}
	return m.options.ReplicaLagTimeMax()
}

// noteFetch records a follower's fetch offset as its log end offset, along with the other state that its fetch reports.
// It ignores a follower whose offset is out of range, or whose log diverges from the leader's.
func (p *Partition) noteFetch(from *Follower, f *FetchPartition) error {
	log, state, err := p.leading(f.CurrentLeaderEpoch)
	if err != nil {
		return err
	}
	if f.Offset < log.LogStartOffset() || f.Offset > log.EndOffset() {
		return nil
	}
	if f.LastFetchedEpoch != kafka.NoLeaderEpoch {
		if _, differs := divergence(log, f); differs {
			return nil
		}
	}
	known, begins := false, false
	p.followerCleaned(from.ID, state.epoch, f.Cleaned)
	if state.followers != nil {
		p.commit(state.followers.tell(log, func(ledger *insync.Ledger, now time.Time) {
			known = ledger.Fetched(from.ID, from.Epoch, f.Offset, now)
			begins = known && state.followers.noteStart(from.ID, f.LogStartOffset)
			if known {
				state.followers.noteCorrupt(from.ID, f)
			}
			if known && state.tier != nil {
				state.followers.local.note(from.ID, f.LocalStart)
			}
		}))
	}
	if begins {
		p.manager.waiters.Check(p)
	}
	if !known {
		return fmt.Errorf("broker %d is not a known replica of %s: %w",
			from.ID, p.topicPartition, kafka.UnknownLeaderEpoch)
	}
	return nil
}
