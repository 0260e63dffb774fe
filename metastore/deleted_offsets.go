package metastore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

func savedOffsetsKey(topic kafka.TopicID, group string) []byte {
	return append(topicKey(keySavedOffsets, topic), group...)
}

func (t *transition) saveOffsets(cmd command.SaveOffsets) {
	_, deleted := t.image.Deleted(cmd.TopicID)
	if _, exists := t.image.HeadingByID(cmd.TopicID); !exists && !deleted {
		return
	}
	for _, group := range cmd.Groups {
		key := savedOffsetsKey(cmd.TopicID, group.Name)
		if len(group.Offsets) == 0 {
			t.batch.Delete(state.SpaceTier, key)
			continue
		}
		offsets := slices.Clone(group.Offsets)
		if value := t.get(key); value != nil {
			older, err := parseSavedOffsets(value)
			t.note(err)
			offsets = append(offsets, older...)
		}
		slices.SortStableFunc(offsets, func(a, b command.SavedOffset) int { return cmp.Compare(a.Partition, b.Partition) })
		offsets = slices.CompactFunc(offsets, func(a, b command.SavedOffset) bool { return a.Partition == b.Partition })
		t.batch.Set(state.SpaceTier, key, encodeSavedOffsets(offsets))
	}
	t.delta.DeletedChanged = append(t.delta.DeletedChanged, cmd.TopicID)
}

// clampOffsets moves saved offsets back to the end of a topic that has come back without its last records. A consumer
// would otherwise skip the new records that get those offsets.
func (t *transition) clampOffsets(topic *image.Topic) {
	for _, group := range t.savedGroups(topic.ID) {
		for i := range group.Offsets {
			offset := &group.Offsets[i]
			if end, past := topic.PastRemoteEnd(group.Name, offset.Partition, offset.Offset); past {
				offset.Offset, offset.LeaderEpoch = end, kafka.NoLeaderEpoch
			}
		}
		t.batch.Set(state.SpaceTier, savedOffsetsKey(topic.ID, group.Name), encodeSavedOffsets(group.Offsets))
	}
}

func (t *transition) savedGroups(id kafka.TopicID) (groups []command.SavedGroup) {
	t.note(t.batch.Scan(state.SpaceTier, state.Prefix(topicKey(keySavedOffsets, id)), collectSaved(&groups)))
	return groups
}

func collectSaved(groups *[]command.SavedGroup) func(key, value []byte) error {
	return func(key, value []byte) error {
		offsets, err := parseSavedOffsets(value)
		*groups = append(*groups, command.SavedGroup{Name: string(key[topicKeySize:]), Offsets: offsets})
		return err
	}
}

// SavedOffsets returns, by group name, what groups had committed to a topic when it was deleted. After an undo, those
// remain that their coordinators have not committed again yet.
func (s *Store) SavedOffsets(topic kafka.TopicID) ([]command.SavedGroup, error) {
	var groups []command.SavedGroup
	if err := s.scanTier(topicKey(keySavedOffsets, topic), collectSaved(&groups)); err != nil {
		return nil, fmt.Errorf("read the saved offsets of topic %s: %w", topic, err)
	}
	return groups, nil
}
