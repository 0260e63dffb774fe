package restore

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// plannedTopic is a live, deleted or attached topic of the plan. An attached topic's offsets are unknown.
type plannedTopic struct {
	*Topic
	deleted, attached bool
}

func (p *planner) topicsByID() map[kafka.TopicID]plannedTopic {
	topics := map[kafka.TopicID]plannedTopic{}
	for i := range p.plan.Topics {
		topics[p.plan.Topics[i].ID] = plannedTopic{Topic: &p.plan.Topics[i]}
	}
	for i := range p.plan.Deleted {
		topics[p.plan.Deleted[i].Topic.ID] = plannedTopic{Topic: &p.plan.Deleted[i].Topic, deleted: true}
	}
	for _, a := range p.plan.Attachments {
		for _, topic := range a.Attached {
			topics[topic.ID] = plannedTopic{Topic: &Topic{Name: topic.Name}, attached: true}
		}
	}
	return topics
}

// cutShares returns a share group's state for the restored partitions, truncated to their restored end offsets, except
// in attached and linked topics. Otherwise new records at those offsets would count as already processed.
func (p *planner) cutShares(group checkpoint.Group, topics map[kafka.TopicID]plannedTopic) []sharestate.Partition {
	var restored []sharestate.Partition
	for _, share := range group.Shares {
		topic, found := topics[share.ID]
		if topic.attached { // an attached topic's source has lost nothing
			restored = append(restored, share)
			continue
		}
		if !found || share.Partition < 0 || int(share.Partition) >= len(topic.Partitions) {
			continue
		}
		partition := &topic.Partitions[share.Partition]
		partition.LeaderEpoch = max(partition.LeaderEpoch, share.LeaderEpoch)
		if p.linked(share.ID) {
			if share.LeaderEpoch >= 0 { // Mark the state so that leaders wait until the link has copied the lost records again.
				share.LeaderEpoch, share.Lineage = sharestate.Claimed, nil
			}
			restored = append(restored, share)
			continue
		}
		if share.End() > partition.End && !topic.deleted {
			p.plan.Clamps = append(p.plan.Clamps, Clamp{
				Group: group.Name, Topic: topic.Name, Partition: share.Partition, Committed: share.End(), Restored: partition.End,
			})
		}
		share.State = share.Cut(partition.End)
		if partition.End == 0 {
			// The log restarts empty, so its leader epochs may restart too.
			share.State = sharestate.State{LeaderEpoch: kafka.NoLeaderEpoch}
		}
		restored = append(restored, share)
	}
	return restored
}

// rewindShares moves share partitions back to their states in olderGroups, or to the log start offset if they have none
// there. It skips deleted topics. It is the counterpart of rewindTo for share groups.
func (p *planner) rewindShares(olderGroups []checkpoint.Group) {
	type key struct {
		group string
		tp    kafka.TopicIDPartition
	}
	older, topics := map[key]sharestate.State{}, p.topicsByID()
	for _, group := range olderGroups {
		for _, share := range group.Shares {
			older[key{group.Name, share.TopicIDPartition}] = share.State
		}
	}
	for _, group := range p.plan.Groups {
		for i := range group.Shares {
			share := &group.Shares[i]
			topic := topics[share.ID]
			target, found := older[key{group.Name, share.TopicIDPartition}]
			if !found || target.Start == sharestate.Undecided {
				target = share.Cut(0)
				if !topic.attached {
					target = share.Cut(topic.Partitions[share.Partition].VisibleStart())
				}
			}
			// Do not move forward if the group was reset to an earlier offset after the older checkpoint.
			if target = target.Cut(share.End()); target.Start > share.Start {
				target = share.Cut(share.Start)
			}
			if topic.deleted || target.Start == share.Start && slices.Equal(target.Ranges, share.Ranges) {
				continue
			}
			p.plan.Rewinds = append(p.plan.Rewinds, Clamp{
				Group: group.Name, Topic: topic.Name, Partition: share.Partition, Committed: share.End(), Restored: target.Start,
			})
			share.State = target
		}
	}
}
