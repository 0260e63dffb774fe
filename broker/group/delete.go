package group

import (
	"bytes"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// maxTombstoneBytes is the target size of a batch of offset tombstones, or of offset records that the coordinator
// itself generates. It is well below the default batch size limit.
const maxTombstoneBytes = 256 << 10

// consumerProtocol is the protocol type of consumers, the only one whose subscriptions the coordinator can parse.
const consumerProtocol = "consumer"

// DeleteOffsets removes committed offsets of topics that no member reads. The topics must exist.
func (c *Coordinator) DeleteOffsets(request *kmsg.OffsetDeleteRequest) *PendingResponse {
	reject := func(err error) kmsg.Response {
		response := kmsg.NewPtrOffsetDeleteResponse()
		response.ErrorCode = int16(errorCode(err))
		return response
	}
	if request.Group == "" {
		return coordinator.Resolved(reject(kafka.InvalidGroupID))
	}
	return c.serve(request.Group, reject, func(t turn) (machine.Step, error) {
		group := t.slot.group
		if group == nil || t.slot.isShare() {
			return machine.Step{}, kafka.GroupIDNotFound
		}
		summary := group.Summary()
		if !summary.Empty && summary.ProtocolType != consumerProtocol && summary.Type != machine.Streams {
			return machine.Step{}, kafka.NonEmptyGroup
		}
		response := kmsg.NewPtrOffsetDeleteResponse()
		var tombstones []coordinator.Record
		for i := range request.Topics {
			asked := &request.Topics[i]
			code := kafka.None
			if summary.Subscribed != nil && summary.Subscribed(asked.Topic) {
				code = kafka.GroupSubscribedToTopic
			}
			topic := kmsg.NewOffsetDeleteResponseTopic()
			topic.Topic = asked.Topic
			for _, partition := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetDeleteResponseTopicPartition{
					Partition: partition.Partition, ErrorCode: int16(code),
				})
				if code != kafka.None {
					continue
				}
				tombstone, err := t.offsetTombstone(asked.Topic, partition.Partition)
				if err != nil {
					return machine.Step{}, err
				}
				tombstones = append(tombstones, tombstone...)
			}
			response.Topics = append(response.Topics, topic)
		}
		if len(tombstones) > 0 {
			if err := t.keep(t.slot); err != nil {
				return machine.Step{}, err
			}
		}
		t.appendOffsets(nil, tombstones, response)
		return machine.Step{}, nil
	})
}

// keep stores the group record of a classic group that so far exists only through its offsets. Call it before deleting
// offsets, so that, as in Kafka, the empty group remains until it is deleted or the next expiry check removes it.
func (r *registry) keep(s *slot) error {
	group, ok := s.group.(*classic.Group)
	if !ok {
		return nil
	}
	record := group.Record()
	if _, stored, err := r.shard.Get(record.Key); err != nil || stored {
		return err
	}
	end, err := r.shard.Append(nil, record)
	if err != nil {
		return err
	}
	s.asLoaded = false
	r.await(s, end, func(error) {})
	return nil
}

// offsetTombstone returns a tombstone for the group's offset in a partition, or no record if there is no such offset.
func (t turn) offsetTombstone(topic string, partition int32) ([]coordinator.Record, error) {
	key := records.Key{Kind: records.OffsetCommit, Group: t.slot.id, Topic: topic, Partition: partition}.Encode()
	staged := t.shard.Staged(key)
	_, found, err := t.shard.Get(key)
	if err != nil {
		return nil, err
	}
	if _, appended := t.slot.appended[string(key)]; !found && !appended && !staged {
		return nil, nil
	}
	return []coordinator.Record{{Key: key}}, nil
}

// Delete removes a group that has no members, with its offsets. The response is a DeleteGroupsResponse with that group.
func (c *Coordinator) Delete(group string) *PendingResponse {
	reject := func(err error) kmsg.Response { return deleted(group, errorCode(err)) }
	return c.serve(group, reject, func(t turn) (machine.Step, error) {
		switch {
		case t.slot.group == nil && t.slot.inFlight > 0: // an earlier deletion is not committed yet
			t.replyAfter(t.slot, t.slot.awaited, t.owe(t.reply(reject(kafka.GroupIDNotFound)).Replies))
			return machine.Step{}, nil
		case t.slot.group == nil:
			return machine.Step{}, kafka.GroupIDNotFound
		case !t.slot.group.Summary().Empty:
			return machine.Step{}, kafka.NonEmptyGroup
		}
		keys, err := t.offsetKeys(t.slot)
		if err != nil {
			return machine.Step{}, err
		}
		asked := t.take(t.waiter)
		err = t.remove(t.slot, keys, func(err error) {
			if err != nil {
				asked.reject(err)
				return
			}
			asked.promise.Resolve(deleted(group, kafka.None))
		})
		if err != nil {
			asked.reject(err)
			return machine.Step{}, nil
		}
		t.startCommitTimeout(asked)
		return machine.Step{}, nil
	})
}

func deleted(group string, code kafka.Errno) *kmsg.DeleteGroupsResponse {
	response := kmsg.NewPtrDeleteGroupsResponse()
	response.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: group, ErrorCode: int16(code)}}
	return response
}

// offsetKeys lists the keys of all offsets of a group: applied to the view, appended but not yet applied, or in open
// transactions.
func (r *registry) offsetKeys(s *slot) ([][]byte, error) {
	prefix := records.GroupPrefix(records.OffsetCommit, s.id)
	var keys [][]byte
	staged := r.shard.StagedKeys(prefix)
	err := r.shard.Scan(prefix, func(key []byte, _ coordinator.Entry) error {
		keys = append(keys, bytes.Clone(key))
		return nil
	})
	if err != nil {
		return nil, err
	}
	keys = append(keys, staged...)
	for key := range s.appended {
		keys = append(keys, []byte(key))
	}
	return keys, nil
}

// remove deletes an empty group, its share partition states, and the offsets with the given keys. Unless it returns an
// error, it calls done once the view has applied the deletion or the deletion has failed. The group's own records are
// deleted last, so that the call can be repeated after a failure.
func (r *registry) remove(s *slot, keys [][]byte, done func(error)) error {
	if err := r.deleteShareStates(s, func(kafka.TopicID) bool { return true }); err != nil {
		return err
	}
	if err := r.removeOffsets(s, keys); err != nil {
		return err
	}
	end, err := r.append(s, nil, s.group.Tombstones()...)
	if err != nil {
		return err
	}
	r.forget(s)
	r.await(s, end, done)
	return nil
}

// removeOffsets appends tombstones for the given offset keys, in batches of about maxTombstoneBytes.
func (r *registry) removeOffsets(s *slot, keys [][]byte) error {
	for len(keys) > 0 {
		var batch []coordinator.Record
		for size := 0; len(keys) > 0 && size < maxTombstoneBytes; keys = keys[1:] {
			batch = append(batch, coordinator.Record{Key: keys[0]})
			size += len(keys[0])
		}
		if err := r.writeOffsets(s, nil, batch, func(error) {}); err != nil {
			return err
		}
	}
	return nil
}

// forget clears the slot's group. The slot stays until the view has applied the deletion.
func (r *registry) forget(s *slot) {
	s.group = nil
	if s.timer != nil {
		s.timer.Stop()
	}
	s.armed = time.Time{}
}

// errFound ends a scan of the view early.
var errFound = errors.New("found")

// hasPrefix reports whether the view has a record whose key begins with prefix.
func hasPrefix(shard *coordinator.Shard, prefix []byte) (bool, error) {
	err := shard.Scan(prefix, func([]byte, coordinator.Entry) error { return errFound })
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}
