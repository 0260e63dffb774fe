package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// SaveOutcome stores a transaction's outcome for the last uploads of a deleted topic, whose logs accept no markers. It
// does nothing unless image.DeletedTopic.WantsOutcome holds. It has no result beyond the error.
type SaveOutcome struct {
	TopicID  kafka.TopicID
	Deletion uint64 // the metadata log index of the deletion, because a topic can be deleted again after an undo
	Outcome  image.Outcome
}

// Type is TypeSaveOutcome.
func (SaveOutcome) Type() Type { return TypeSaveOutcome }

func (c SaveOutcome) appendBody(dst []byte) []byte {
	return AppendOutcome(binary.AppendUvarint(append(dst, c.TopicID[:]...), c.Deletion), c.Outcome)
}

// AppendOutcome appends the encoding of a transaction's outcome.
func AppendOutcome(dst []byte, o image.Outcome) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(dst, o.ProducerID), int64(o.Epoch))
	return AppendBool(AppendBool(dst, o.Bumped), o.Committed)
}

// Outcome reads what AppendOutcome has written.
func (c *Cursor) Outcome() image.Outcome {
	return image.Outcome{ProducerID: c.Int64(), Epoch: c.Int16(), Bumped: c.Bool(), Committed: c.Bool()}
}
