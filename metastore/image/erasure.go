package image

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// ErasureStage is a step of an erasure. Its values are persisted and must not change.
type ErasureStage uint8

// The stages, in order. Only a restore or a quorum recovery moves an erasure back.
const (
	// ErasureRewriting is the stage in which partition leaders upload their local records, and rewrite the remote segments
	// that contain records to erase.
	ErasureRewriting ErasureStage = iota
	// ErasureDropping is the stage in which every broker deletes its local copies of the records.
	ErasureDropping
	// ErasureVerifying is the stage in which partition leaders read the new remote segments, to check that no matching
	// record is left.
	ErasureVerifying
	// ErasureCollecting is the stage in which the controller deletes the old objects. By now, erased records cannot be
	// read from a broker or through a new pin.
	ErasureCollecting
	// ErasureConfirming is the stage in which every broker checks its disks again. It also waits until the records are
	// removed from the topic's exported table.
	ErasureConfirming
	// ErasureFinishing is the stage in which the controller deletes Erasure.KeyList and writes the erasure's receipt.
	ErasureFinishing
	// ErasureDone is final.
	ErasureDone
)

// String returns the name that users see.
func (s ErasureStage) String() string {
	return [...]string{"rewriting", "dropping", "verifying", "collecting", "confirming", "finishing", "done"}[s]
}

// OnLeaders reports whether partition leaders run the stage, which ends when they have scanned every partition.
func (s ErasureStage) OnLeaders() bool { return s == ErasureRewriting || s == ErasureVerifying }

// OnBrokers reports whether the stage ends when each registered broker has confirmed it.
func (s ErasureStage) OnBrokers() bool { return s == ErasureDropping || s == ErasureConfirming }

// Erasure is a request to remove some records of a topic, with its progress. The record keys are in the KeyList object,
// not in the metadata. Fields whose names end in At are Unix milliseconds.
type Erasure struct {
	ID        kafka.UUID
	TopicID   kafka.TopicID
	Topic     string // the topic's name at the time of the request
	Principal string
	OrderedAt int64
	KeyList   string // the object in the bucket that lists the records to erase
	ByOffset  bool   // KeyList contains offsets instead of keys
	// Terms, if set, are the fields and headers whose values KeyList contains instead of keys, as in package term.
	Terms   []string
	Entries int64  // the number of entries in KeyList
	Digest  string // a hash of the requester's input, with a salt that only the requester knows
	// Origins lists the clusters that have written objects of the topic, ending with this cluster.
	Origins []kafka.UUID
	// Namesakes lists the deleted topics of the same name that still had objects in the bucket at the time of the request.
	Namesakes  []Namesake
	Partitions []ErasedPartition

	Stage ErasureStage
	// StageIndex and StageMs are the index of the metadata log and the elapsed time at which the stage started.
	StageIndex uint64
	StageMs    int64
	Nodes      []ErasureNode // the nodes' reports, sorted by node id
	// Table is the table to which the topic is exported, if any. TableRows counts the rows erased from it.
	Table       string
	TableErased bool
	TableRows   int64
	Unreached   []string // copies that were found and cannot be erased, for the receipt
	FinishedAt  int64
}

// Namesake is a deleted topic that had the same name as the topic of an erasure.
type Namesake struct {
	ID      kafka.TopicID
	Origins []kafka.UUID
}

// ErasedPartition is the range of a partition that an erasure covers, and its progress.
type ErasedPartition struct {
	// End and Epoch are the high watermark and the leader epoch at the time of the request. Batches of later epochs are
	// not covered: after a loss of records, they reuse offsets below End.
	End   int64
	Epoch kafka.LeaderEpoch
	// Next is the offset up to which the leader has scanned in the current or most recent pass.
	Next int64
	// Records counts the removed records, and Objects the rewritten objects.
	Records, Objects int64
}

// ErasureNode is what a node has reported about an erasure.
type ErasureNode struct {
	ID kafka.BrokerID
	// Broker is set if the node was a registered broker during the erasure, and so may have had a copy of the records.
	Broker bool
	// Confirmed is the last stage for which the node has confirmed that its disks have no erased records, or 0.
	Confirmed   ErasureStage
	ConfirmedAt int64
	// Cause is what the node waits for in the current stage. Blocked is set if the wait may not end without intervention.
	Cause   string
	Blocked bool
}

// Node returns what a node has reported.
func (e *Erasure) Node(id kafka.BrokerID) ErasureNode {
	if i := slices.IndexFunc(e.Nodes, func(n ErasureNode) bool { return n.ID == id }); i >= 0 {
		return e.Nodes[i]
	}
	return ErasureNode{ID: id}
}

// Unconfirmed returns the registered brokers that the current stage waits for.
func (e *Erasure) Unconfirmed(img *Image) (brokers []kafka.BrokerID) {
	for _, broker := range img.Brokers {
		if e.Stage.OnBrokers() && e.Node(broker.ID).Confirmed != e.Stage {
			brokers = append(brokers, broker.ID)
		}
	}
	return brokers
}

// Unread returns the partitions that their leaders have yet to finish scanning in the current stage. It returns nil if
// the stage has no scan, or if the topic is permanently deleted.
func (e *Erasure) Unread(img *Image) (partitions []int32) {
	if !e.Stage.OnLeaders() || !img.Retains(e.TopicID) {
		return nil
	}
	for i, p := range e.Partitions {
		if p.Next < p.End {
			partitions = append(partitions, int32(i))
		}
	}
	return partitions
}

// AwaitsTable reports whether the erasure waits for its records to be removed from table, the topic's exported table.
func (e *Erasure) AwaitsTable(table string) bool {
	due := e.Stage == ErasureCollecting || e.Stage == ErasureConfirming
	return due && table != "" && !(e.TableErased && e.Table == table)
}

// Retains reports whether a topic exists or can be brought back.
func (i *Image) Retains(id kafka.TopicID) bool {
	_, deleted := i.Deleted(id)
	return deleted || i.withID(id) != nil
}

// Erasure returns the erasure with the given id.
func (i *Image) Erasure(id kafka.UUID) (*Erasure, bool) {
	if at := slices.IndexFunc(i.Erasures, func(e *Erasure) bool { return e.ID == id }); at >= 0 {
		return i.Erasures[at], true
	}
	return nil, false
}

// Erasing reports whether a topic has an erasure that is not done.
func (i *Image) Erasing(topic kafka.TopicID) bool {
	return slices.ContainsFunc(i.Erasures, func(e *Erasure) bool { return e.TopicID == topic && e.Stage != ErasureDone })
}

// ErasedBelow returns the offset below which local segments may have records that were erased from the remote ones.
func (i *Image) ErasedBelow(tp kafka.TopicIDPartition) (end int64) {
	for _, e := range i.Erasures {
		if e.TopicID == tp.ID && e.Stage > ErasureRewriting && int(tp.Partition) < len(e.Partitions) {
			end = max(end, e.Partitions[tp.Partition].End)
		}
	}
	return end
}

// WithErasure returns an image that contains e, in place of any erasure with the same id. The caller must not modify e
// afterwards.
func (i *Image) WithErasure(e *Erasure) *Image {
	next := i.WithoutErasure(e.ID)
	at, _ := slices.BinarySearchFunc(next.Erasures, e, func(a, b *Erasure) int {
		return cmp.Or(cmp.Compare(a.OrderedAt, b.OrderedAt), bytes.Compare(a.ID[:], b.ID[:]))
	})
	next.Erasures = slices.Insert(next.Erasures, at, e)
	return next
}

// WithoutErasure removes an erasure.
func (i *Image) WithoutErasure(id kafka.UUID) *Image {
	next := *i
	next.Erasures = slices.DeleteFunc(slices.Clone(i.Erasures), func(e *Erasure) bool { return e.ID == id })
	return &next
}
