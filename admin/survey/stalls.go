package survey

import (
	"time"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// Stalls are sampled every stallInterval, and reported once they have been observed for stallAfter: at most 25 s after
	// they begin.
	stallInterval = 10 * time.Second
	stallAfter    = 15 * time.Second
)

// stall identifies a condition that blocks the clients of a partition that this broker leads.
type stall struct {
	kind      stallKind
	partition kafka.TopicPartition
	offset    int64 // the last stable offset, if an open transaction blocks consumers
}

type stallKind int

const (
	rejectsWrites stallKind = iota
	coordinatorLoads
	transactionOpen
)

// stalls returns the current stalls and their reasons.
func (w *Watch) stalls() map[stall]string {
	found, img := map[stall]string{}, w.Image()
	for _, partition := range w.Replicas.Partitions() {
		tp := partition.TopicPartition()
		if spec, exists := img.PartitionByID(partition.ID()); !exists || spec.Leader != w.NodeID {
			continue
		}
		log, err := partition.Log()
		// A linked or attached partition rejects writes by design, and its open transactions belong to the source cluster, so
		// neither is a stall.
		if err == nil && (partition.Linked() || partition.Attached()) {
			err = log.Err()
		} else if err == nil {
			err = log.CheckAppend()
			if stable := log.LastStableOffset(); stable < log.HighWatermark() {
				found[stall{transactionOpen, tp, stable}] = ""
			}
		}
		if err == nil {
			err = partition.CheckLeader(kafka.NoLeaderEpoch)
		}
		if err != nil {
			found[stall{kind: rejectsWrites, partition: tp}] = reasonOf(err)
		}
	}
	for _, tp := range w.Unloaded() {
		found[stall{kind: coordinatorLoads, partition: tp}] = ""
	}
	return found
}

// noteStalls records when each current stall was first seen, and forgets the stalls that have ended.
func (w *Watch) noteStalls(now time.Time) {
	found, since := w.stalls(), map[stall]time.Time{}
	w.mu.Lock()
	defer w.mu.Unlock()
	for one := range found {
		carry(w.stalled, since, one, now)
	}
	w.stalled = since
}

// reportStalls adds to report the current stalls that have lasted for at least stallAfter.
func (w *Watch) reportStalls(report *health.Report) {
	found, sums := w.stalls(), [...]troubles{rejectsWrites: {}, coordinatorLoads: {}, transactionOpen: {}}
	w.mu.Lock()
	defer w.mu.Unlock()
	for one, reason := range found {
		if since, seen := w.stalled[one]; seen && time.Since(since) >= stallAfter {
			sums[one.kind].add(health.Trouble{Name: one.partition.Topic, For: time.Since(since), Reason: reason})
		}
	}
	report.Unavailable, report.Coordinators = sums[rejectsWrites].list(), sums[coordinatorLoads].list()
	report.OpenTransactions = sums[transactionOpen].list()
}
