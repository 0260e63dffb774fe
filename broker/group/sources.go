package group

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// Sources describes the attached topics of a read replica.
type Sources interface {
	// Commits returns a group's committed offsets in the source clusters, capped at the end of each partition's remote
	// segments. The offsets of each topic are adjacent in the result. It fails with COORDINATOR_LOAD_IN_PROGRESS while the
	// manifest of one of these partitions is not loaded.
	Commits(group string) ([]Committed, error)
	// Ahead reports whether a position is ahead of an attached partition: offset is beyond the end of its remote segments,
	// epoch is above its leader epoch, or its manifest is not loaded yet.
	Ahead(tp kafka.TopicPartition, offset int64, epoch kafka.LeaderEpoch) bool
	// LeaderEpoch returns the current leader epoch of a partition, or -1 if the partition does not exist.
	LeaderEpoch(tp kafka.TopicIDPartition) kafka.LeaderEpoch
}

// inherit returns the group's committed offsets in a read replica's source clusters. If the group exists in this
// cluster, inherit also stores them for the topics in which it has no offset yet, so that subsequent commits in the
// source do not change its position.
func (t turn) inherit() ([]Committed, error) {
	c := t.coordinator
	if c.options.Sources == nil {
		return nil, nil
	}
	commits, err := c.options.Sources.Commits(t.slot.id)
	if err != nil || len(commits) == 0 || t.slot.group == nil {
		return commits, err
	}
	if c.awaitsOffsets(&kmsg.OffsetFetchRequestGroup{Group: t.slot.id}) { // an undo is restoring its offsets
		return nil, kafka.CoordinatorLoadInProgress
	}
	if t.hasInherited(commits) {
		return commits, nil
	}
	own, staged := map[string]kafka.TopicID{}, t.stagedOffsets(t.slot.id)
	err = t.eachOffset(t.slot.id, func(key records.Key, _ []byte, value *kmsg.OffsetCommitValue) error {
		own[key.Topic] = value.TopicID
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = t.commitSaved(t.slot, slices.DeleteFunc(slices.Clone(commits), func(commit Committed) bool {
		id, has := own[commit.Topic]
		return has && !differ(id, commit.TopicID) || staged[string(keyOf(&commit).Encode())]
	}))
	if errors.Is(err, errChanged) {
		err = kafka.CoordinatorLoadInProgress
	}
	return commits, err
}

// hasInherited reports whether the group already has its own offsets in every topic of commits. To avoid a scan, it
// checks only the first partition listed for each topic.
func (t turn) hasInherited(commits []Committed) bool {
	for i := range commits {
		if i > 0 && commits[i].Topic == commits[i-1].Topic {
			continue
		}
		if own, err := t.fetchOne(keyOf(&commits[i]), commits[i].TopicID, false); err != nil || own.Offset < 0 {
			return false
		}
	}
	return true
}

// fetchInherited builds the OffsetFetch response for a group that exists only in a read replica's source clusters.
func fetchInherited(asked *kmsg.OffsetFetchRequestGroup, commits []Committed) *kmsg.OffsetFetchResponse {
	topics, byPartition := asked.Topics, map[kafka.TopicPartition]Committed{}
	for _, commit := range commits {
		byPartition[kafka.TopicPartition{Topic: commit.Topic, Partition: commit.Partition}] = commit
		if asked.Topics != nil {
			continue
		}
		if n := len(topics); n == 0 || topics[n-1].Topic != commit.Topic {
			topics = append(topics, kmsg.OffsetFetchRequestGroupTopic{Topic: commit.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, commit.Partition)
	}
	response := FetchRejected(asked.Group, kafka.None)
	for _, topic := range topics {
		results := kmsg.OffsetFetchResponseGroupTopic{Topic: topic.Topic, TopicID: topic.TopicID}
		for _, partition := range topic.Partitions {
			result := NoOffset(partition)
			if commit, found := byPartition[kafka.TopicPartition{Topic: topic.Topic, Partition: partition}]; found {
				result.Offset, result.LeaderEpoch, result.Metadata = commit.Offset, int32(commit.LeaderEpoch), &commit.Metadata
			}
			results.Partitions = append(results.Partitions, result)
		}
		response.Groups[0].Topics = append(response.Groups[0].Topics, results)
	}
	return response
}

// dropEpochAhead clears the leader epoch of a committed offset that is ahead of a read replica's partition, as defined
// by Sources.Ahead. Given that epoch, a consumer would conclude that the log was truncated, or ignore metadata with a
// lower epoch.
func (c *Coordinator) dropEpochAhead(key records.Key, value *kmsg.OffsetCommitValue) {
	tp := kafka.TopicPartition{Topic: key.Topic, Partition: key.Partition}
	if c.options.Sources != nil && c.options.Sources.Ahead(tp, value.Offset, kafka.LeaderEpoch(value.LeaderEpoch)) {
		value.LeaderEpoch = int32(kafka.NoLeaderEpoch)
	}
}
