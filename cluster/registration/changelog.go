package registration

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// ChangeLog logs elections and ISR changes once they are committed, on the controller only. It writes one log line for
// all partitions that a metadata change affects in the same way.
type ChangeLog struct {
	Logger *slog.Logger
	NodeID kafka.BrokerID

	previous *image.Image
}

// partitionChange describes a leader or ISR change. Partitions with the same partitionChange are logged together.
type partitionChange struct {
	kind     changeKind
	broker   kafka.BrokerID // the new leader, or the replica that has left or joined the ISR
	previous kafka.BrokerID // the previous leader; unused for ISR changes
}

type changeKind int

const (
	leaderElected changeKind = iota
	leaderLost
	isrShrunk
	isrExpanded
)

// Apply logs the elections and ISR changes in a metadata change. Register it as a metadata watcher.
func (l *ChangeLog) Apply(img *image.Image, delta image.Delta) {
	before := l.previous
	l.previous = img
	if before == nil || img.Controller != l.NodeID || len(delta.PartitionsChanged) == 0 {
		return
	}
	changes := partitionChanges(before, img, delta.PartitionsChanged)
	for _, change := range slices.SortedFunc(maps.Keys(changes), func(a, b partitionChange) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.broker, b.broker), cmp.Compare(a.previous, b.previous))
	}) {
		count, names := len(changes[change]), kafka.ListPartitions(changes[change])
		switch change.kind {
		case leaderElected:
			l.Logger.Info("elected a new leader", "leader", change.broker, "previous", change.previous, "count", count,
				"partitions", names)
		case leaderLost:
			l.Logger.Info("partitions have no leader", "previous", change.previous, "count", count, "partitions", names)
		case isrShrunk:
			l.Logger.Info("ISR shrank", "removed", change.broker, "reason", removalReason(before, img, change.broker),
				"count", count, "partitions", names)
		case isrExpanded:
			l.Logger.Info("ISR expanded", "added", change.broker, "count", count, "partitions", names)
		}
	}
}

func partitionChanges(before, after *image.Image, ids []kafka.TopicIDPartition,
) map[partitionChange][]kafka.TopicPartition {
	changes, seen := map[partitionChange][]kafka.TopicPartition{}, map[kafka.TopicIDPartition]bool{}
	for _, id := range ids {
		was, existed := before.PartitionByID(id)
		is, exists := after.PartitionByID(id)
		if !existed || !exists || seen[id] { // a delta may name a partition twice
			continue
		}
		seen[id] = true
		topic, _ := after.TopicInfoByID(id.ID)
		note := func(change partitionChange) {
			changes[change] = append(changes[change], kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition})
		}
		switch is.Leader {
		case was.Leader:
		case kafka.NoBroker:
			note(partitionChange{kind: leaderLost, previous: was.Leader})
		default:
			note(partitionChange{leaderElected, is.Leader, was.Leader})
		}
		for _, broker := range was.ISR {
			if !slices.Contains(is.ISR, broker) {
				note(partitionChange{kind: isrShrunk, broker: broker})
			}
		}
		for _, broker := range is.ISR {
			if !slices.Contains(was.ISR, broker) {
				note(partitionChange{kind: isrExpanded, broker: broker})
			}
		}
	}
	return changes
}

// removalReason returns the likely reason why a broker was removed from ISRs, judging by its registration before and
// after the change.
func removalReason(before, after *image.Image, id kafka.BrokerID) string {
	is, registered := after.Broker(id)
	was, known := before.Broker(id)
	switch {
	case !registered:
		return "unregistered"
	case known && was.Epoch != is.Epoch:
		return "registered again"
	case is.Stopping:
		return "shutting down"
	case is.Fenced:
		return "fenced"
	}
	return "lagging, unhealthy or reassigned"
}
