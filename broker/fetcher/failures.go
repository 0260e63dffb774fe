package fetcher

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// reconnectAfter is how long a leader may reject a partition before the worker reconnects, in case the connection
	// is at fault. It is far longer than metadata takes to reach all brokers. The interval doubles up to
	// maxReconnectAfter, because each reconnect costs a full fetch request.
	reconnectAfter, maxReconnectAfter = 5 * time.Second, time.Minute
	// warnAfter is how long a failure must last before a warning is logged. It is longer than a restart or a failover
	// takes by default. A warning is repeated every warnEvery.
	warnAfter, warnEvery = 10 * time.Second, 5 * time.Minute
)

// Failure describes an ongoing failure to replicate from a leader.
type Failure struct {
	Leader kafka.BrokerID
	// Partition is the failing partition. It is zero if the leader does not respond, which affects all its partitions.
	Partition kafka.TopicPartition
	For       time.Duration
	Err       error
}

var errNoResponse = errors.New("no response to a fetch request")

// Failures returns the connection and partition failures that have lasted for atLeast or longer. It is safe for
// concurrent use.
func (f *Fetcher) Failures(atLeast time.Duration) (failures []Failure) {
	now := time.Now()
	for _, w := range f.counts.running.all() {
		if failure, failing := w.connectionFailure(now); failing && failure.For >= atLeast {
			failures = append(failures, failure)
			continue
		}
		failures = append(failures, w.partitionFailures(now, atLeast)...)
	}
	slices.SortFunc(failures, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Leader, b.Leader), cmp.Compare(a.Partition.Topic, b.Partition.Topic),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	return failures
}

// Unreachable returns the sorted ids of the leaders whose fetch response has been overdue for atLeast or longer,
// because the connection fails, reaches the wrong broker, or is silent. Time spent on this broker's own disk does not
// count. It is safe for concurrent use.
func (f *Fetcher) Unreachable(atLeast time.Duration) (leaders []kafka.BrokerID) {
	now := time.Now()
	for _, w := range f.counts.running.all() {
		if failure, failing := w.connectionFailure(now); failing && failure.For >= atLeast {
			leaders = append(leaders, failure.Leader)
		}
	}
	slices.Sort(leaders)
	return slices.Compact(leaders)
}

// workerSet is the set of running workers.
type workerSet struct {
	mu      sync.Mutex // guards the field below; no other lock is taken under it
	workers map[*worker]struct{}
}

func (s *workerSet) add(w *worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.workers == nil {
		s.workers = map[*worker]struct{}{}
	}
	s.workers[w] = struct{}{}
}

func (s *workerSet) remove(w *worker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.workers, w)
}

func (s *workerSet) all() []*worker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.workers))
}

// partitionFailure describes a partition's current series of failed fetches: when it began, and the latest error.
type partitionFailure struct {
	name     kafka.TopicPartition
	since    time.Time
	err      error
	rejected bool // true if the leader returned the error, false if it is local
}

// escalation holds the times that pace a worker's reconnects and warnings while failures persist.
type escalation struct {
	checked     time.Time
	reconnected time.Time
	reconnect   time.Duration // the time from the last reconnect to the next; 0 before the first
	// The times of the last warnings about the connection and about partitions. Each is reset to zero when its failure
	// ends.
	warnedConnection, warnedPartitions time.Time
}

// awaitResponse sets the time at which a fetch response becomes overdue, unless it is still set from an unanswered
// request. It does not block.
func (w *worker) awaitResponse() {
	if w.responseDue.Load() == 0 {
		w.responseDue.Store(int64(time.Since(w.begun) + w.options.Config.MaxWait + 1))
	}
}

func (w *worker) connectionFailure(now time.Time) (Failure, bool) {
	due := time.Duration(w.responseDue.Load())
	if due == 0 || now.Sub(w.begun) < due {
		return Failure{}, false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return Failure{Leader: w.key.leader, For: now.Sub(w.begun) - due, Err: cmp.Or(w.connectionErr, errNoResponse)}, true
}

func (w *worker) partitionFailures(now time.Time, atLeast time.Duration) (failures []Failure) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.failures {
		if lasted := now.Sub(one.since); lasted >= atLeast {
			failures = append(failures, Failure{Leader: w.key.leader, Partition: one.name, For: lasted, Err: one.err})
		}
	}
	return failures
}

// connectionFailed records a failed request to the leader. It logs the first of consecutive failures, and warns
// periodically if they persist.
func (w *worker) connectionFailed(err error) {
	if w.connectionErr == nil {
		w.counts.unreached.Add(1)
		w.options.Logger.Info("fetch from the leader failed, reconnecting", "leader", w.key.leader, "err", err)
	}
	w.mu.Lock()
	w.connectionErr = err
	w.mu.Unlock()
	now := time.Now()
	if failure, _ := w.connectionFailure(now); failure.For >= warnAfter && now.Sub(w.next.warnedConnection) >= warnEvery {
		w.next.warnedConnection = now
		var names []kafka.TopicPartition
		for _, f := range w.session.partitions {
			if !f.left {
				names = append(names, f.partition.TopicPartition())
			}
		}
		w.warn("fetches from the leader keep failing, retrying", failure, names)
	}
}

// clearConnectionFailure clears the response deadline and the connection error, and reports whether there was such an
// error.
func (w *worker) clearConnectionFailure() bool {
	w.responseDue.Store(0)
	if w.connectionErr == nil {
		return false
	}
	w.counts.unreached.Add(-1)
	w.next.warnedConnection = time.Time{}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.connectionErr = nil
	return true
}

func (w *worker) partitionFailed(f *followed, err error, rejected bool) {
	failure := partitionFailure{name: f.partition.TopicPartition(), since: time.Now(), err: err, rejected: rejected}
	if before, known := w.failures[f]; known {
		failure.since = before.since
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures[f] = failure
}

func (w *worker) clearPartitionFailure(f *followed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.failures, f)
}

// settleRetries clears the failures of retried partitions that did not fail again. This is a separate step, because an
// incremental fetch response omits unchanged partitions.
func (w *worker) settleRetries() {
	if len(w.retried) == 0 {
		return
	}
	for f := range w.retried {
		if !f.failed {
			w.clearPartitionFailure(f)
		}
	}
	clear(w.retried)
}

// escalate warns about persistent partition failures, and forces a reconnect if the leader keeps returning errors.
func (w *worker) escalate() {
	if len(w.failures) == 0 {
		if !w.next.warnedPartitions.IsZero() {
			w.options.Logger.Info("partitions no longer fail to replicate", "leader", w.key.leader)
		}
		w.next.warnedPartitions, w.next.reconnect = time.Time{}, 0
		return
	}
	now := time.Now()
	if now.Sub(w.next.checked) < time.Second { // limit the cost: thousands of partitions may be failing
		return
	}
	w.next.checked = now
	if now.Sub(w.next.reconnected) >= w.next.reconnect && w.line != nil && w.rejectedSince(now.Add(-reconnectAfter)) {
		w.next.reconnected, w.next.reconnect = now, min(max(2*w.next.reconnect, reconnectAfter), maxReconnectAfter)
		w.hangUp()
	}
	if now.Sub(w.next.warnedPartitions) < warnEvery {
		return
	}
	if failures := w.partitionFailures(now, warnAfter); len(failures) > 0 {
		w.next.warnedPartitions = now
		var names []kafka.TopicPartition
		for _, failure := range w.partitionFailures(now, reconnectAfter) { // include failures that began slightly later
			names = append(names, failure.Partition)
		}
		w.warn("partitions keep failing to replicate, retrying", failures[0], names)
	}
}

func (w *worker) rejectedSince(since time.Time) bool {
	for _, failure := range w.failures {
		if failure.rejected && !failure.since.After(since) {
			return true
		}
	}
	return false
}

func (w *worker) warn(message string, failure Failure, names []kafka.TopicPartition) {
	w.options.Logger.Warn(message, "leader", failure.Leader, "for", failure.For.Round(time.Second), "count", len(names),
		"partitions", kafka.ListPartitions(names), "err", failure.Err)
}
