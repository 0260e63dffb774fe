package metastore

import (
	"cmp"
	"fmt"
	"math"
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
	if _, exists := t.image.TopicInfoByID(cmd.TopicID); !exists && !deleted {
		return
	}
	var ends undoEnds
	// The deletion was already undone, so clamp these late offsets as clampOffsets would have.
	if value := t.get(topicKey(keyUndoEnds, cmd.TopicID)); value != nil && !deleted {
		var err error
		ends, err = parseUndoEnds(value)
		t.note(err)
	}
	for _, group := range cmd.Groups {
		key := savedOffsetsKey(cmd.TopicID, group.Name)
		if len(group.Offsets) == 0 {
			t.batch.Delete(state.SpaceTier, key)
			continue
		}
		offsets := slices.Clone(group.Offsets)
		ends.clamp(group.Name, offsets)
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

// undoEnds holds the end offset of each partition of a topic at the time when its deletion was undone. Groups' saved
// offsets are capped at these offsets; math.MaxInt64 means no cap.
type undoEnds struct {
	atMs    int64 // the time of the undo in Unix milliseconds: the deletion time plus the elapsed time since
	offsets []int64
}

func (e undoEnds) clamp(group string, offsets []command.SavedOffset) {
	for i := range offsets {
		offset := &offsets[i]
		if p := int(offset.Partition); p >= 0 && p < len(e.offsets) && offset.Offset > e.offsets[p] &&
			!kafka.IsImportPosition(group) {
			offset.Offset, offset.LeaderEpoch = e.offsets[p], kafka.NoLeaderEpoch
		}
	}
}

// clampOffsets caps the groups' saved offsets at the partitions' end offsets when a topic's deletion is undone. The
// topic may have lost its last records, and if new records reuse their offsets (there is no offset ceiling), a consumer
// would skip them. It also stores the end offsets, so that saveOffsets can cap offsets that arrive later.
func (t *transition) clampOffsets(topic *image.Topic, deleted *image.DeletedTopic) {
	ends := undoEnds{atMs: deleted.DeletedAt + max(t.image.ElapsedMs-deleted.ElapsedMs, 0)}
	for _, p := range topic.Partitions {
		end := int64(math.MaxInt64)
		// Do not cap the offsets of a linked topic: the link copies the missing records again.
		if p.Tier != nil && !topic.Linked() {
			end = p.Tier.End
		}
		ends.offsets = append(ends.offsets, end)
	}
	t.batch.Set(state.SpaceTier, topicKey(keyUndoEnds, topic.ID), encodeUndoEnds(ends))
	for _, group := range t.savedGroups(topic.ID) {
		ends.clamp(group.Name, group.Offsets)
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

// SavedOffsets returns the offsets that groups had committed for a topic when it was deleted, sorted by group name.
// After an undo, it returns only those that the group coordinators have not yet committed again.
func (s *Store) SavedOffsets(topic kafka.TopicID) ([]command.SavedGroup, error) {
	var groups []command.SavedGroup
	if err := s.scanTier(topicKey(keySavedOffsets, topic), collectSaved(&groups)); err != nil {
		return nil, fmt.Errorf("read the saved offsets of topic %s: %w", topic, err)
	}
	return groups, nil
}

// UndoEnds returns when a topic's deletion was last undone, in Unix milliseconds, and the end offset of each partition
// at that time, or math.MaxInt64 if committed offsets need no cap, as in a linked topic. A quorum recovery can also
// record these values. offsets is empty if there has been neither an undo nor such a recovery.
func (s *Store) UndoEnds(topic kafka.TopicID) (atMs int64, offsets []int64, err error) {
	var ends undoEnds
	err = s.scanTier(topicKey(keyUndoEnds, topic), func(_, value []byte) (err error) {
		ends, err = parseUndoEnds(value)
		return err
	})
	if err != nil {
		return 0, nil, fmt.Errorf("read the end offsets of topic %s at its undo: %w", topic, err)
	}
	return ends.atMs, ends.offsets, nil
}

// EachUndoEnds visits the result of UndoEnds for each topic that has one, in the order of the topic ids.
func (s *Store) EachUndoEnds(visit func(topic kafka.TopicID, atMs int64, offsets []int64)) error {
	err := s.scanTier([]byte{keyUndoEnds}, func(key, value []byte) error {
		ends, err := parseUndoEnds(value)
		if err == nil {
			visit(kafka.TopicID(key[1:topicKeySize]), ends.atMs, ends.offsets)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read the end offsets of topics at their undo: %w", err)
	}
	return nil
}
