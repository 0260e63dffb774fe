package metastore

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// storeErasure updates e in the image and writes it to the state database batch, except for e.Partitions, which
// storeErasedPartition writes.
func (t *transition) storeErasure(e *image.Erasure) {
	head := *e
	head.Partitions = nil
	t.batch.Set(state.SpaceTier, topicKey(keyErasure, e.ID), command.AppendErasure([]byte{recordVersion}, &head))
	t.image = t.image.WithErasure(e)
	t.delta.ErasuresChanged = append(t.delta.ErasuresChanged, e.ID)
}

func (t *transition) storeErasedPartition(e *image.Erasure, partition int32) {
	t.batch.Set(state.SpaceTier, partitionKey(keyErased, kafka.TopicIDPartition{ID: e.ID, Partition: partition}),
		command.AppendErasedPartition([]byte{recordVersion}, e.Partitions[partition]))
}

// trimErasures removes the oldest finished erasure, if any, when the number of stored erasures has reached
// command.KeptErasures.
func (t *transition) trimErasures() {
	oldest := slices.IndexFunc(t.image.Erasures, isDone)
	if len(t.image.Erasures) < command.KeptErasures || oldest < 0 {
		return
	}
	id := t.image.Erasures[oldest].ID
	t.batch.Delete(state.SpaceTier, topicKey(keyErasure, id))
	t.batch.DeleteRange(state.SpaceTier, state.Prefix(topicKey(keyErased, id)))
	t.image = t.image.WithoutErasure(id)
	t.delta.ErasuresChanged = append(t.delta.ErasuresChanged, id)
}

func (l *loader) loadErasures() error {
	return l.tier.Scan([]byte{keyErasure}, func(_, value []byte) error {
		e, err := parseRecord("an erasure", value, (*command.Cursor).Erasure)
		if err != nil {
			return err
		}
		err = l.tier.Scan(topicKey(keyErased, e.ID), func(_, value []byte) error {
			p, err := parseRecord("the progress of an erasure", value, (*command.Cursor).ErasedPartition)
			e.Partitions = append(e.Partitions, p)
			return err
		})
		l.image = l.image.WithErasure(e)
		return err
	})
}
