package replica

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/replica/insync"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// isrChangeBackoff is the delay before a failed ISR change is retried. It lets the metadata that caused a
	// rejection reach this broker.
	isrChangeBackoff = 500 * time.Millisecond
	// maxISRChanges limits the changes in one request, and so the size of the resulting metadata command.
	maxISRChanges = 1000
	// looksPerLag is how many times followers are checked per replica.lag.time.max.ms.
	looksPerLag = 10
	minLook     = 50 * time.Millisecond
	// isrWarnAfter is how long ISR changes must keep failing before a warning is logged. It is longer than the election
	// of a controller, and than the timeout of one request.
	isrWarnAfter = 15 * time.Second
)

// isrQueue holds the partitions that need an ISR change.
type isrQueue struct {
	some chan struct{} // signals a newly queued partition
	// lastFailure is when a request last failed, and nextWarning is when continuing failures are next logged. Only the
	// askForISRs goroutine uses them.
	lastFailure, nextWarning time.Time

	mu  sync.Mutex // guards the field below; no other lock is taken under it
	due map[*Partition]time.Time
}

func newISRQueue() *isrQueue {
	return &isrQueue{some: make(chan struct{}, 1), due: map[*Partition]time.Time{}}
}

// add queues a partition. If it is already queued, it keeps its due time, so a backoff is not cut short.
func (w *isrQueue) add(p *Partition) {
	w.mu.Lock()
	_, known := w.due[p]
	if !known {
		w.due[p] = time.Time{}
	}
	w.mu.Unlock()
	if known {
		return
	}
	retry.Wake(w.some)
}

// rest queues a partition, and delays its next request until the given time.
func (w *isrQueue) rest(p *Partition, until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due[p] = until
}

// take dequeues the partitions that are due, and returns the time until the next one is, or 0 if none is left.
func (w *isrQueue) take(now time.Time) (ready []*Partition, rest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, due := range w.due {
		if left := due.Sub(now); left > 0 {
			rest = min(left, cmp.Or(rest, left))
			continue
		}
		ready = append(ready, p)
		delete(w.due, p)
	}
	return ready, rest
}

// askForISRs sends ISR changes to the controller until ctx ends: one request at a time, which batches the due
// changes.
func (m *Manager) askForISRs(ctx context.Context) {
	for {
		ready, rest := m.isrQueue.take(time.Now())
		if len(ready) > 0 {
			m.askFor(ctx, ready)
			continue
		}
		var rested <-chan time.Time
		if rest > 0 {
			rested = time.After(rest)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.isrQueue.some:
		case <-rested:
		}
	}
}

// pendingISRChange is a partition with its ISR change.
type pendingISRChange struct {
	partition *Partition
	followers *followers // nil if the change is this replica's resignation
	isrChange command.ISRChange
}

// askFor sends the ISR changes of some partitions. Failed changes are retried later if they are still needed.
func (m *Manager) askFor(ctx context.Context, ready []*Partition) {
	var all []pendingISRChange
	for _, p := range ready {
		if one, wants := p.ask(); wants {
			all = append(all, one)
		}
	}
	slices.SortFunc(all, func(a, b pendingISRChange) int {
		one, other := &a.isrChange.Partition, &b.isrChange.Partition
		return cmp.Or(bytes.Compare(one.ID[:], other.ID[:]), cmp.Compare(one.Partition, other.Partition))
	})
	m.flushBefore(all)
	for some := range slices.Chunk(all, maxISRChanges) {
		sent := make([]command.ISRChange, len(some))
		for i := range some {
			sent[i] = some[i].isrChange
		}
		results, err := m.options.ChangeISR(ctx, sent)
		m.logISRRequest(ctx, some, results, err)
		for i := range some {
			if err == nil && results[i] == nil {
				continue // accepted; the new ISR and partition epoch arrive with the metadata
			}
			some[i].failed()
		}
	}
}

// logISRRequest logs a request that has failed, or the partitions whose change was rejected. Both are normal while the
// controller or a broker changes, so they become warnings only when they persist.
func (m *Manager) logISRRequest(ctx context.Context, asked []pendingISRChange, results []error, err error) {
	var names []kafka.TopicPartition
	cause := err
	for i := range asked {
		if err != nil || results[i] != nil {
			names = append(names, asked[i].partition.topicPartition)
		}
		if err == nil {
			cause = cmp.Or(cause, results[i])
		}
	}
	if cause == nil || ctx.Err() != nil {
		return
	}
	now, w := time.Now(), m.isrQueue
	first := now.Sub(w.lastFailure) > isrWarnAfter
	w.lastFailure = now
	if first {
		w.nextWarning = now.Add(isrWarnAfter)
	}
	level := slog.LevelInfo
	if !first {
		if now.Before(w.nextWarning) {
			return
		}
		level, w.nextWarning = slog.LevelWarn, now.Add(time.Minute)
	}
	m.options.Logger.Log(ctx, level, "ISR change request to the controller failed, retrying", "count", len(names),
		"partitions", kafka.ListPartitions(names), "err", cause)
}

// ask returns the resignation or ISR change that the partition needs now, or false if it needs none. The ledger then
// treats an ISR change as in flight.
func (p *Partition) ask() (pendingISRChange, bool) {
	if request, wanted := p.resignation(); wanted {
		return pendingISRChange{partition: p, isrChange: request}, true
	}
	state := p.state.Load()
	if state.followers == nil {
		return pendingISRChange{}, false
	}
	state.followers.mu.Lock()
	defer state.followers.mu.Unlock()
	if state.followers.over {
		return pendingISRChange{}, false
	}
	isrChange, wants := state.followers.ledger.Ask(time.Now())
	return pendingISRChange{partition: p, followers: state.followers, isrChange: command.ISRChange{
		Partition: p.id, LeaderEpoch: state.epoch, PartitionEpoch: isrChange.PartitionEpoch, ISR: isrChange.ISR,
	}}, wants
}

// failed schedules a retry after isrChangeBackoff, and informs the ledger.
func (a *pendingISRChange) failed() {
	a.partition.manager.isrChanges.failed.Add(1)
	a.partition.manager.isrQueue.rest(a.partition, time.Now().Add(isrChangeBackoff))
	if a.followers == nil {
		return
	}
	a.partition.commit(a.followers.tell(a.partition.log, func(ledger *insync.Ledger, now time.Time) {
		ledger.Failed(a.isrChange.PartitionEpoch, now)
	}))
}

// watchFollowers periodically checks the followers of all led partitions until ctx ends, because a stalled follower
// causes no other event.
func (m *Manager) watchFollowers(ctx context.Context) {
	for {
		if retry.Sleep(ctx, max(m.lagMax()/looksPerLag, minLook)) != nil {
			return
		}
		m.tellFollowers(func(*Partition) func(*insync.Ledger, time.Time) { return (*insync.Ledger).Tick })
	}
}

// learnBrokers applies changes to the brokers' states and racks. Racks determine a leader's flush policy.
func (m *Manager) learnBrokers(img *image.Image) {
	m.tellFollowers(func(p *Partition) func(*insync.Ledger, time.Time) {
		spec, found := img.PartitionByID(p.id)
		if !found {
			return nil
		}
		p.setFlushPolicy(spec)
		standing := standing(img, spec)
		return func(ledger *insync.Ledger, now time.Time) { ledger.Learn(standing, now) }
	})
}

// tellFollowers updates the ledger of each replicated partition that this broker leads. fact returns the update for a
// partition, or nil to skip it.
func (m *Manager) tellFollowers(fact func(*Partition) func(*insync.Ledger, time.Time)) {
	var led []*Partition
	m.mu.RLock()
	for _, p := range m.byID {
		if p.state.Load().followers != nil {
			led = append(led, p)
		}
	}
	m.mu.RUnlock()
	for _, p := range led {
		if followers := p.state.Load().followers; followers != nil {
			if told := fact(p); told != nil {
				p.commit(followers.tell(p.log, told))
			}
		}
	}
}
