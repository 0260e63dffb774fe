package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// KeptGenerations is how many generations the metadata remembers: four hours of checkpoints at the default interval.
const KeptGenerations = 256

// Generation is a numbered assertion of bucket ownership, which a cluster makes before it writes a checkpoint. Two
// copies of a cluster's metadata can reach the same Number independently, but then have different tokens.
type Generation struct {
	Number uint64
	Token  kafka.UUID
}

// TakeGeneration records a generation before its object is created in the bucket. It is rejected unless the number is
// above all earlier ones. It has no result beyond the error.
type TakeGeneration Generation

// Type is TypeTakeGeneration.
func (TakeGeneration) Type() Type { return TypeTakeGeneration }

func (c TakeGeneration) appendBody(dst []byte) []byte {
	return append(binary.AppendUvarint(dst, c.Number), c.Token[:]...)
}

// BucketRecord is the metadata's record of what this cluster and its predecessors have written to the bucket.
type BucketRecord struct {
	Checkpoints  []CheckpointID // the newest durable checkpoints, oldest first
	Generations  []Generation   // the newest generations, oldest first
	Predecessors []kafka.UUID   // the earlier clusters whose objects this one has taken over
}
