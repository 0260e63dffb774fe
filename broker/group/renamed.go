package group

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// checkRenamed returns a retriable error for an offset fetch if an undo has restored a topic under a new name, and the
// group may still have offsets under the old name. The background sweep moves those offsets, but must wait for any open
// transaction that contains them.
func (r *registry) checkRenamed(asked *kmsg.OffsetFetchRequestGroup) error {
	c, returned := r.coordinator, map[kafka.TopicID]string{}
	if c.options.Undo == nil {
		return nil
	}
	for name, ends := range c.options.Undo.Returned().Ends {
		if asked.Topics == nil ||
			slices.ContainsFunc(asked.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool { return t.Topic == name }) {
			returned[ends.TopicID] = name
		}
	}
	if len(returned) == 0 {
		return nil
	}
	// Read the staged keys first, so that a transaction that commits in between is not missed.
	staged := r.shard.StagedKeys(records.GroupPrefix(records.OffsetCommit, asked.Group))
	topics, err := r.checkNames(asked.Group, returned)
	if errors.Is(err, errChanged) {
		c.sweepLater(r.shard)
		return kafka.CoordinatorLoadInProgress
	}
	// The key of an offset in an open transaction has a topic name but no topic id. That name could be the restored
	// topic's old name, unless the group has committed offsets under it or under the topic's current name.
	for _, encoded := range staged {
		key, _ := records.ParseKey(encoded) // cannot fail: the coordinator encoded the key
		for _, name := range returned {
			if asked.Topics != nil && key.Topic != name && !topics[key.Topic] && !topics[name] {
				return kafka.CoordinatorLoadInProgress
			}
		}
	}
	return err
}

// checkNames returns the names of the topics in which a group has offsets. The names argument maps topic ids to their
// current names. checkNames returns errChanged if an offset of such a topic is stored under a different name.
func (r *registry) checkNames(group string, names map[kafka.TopicID]string) (map[string]bool, error) {
	topics := map[string]bool{}
	return topics, r.eachOffset(group, func(key records.Key, _ []byte, value *kmsg.OffsetCommitValue) error {
		if name, found := names[value.TopicID]; found && name != key.Topic {
			return errChanged
		}
		topics[key.Topic] = true
		return nil
	})
}

// commitFinal commits offsets that were saved for an undo, like commitSaved. It returns errChanged instead while the
// group has offsets under a former name of one of the topics, because those offsets may still replace the saved ones.
func (r *registry) commitFinal(s *slot, saved []Committed) error {
	names := map[kafka.TopicID]string{}
	for i := range saved {
		names[saved[i].TopicID] = saved[i].Topic
	}
	if _, err := r.checkNames(s.id, names); err != nil {
		return err
	}
	return r.commitSaved(s, saved)
}
