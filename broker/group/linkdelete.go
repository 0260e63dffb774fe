package group

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// removeDeleted deletes the copied offsets that the link's source has deleted, and the group itself if that leaves it
// without offsets and members. It does nothing for a share group, or if the group was used in this cluster or has
// offset writes in progress.
func (c Copy) removeDeleted(ctx context.Context, offsets []SourceOffset) error {
	deleted := deletedIn(offsets)
	if len(deleted) == 0 {
		return nil
	}
	return c.coordinator.step(ctx, c.shard, c.group, func(r *registry, s *slot) error {
		prefix := records.GroupPrefix(records.OffsetCommit, c.group)
		if s.group == nil || s.isShare() || len(s.appended) > 0 || len(c.shard.StagedKeys(prefix)) > 0 {
			return nil
		}
		var keys [][]byte
		used, count := false, 0
		err := c.shard.Scan(prefix, func(encoded []byte, entry coordinator.Entry) error {
			key, keyErr := records.ParseKey(encoded)
			value, err := parseOffset(key, entry)
			if err := errors.Join(keyErr, err); err != nil {
				return err
			}
			used, count = used || kafka.LeaderEpoch(value.LeaderEpoch) != sharestate.Copied, count+1
			if deleted[kafka.TopicIDPartition{ID: value.TopicID, Partition: key.Partition}] && entry.Offset < c.since {
				keys = append(keys, slices.Clone(encoded))
			}
			return nil
		})
		switch {
		case err != nil || used || len(keys) == 0:
			return err
		case len(keys) == count && s.group.Summary().Empty:
			return r.remove(s, keys, func(error) {})
		}
		return r.removeOffsets(s, keys)
	})
}

// removeDeletedShare removes a share group that has no members and no writes in flight, if the link's source has
// deleted all its start offsets. Otherwise it returns the start offsets to store. removed is also true if the group
// does not exist and starts lists only deletions. Deletions are ignored if the group was used in this cluster.
func (c Copy) removeDeletedShare(r *registry, s *slot, starts []SourceOffset) (
	rest []SourceOffset, removed bool, err error,
) {
	deleted := deletedIn(starts)
	all, used := len(deleted) == len(starts), false
	if len(deleted) == 0 || s.group == nil {
		return starts, all && len(deleted) > 0, nil
	}
	err = c.coordinator.eachShareState(c.shard, records.GroupPrefix(records.ShareState, c.group), func(one Committed) {
		copied, started := one.LeaderEpoch == sharestate.Copied, one.Offset != sharestate.Undecided
		used = used || !copied && started
		all = all && copied && (!started || deleted[kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}])
	})
	switch {
	case err != nil || used:
		return slices.DeleteFunc(slices.Clone(starts), func(one SourceOffset) bool { return one.Deleted }), false, err
	case all && s.inFlight == 0 && s.group.Summary().Empty:
		return nil, true, r.remove(s, nil, func(error) {})
	}
	return starts, false, nil
}

func deletedIn(offsets []SourceOffset) map[kafka.TopicIDPartition]bool {
	deleted := map[kafka.TopicIDPartition]bool{}
	for _, one := range offsets {
		if one.Deleted {
			deleted[kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}] = true
		}
	}
	return deleted
}
