package group

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/share"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

func (p LinkedPartition) promoted() bool { return !p.Linked && p.PromotedAt > 0 }

// limit caps an offset from a promoted link's source at CutOffset, where the promotion ended the copy. Higher offsets
// refer to different records in this cluster. It returns offset unchanged if the link is not promoted, or for groups
// that match kafka.IsImportPosition.
func (p LinkedPartition) limit(group string, offset int64) int64 {
	if !p.promoted() || kafka.IsImportPosition(group) {
		return offset
	}
	return min(offset, p.CutOffset)
}

// cutState caps a share group's copied state at CutOffset if the link was promoted. It leaves other states unchanged; a
// state that a partition leader has opened is truncated by its leader epoch instead.
func (p LinkedPartition) cutState(state sharestate.State) sharestate.State {
	if !p.promoted() || state.LeaderEpoch >= kafka.NoLeaderEpoch {
		return state
	}
	return state.Cut(p.CutOffset)
}

// markCommit sets the leader epoch of a new commit to sharestate.Claimed if the commit has none and the link was
// resumed after a promotion. Otherwise cutOffset would mistake it for a commit from before the link resumed, and lower
// its offset.
func (p LinkedPartition) markCommit(value *kmsg.OffsetCommitValue) {
	if p.Linked && p.PromotedAt > 0 && kafka.LeaderEpoch(value.LeaderEpoch) == kafka.NoLeaderEpoch {
		value.LeaderEpoch = int32(sharestate.Claimed)
	}
}

// cutOffset adjusts a committed offset, in place, to the last promotion of the partition's link. It caps the offset at
// CutOffset if it refers to records that this cluster does not have. It reports whether the record needs rewriting,
// because the offset changed or predates the promotion.
func (p LinkedPartition) cutOffset(group string, value *kmsg.OffsetCommitValue) (changed bool) {
	epoch, offset := kafka.LeaderEpoch(value.LeaderEpoch), value.Offset
	earlier := p.promoted() && value.CommitTimestamp <= p.PromotedAt
	switch {
	case p.PromotedAt == 0:
	case p.Linked && (epoch >= p.CutEpoch || epoch == kafka.NoLeaderEpoch && !kafka.IsImportPosition(group)):
		offset = min(offset, p.CutOffset) // resuming the link has discarded the records after CutOffset
	case epoch < kafka.NoLeaderEpoch || earlier && epoch < p.CutEpoch:
		offset = p.limit(group, offset)
	}
	// Drop the leader epoch if it no longer applies: a consumer ignores metadata with a lower leader epoch than its
	// committed offset.
	if changed = offset != value.Offset; changed || p.Linked && epoch > p.LeaderEpoch {
		value.Offset, value.LeaderEpoch = offset, min(value.LeaderEpoch, int32(kafka.NoLeaderEpoch))
	}
	return changed || earlier
}

// heldByLink reports whether a link keeps an offset from expiring. An active link does so while the source may have
// offsets of the group, because it would copy the source's older offset again. A promotion does so for one retention
// period.
func (c *Coordinator) heldByLink(key records.Key, now time.Time) bool {
	p := c.linked(key.Topic, key.Partition)
	return p.Linked && c.options.Links.Retains(key.Group, key.Topic) ||
		p.promoted() && now.Sub(time.UnixMilli(p.PromotedAt)) < c.options.Config.OffsetsRetention
}

// StoreCuts rewrites a group's offsets in promoted topics, capped where the copy ended and with a new commit time. They
// then no longer depend on the link's metadata, so the link can be deleted.
func (c Copy) StoreCuts(ctx context.Context) error {
	return c.coordinator.step(ctx, c.shard, c.group, func(r *registry, s *slot) error {
		if group, isShare := s.group.(*share.Group); isShare {
			return c.storeCutStates(r, s, group)
		}
		var list []coordinator.Record
		staged := r.stagedOffsets(c.group)
		err := r.eachOffset(c.group, func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error {
			// Skip offsets with a commit in flight or in an open transaction, because the rewritten record would override that
			// commit.
			if _, appended := s.appended[string(encoded)]; appended || staged[string(encoded)] {
				return nil
			}
			if p := c.coordinator.linked(key.Topic, key.Partition); !c.coordinator.orphaned(key, value.TopicID) &&
				p.cutOffset(c.group, value) {
				value = c.coordinator.clamp(key, value)
				value.CommitTimestamp = max(c.coordinator.options.Now().UnixMilli(), p.PromotedAt+1)
				list = append(list, coordinator.NewRecord(key.Encode(), value))
			}
			return nil
		})
		return errors.Join(err, r.appendRecords(s, list))
	})
}

func (c Copy) storeCutStates(r *registry, s *slot, group *share.Group) error {
	updates := share.Updates{}
	err := c.coordinator.eachShareState(c.shard, records.GroupPrefix(records.ShareState, c.group), func(one Committed) {
		tp := kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}
		state, _ := group.State(tp)
		if cut := c.coordinator.linked(one.Topic, one.Partition).cutState(state); cut.End() != state.End() {
			updates[tp] = &cut
		}
	})
	return errors.Join(err, r.appendSteps(s, group.Store(updates)...))
}
