package group

import (
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

// The versions of the offset commit record's value. expiringOffsetVersion has an expiry timestamp, and is written only
// if the client sets a retention time (OffsetCommit v2–v4).
const (
	offsetVersion         int16 = 4
	expiringOffsetVersion int16 = 1
)

// groupNotFoundFrom is the first OffsetCommit version that returns GROUP_ID_NOT_FOUND.
const groupNotFoundFrom = 9

// Commit stores offsets outside of transactions. The topics must exist, and have both name and id set.
func (c *Coordinator) Commit(request *kmsg.OffsetCommitRequest) *PendingResponse {
	reject := func(err error) kmsg.Response { return CommitRejected(request, errorCode(err)) }
	return c.serve(request.Group, reject, func(t turn) (machine.Step, error) {
		return machine.Step{}, t.commit(request, nil)
	})
}

// commit stores offsets, within the producer's transaction if producer is not nil.
func (t turn) commit(request *kmsg.OffsetCommitRequest, producer *coordinator.Producer) error {
	check, err := t.checkCommit(machine.Committer{
		MemberID: request.MemberID, InstanceID: request.InstanceID, Generation: request.Generation,
		Transactional: producer != nil, Version: request.Version,
	})
	if err != nil {
		return err
	}
	list, response, err := t.judge(request, check)
	if err != nil {
		return err
	}
	if _, err := t.inherit(); err != nil {
		return err
	}
	t.appendOffsets(producer, list, response)
	return nil
}

// checkCommit validates a commit with the group. A commit without a generation creates the group if necessary.
func (t turn) checkCommit(by machine.Committer) (machine.PartitionCheck, error) {
	if t.slot.group == nil {
		switch {
		case by.Generation < 0:
			t.put(t.slot, classic.New(t.slot.id, t.coordinator.options.Config.Classic, t.now))
		case by.Version >= groupNotFoundFrom:
			return nil, t.unknownMember(kafka.GroupIDNotFound)
		default:
			return nil, kafka.IllegalGeneration
		}
	}
	return t.slot.group.CheckCommit(t.now, by)
}

// judge validates each partition of a commit, and returns the records and the response to send once they are written.
func (t turn) judge(request *kmsg.OffsetCommitRequest, check machine.PartitionCheck) (
	[]coordinator.Record, *kmsg.OffsetCommitResponse, error,
) {
	response := CommitRejected(request, kafka.None)
	var list []coordinator.Record
	for i := range request.Topics {
		topic := &request.Topics[i]
		linked := t.coordinator.linked(topic.Topic, 0)
		cutAt := max(t.coordinator.endsOf(topic.Topic).AtMs, linked.LinkedAt, linked.PromotedAt)
		for j := range topic.Partitions {
			partition := &topic.Partitions[j]
			if tooLong(partition.Metadata, t.coordinator.options.Config.MaxMetadataLength) {
				response.Topics[i].Partitions[j].ErrorCode = int16(kafka.OffsetMetadataTooLarge)
				continue
			}
			if check != nil {
				if err := check(topic.Topic, topic.TopicID, partition.Partition); err != nil {
					return nil, nil, err
				}
			}
			key := records.Key{
				Kind: records.OffsetCommit, Group: request.Group, Topic: topic.Topic, Partition: partition.Partition,
			}
			if err := t.checkSaved(key, topic.TopicID); err != nil {
				return nil, nil, err
			}
			value := offsetValue(topic.TopicID, partition, t.coordinator.options.Now(), request.RetentionTimeMillis)
			linked.markCommit(value)
			// Timestamp the commit after the topic's last undo or link change, even if this broker's clock lags. clamp would
			// otherwise treat it as an offset from before that change.
			if cutAt > 0 {
				value.CommitTimestamp = max(value.CommitTimestamp, cutAt+1)
			}
			list = append(list, coordinator.NewRecord(key.Encode(), value))
		}
	}
	return list, response, nil
}

func offsetValue(topic kafka.TopicID, partition *kmsg.OffsetCommitRequestTopicPartition, now time.Time,
	retentionMs int64,
) *kmsg.OffsetCommitValue {
	value := kmsg.NewOffsetCommitValue()
	value.Version, value.TopicID = offsetVersion, topic
	value.Offset, value.LeaderEpoch = partition.Offset, max(partition.LeaderEpoch, -1)
	if partition.Metadata != nil {
		value.Metadata = wirestring.Truncate(*partition.Metadata) // a link's source or a checkpoint may hold more
	}
	value.CommitTimestamp = now.UnixMilli()
	if retentionMs != -1 {
		value.Version, value.ExpireTimestamp = expiringOffsetVersion, now.UnixMilli()+retentionMs
	}
	return &value
}

// tooLong reports whether metadata is longer than limit, counted in UTF-16 code units as in Java.
func tooLong(metadata *string, limit int) bool {
	if metadata == nil || len(*metadata) <= limit { // a string never has more UTF-16 units than UTF-8 bytes
		return false
	}
	units := 0
	for _, char := range *metadata {
		units += utf16.RuneLen(char)
	}
	return units > limit
}

// appendOffsets appends offset records, and sends response once they are committed and applied to the view. It fails
// the request on an error or a commit timeout.
func (t turn) appendOffsets(producer *coordinator.Producer, list []coordinator.Record, response kmsg.Response) {
	asked := t.take(t.waiter)
	if len(list) == 0 {
		asked.promise.Resolve(response)
		return
	}
	before := t.coordinator.returned()
	err := t.writeOffsets(t.slot, producer, list, func(err error) {
		if err == nil && t.coordinator.returned() != before { // the sweep after an undo may have missed this commit
			t.coordinator.sweepLater(t.shard)
		}
		if err != nil {
			asked.reject(err)
			return
		}
		asked.promise.Resolve(response)
	})
	if err != nil {
		asked.reject(err)
		return
	}
	t.startCommitTimeout(asked)
}

// writeOffsets appends offset records or tombstones. Unless it returns an error, it calls done once they are applied to
// the view, or have failed to commit.
func (r *registry) writeOffsets(s *slot, producer *coordinator.Producer, list []coordinator.Record,
	done func(error),
) error {
	end, err := r.append(s, producer, list...)
	if err != nil {
		return err
	}
	if s.appended == nil {
		s.appended = map[string]int64{}
	}
	for _, one := range list {
		s.appended[string(one.Key)] = end
		// A tombstone may delete the last offset of a group that has no other records, and so the group itself. The slot must
		// then not be kept in the cache of idle groups.
		s.asLoaded = s.asLoaded && one.Value != nil
	}
	r.await(s, end, func(err error) {
		for _, one := range list {
			if s.appended[string(one.Key)] == end {
				delete(s.appended, string(one.Key))
			}
		}
		done(err)
	})
	return nil
}

// CommitRejected returns a response with the same error code for every partition.
func CommitRejected(request *kmsg.OffsetCommitRequest, code kafka.Errno) *kmsg.OffsetCommitResponse {
	response := kmsg.NewPtrOffsetCommitResponse()
	response.Topics = make([]kmsg.OffsetCommitResponseTopic, len(request.Topics))
	for i := range request.Topics {
		asked, topic := &request.Topics[i], &response.Topics[i]
		topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
		topic.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			topic.Partitions[j].Partition = asked.Partitions[j].Partition
			topic.Partitions[j].ErrorCode = int16(code)
		}
	}
	return response
}
