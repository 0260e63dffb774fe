package group

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

// Fetch reads a group's committed offsets; nil topics mean all. The response is an OffsetFetchResponse with that one
// group. A missing offset or group yields −1 and no error. The requested topics must have their names, and their ids if
// the client knows them.
//
// With requireStable, it waits for earlier commits, and returns UNSTABLE_OFFSET_COMMIT for offsets that an open
// transaction is about to replace (KIP-447). A coordinator that is cut off rejects such a request, because a job would
// repeat what it has committed with the next coordinator.
func (c *Coordinator) Fetch(asked *kmsg.OffsetFetchRequestGroup, requireStable bool) *PendingResponse {
	if c.follows(asked.Group, "") {
		return c.fetchLinked(asked, requireStable)
	}
	return c.fetchStored(asked, requireStable)
}

func (c *Coordinator) fetchStored(asked *kmsg.OffsetFetchRequestGroup, requireStable bool) *PendingResponse {
	reject := func(err error) kmsg.Response { return FetchRejected(asked.Group, errorCode(err)) }
	return c.serve(asked.Group, reject, func(t turn) (machine.Step, error) {
		if requireStable {
			if err := t.shard.CheckInContact(); err != nil {
				return machine.Step{}, err
			}
		}
		if err := t.checkRenamed(asked); err != nil {
			return machine.Step{}, err
		}
		if c.awaitsOffsets(asked) {
			return machine.Step{}, kafka.CoordinatorLoadInProgress
		}
		if t.slot.group != nil {
			if err := t.slot.group.CheckFetch(asked.MemberID, asked.MemberEpoch); err != nil {
				return machine.Step{}, err
			}
		}
		inherited, err := t.inherit()
		if err != nil {
			return machine.Step{}, err
		}
		if len(inherited) > 0 && t.slot.group == nil {
			return t.reply(fetchInherited(asked, inherited)), nil
		}
		waiter := t.take(t.waiter)
		read := func(err error) {
			var response *kmsg.OffsetFetchResponse
			if err == nil {
				response, err = t.fetch(asked, requireStable)
			}
			if err != nil {
				waiter.reject(err)
				return
			}
			waiter.promise.Resolve(response)
		}
		if last := t.slot.lastAppended(); (requireStable || len(inherited) > 0) && last > 0 {
			t.await(t.slot, last, read)
			return machine.Step{}, nil
		}
		read(nil)
		return machine.Step{}, nil
	})
}

// lastAppended returns the end offset of the group's last batch of offsets that the view has not applied, or 0.
func (s *slot) lastAppended() int64 {
	last := int64(0)
	for _, end := range s.appended {
		last = max(last, end)
	}
	return last
}

func (r *registry) fetch(asked *kmsg.OffsetFetchRequestGroup, requireStable bool) (*kmsg.OffsetFetchResponse, error) {
	group := kmsg.NewOffsetFetchResponseGroup()
	group.Group = asked.Group
	var err error
	if asked.Topics == nil {
		group.Topics, err = r.fetchAll(asked.Group, requireStable)
	} else {
		group.Topics, err = r.fetchSome(asked, requireStable)
	}
	if err != nil {
		return nil, err
	}
	response := kmsg.NewPtrOffsetFetchResponse()
	response.Groups = []kmsg.OffsetFetchResponseGroup{group}
	return response, nil
}

func (r *registry) fetchSome(asked *kmsg.OffsetFetchRequestGroup, requireStable bool) (
	[]kmsg.OffsetFetchResponseGroupTopic, error,
) {
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, len(asked.Topics))
	for i := range asked.Topics {
		topic := &asked.Topics[i]
		topics[i].Topic, topics[i].TopicID = topic.Topic, topic.TopicID
		for _, partition := range topic.Partitions {
			key := records.Key{
				Kind: records.OffsetCommit, Group: asked.Group, Topic: topic.Topic, Partition: partition,
			}
			result, err := r.fetchOne(key, topic.TopicID, requireStable)
			if err != nil {
				return nil, err
			}
			topics[i].Partitions = append(topics[i].Partitions, result)
		}
	}
	return topics, nil
}

// fetchOne reads one offset. It ignores an offset that belongs to a deleted topic with the same name.
func (r *registry) fetchOne(key records.Key, topic kafka.TopicID, requireStable bool) (
	kmsg.OffsetFetchResponseGroupTopicPartition, error,
) {
	result := NoOffset(key.Partition)
	encoded := key.Encode()
	if requireStable && r.shard.Staged(encoded) {
		result.ErrorCode = int16(kafka.UnstableOffsetCommit)
		return result, nil
	}
	entry, found, err := r.shard.Get(encoded)
	if err != nil || !found {
		return result, err
	}
	value, err := parseOffset(key, entry)
	if err != nil || differ(value.TopicID, topic) {
		return result, err
	}
	fillOffset(&result, r.coordinator.clamp(key, value))
	return result, nil
}

// differ reports whether two topic ids differ. A zero id matches any topic.
func differ(a, b kafka.TopicID) bool {
	return a != b && a != kafka.TopicID{} && b != kafka.TopicID{}
}

func (r *registry) fetchAll(group string, requireStable bool) ([]kmsg.OffsetFetchResponseGroupTopic, error) {
	topics, staged := []kmsg.OffsetFetchResponseGroupTopic{}, r.stagedOffsets(group)
	err := r.eachOffset(group, func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error {
		result := NoOffset(key.Partition)
		if requireStable && staged[string(encoded)] {
			result.ErrorCode = int16(kafka.UnstableOffsetCommit)
		} else {
			fillOffset(&result, r.coordinator.clamp(key, value))
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != key.Topic {
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: key.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, result)
		return nil
	})
	return topics, err
}

// eachOffset calls visit for each of a group's committed offsets in the view, grouped by topic and in partition order.
func (r *registry) eachOffset(group string,
	visit func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error,
) error {
	return eachOffset(r.shard, records.GroupPrefix(records.OffsetCommit, group), visit)
}

// stagedOffsets returns the keys of a group's offsets in open transactions. Call it before eachOffset, so that one of
// the two sees a transaction that commits in between.
func (r *registry) stagedOffsets(group string) map[string]bool {
	staged := map[string]bool{}
	for _, key := range r.shard.StagedKeys(records.GroupPrefix(records.OffsetCommit, group)) {
		staged[string(key)] = true
	}
	return staged
}

func eachOffset(shard view, prefix []byte,
	visit func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error,
) error {
	return shard.Scan(prefix, func(encoded []byte, entry coordinator.Entry) error {
		key, err := records.ParseKey(encoded)
		if err != nil {
			return err
		}
		value, err := parseOffset(key, entry)
		if err != nil {
			return err
		}
		return visit(key, encoded, value)
	})
}

func parseOffset(key records.Key, entry coordinator.Entry) (*kmsg.OffsetCommitValue, error) {
	value := kmsg.NewOffsetCommitValue()
	if err := value.ReadFrom(entry.Value); err != nil {
		return nil, fmt.Errorf("read the offset of group %q in %s-%d: %w", key.Group, key.Topic, key.Partition, err)
	}
	value.Metadata = wirestring.Truncate(value.Metadata) // so that an undo or a link can store the offset again
	return &value, nil
}

// NoOffset returns the response for a partition without a committed offset. Callers may add an error code.
func NoOffset(partition int32) kmsg.OffsetFetchResponseGroupTopicPartition {
	result := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	noMetadata := ""
	result.Partition, result.Offset, result.LeaderEpoch, result.Metadata = partition, -1, -1, &noMetadata
	return result
}

func fillOffset(result *kmsg.OffsetFetchResponseGroupTopicPartition, value *kmsg.OffsetCommitValue) {
	result.Offset, result.LeaderEpoch, result.Metadata = value.Offset, max(value.LeaderEpoch, -1), &value.Metadata
}

// FetchRejected returns a response with a group-level error.
func FetchRejected(group string, code kafka.Errno) *kmsg.OffsetFetchResponse {
	rejected := kmsg.NewOffsetFetchResponseGroup()
	rejected.Group, rejected.ErrorCode = group, int16(code)
	response := kmsg.NewPtrOffsetFetchResponse()
	response.Groups = []kmsg.OffsetFetchResponseGroup{rejected}
	return response
}
