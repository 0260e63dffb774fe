package controller

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Confirm returns changes that clear image.Partition.Witnesses once the leader has applied the partition's last change.
// This persists what is otherwise known only from the in-memory sessions. Without it, an election after a power failure
// would wait for replicas that left the ISR long ago.
func Confirm(img *image.Image, sessions *Sessions, only ...kafka.TopicIDPartition) []command.PartitionChange {
	s := situation{Image: img, sessions: sessions, doubtful: kafka.NoBroker}
	var changes []command.PartitionChange
	for _, p := range among(img, only) {
		if p.Leader == kafka.NoBroker || len(p.Witnesses) == 0 {
			continue
		}
		confirmed := *p.Partition
		confirmed.Witnesses = nil
		if slices.Equal(s.witnesses(&confirmed), union(p.Witnesses, p.ISR, p.Eligible)) {
			continue // clearing the list would not change which replicas an election waits for
		}
		if _, ends := s.stateAfterMove(p.Partition); ends || !sessions.await(p.ID, p.Leader, p.Unheard) {
			continue // Either the leader has not applied the last change, or completeMove will handle the partition once it has.
		}
		change := keep(&confirmed)
		change.Partition, change.Restarted = p.ID, nil
		changes = append(changes, change)
	}
	return changes
}

// Awaits reports whether a postponed controller decision is waiting for a broker to report its metadata progress.
func (s *Sessions) Awaits(id kafka.BrokerID) bool {
	for _, wait := range s.awaited {
		if wait.broker == id {
			return true
		}
	}
	_, missed := s.missed[id]
	return missed
}
