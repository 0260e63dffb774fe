package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// ISRChange is what the leader of a partition asks the controller for: other in-sync replicas. It holds only for the
// leader epoch and the partition epoch that it was made in. Each one that is granted raises the partition epoch, even
// if it names those who are in sync already: a leader that got no answer to an ISR change asks again, and once it knows
// of a newer partition epoch the earlier ISR change cannot be granted any more.
type ISRChange struct {
	Partition      kafka.TopicIDPartition
	LeaderEpoch    kafka.LeaderEpoch
	PartitionEpoch int32
	ISR            []ISRMember // none: who asks cannot use its log and wants out, whatever the epochs are
}

// Resignation is the request of a replica that cannot use its log. Offline means that the log serves nothing at all.
func Resignation(partition kafka.TopicIDPartition, offline bool) ISRChange {
	if offline {
		return ISRChange{Partition: partition, LeaderEpoch: kafka.NoLeaderEpoch} // older controllers ignore the epoch
	}
	return ISRChange{Partition: partition}
}

// Offline reports whether the request is the resignation of a replica whose log is offline.
func (w *ISRChange) Offline() bool { return len(w.ISR) == 0 && w.LeaderEpoch == kafka.NoLeaderEpoch }

// ISRMember is a replica that the leader has seen in sync.
type ISRMember struct {
	ID kafka.BrokerID
	// Epoch is that of the broker's registration when it proved to be in sync: what a broker had may be lost when it is
	// registered again (KIP-903).
	Epoch int64
}

// AppendISRChanges appends a list of ISR changes.
func AppendISRChanges(dst []byte, changes []ISRChange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	for i := range changes {
		change := &changes[i]
		dst = AppendPartition(dst, change.Partition)
		dst = binary.AppendVarint(dst, int64(change.LeaderEpoch))
		dst = binary.AppendVarint(dst, int64(change.PartitionEpoch))
		dst = binary.AppendUvarint(dst, uint64(len(change.ISR)))
		for _, member := range change.ISR {
			dst = binary.AppendVarint(dst, int64(member.ID))
			dst = binary.AppendVarint(dst, member.Epoch)
		}
	}
	return dst
}

// ISRChanges reads a list of ISR changes; an empty one is nil.
func (c *Cursor) ISRChanges() []ISRChange {
	const minBytes = 16 + 4  // topic id, three numbers and an empty list
	const minMemberBytes = 2 // two numbers
	return readList(c, minBytes, func(c *Cursor) ISRChange {
		return ISRChange{
			Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), PartitionEpoch: c.Int32(),
			ISR: readList(c, minMemberBytes, func(c *Cursor) ISRMember {
				return ISRMember{ID: c.Broker(), Epoch: c.Int64()}
			}),
		}
	})
}
