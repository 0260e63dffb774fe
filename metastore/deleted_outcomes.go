package metastore

import (
	"encoding/binary"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func (t *transition) saveOutcome(cmd command.SaveOutcome) {
	deleted, found := t.image.Deleted(cmd.TopicID)
	if !found || deleted.Index != cmd.Deletion || !deleted.WantsOutcome(cmd.Outcome.ProducerID) {
		return
	}
	key := binary.BigEndian.AppendUint64(topicKey(keyOutcome, cmd.TopicID), uint64(cmd.Outcome.ProducerID))
	t.batch.Set(state.SpaceTier, key, command.AppendOutcome([]byte{recordVersion}, cmd.Outcome))
	t.image = t.image.WithDeleted(deleted.WithOutcome(cmd.Outcome))
	t.delta.DeletedChanged = append(t.delta.DeletedChanged, cmd.TopicID)
}

// loadOutcomes reads a deleted topic's outcomes. Their keys are in the order of the producer ids.
func (l *loader) loadOutcomes(deleted *image.DeletedTopic) error {
	return l.tier.Scan(topicKey(keyOutcome, deleted.Topic.ID), func(_, value []byte) error {
		outcome, err := parseRecord("the outcome of a transaction", value, (*command.Cursor).Outcome)
		deleted.Outcomes = append(deleted.Outcomes, outcome)
		return err
	})
}
