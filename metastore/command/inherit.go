package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// Inherit makes the cluster responsible for deleting what other clusters, or lost nodes, left in the bucket. It is
// idempotent, and has no result. Propose it after the topics and erasures are restored: it also adds their origins to
// the predecessors, and it skips a deletion whose topic exists or can be brought back.
type Inherit struct {
	Predecessors []kafka.UUID // the clusters whose prefixes this one has taken over
	Deletions    []FinalDeletion
}

// FinalDeletion is a deleted topic that cannot be brought back, and may still have objects in the bucket.
type FinalDeletion struct {
	ID         kafka.TopicID
	Name       string
	Partitions int32
	Origins    []kafka.UUID // the clusters that wrote its objects; empty means only the cluster that records it
}

// Type is TypeInherit.
func (Inherit) Type() Type { return TypeInherit }

func (c Inherit) appendBody(dst []byte) []byte { return AppendInherit(dst, c) }

// AppendInherit encodes the fields of c, which checkpoints store too.
func AppendInherit(dst []byte, c Inherit) []byte {
	return AppendList(AppendUUIDs(dst, c.Predecessors), c.Deletions, func(dst []byte, d FinalDeletion) []byte {
		dst = AppendString(append(dst, d.ID[:]...), d.Name)
		return AppendUUIDs(binary.AppendVarint(dst, int64(d.Partitions)), d.Origins)
	})
}

// Inherit reads what AppendInherit has written.
func (c *Cursor) Inherit() Inherit {
	const minBytes = 16 + 1 + 1 + 1
	return Inherit{Predecessors: c.UUIDs(), Deletions: readList(c, minBytes, func(c *Cursor) FinalDeletion {
		return FinalDeletion{ID: c.UUID(), Name: c.String(), Partitions: c.Int32(), Origins: c.UUIDs()}
	})}
}

// ForgetPredecessor removes a predecessor that has nothing left for this cluster to read or delete. It has no result.
type ForgetPredecessor struct {
	Cluster kafka.UUID
}

// Type is TypeForgetPredecessor.
func (ForgetPredecessor) Type() Type { return TypeForgetPredecessor }

func (c ForgetPredecessor) appendBody(dst []byte) []byte { return append(dst, c.Cluster[:]...) }
