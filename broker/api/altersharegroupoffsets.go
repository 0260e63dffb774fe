package api

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/metastore/image"
)

// alterShareGroupOffsets serves AlterShareGroupOffsets v0, which sets the start offsets of a share group that has no
// members. The group's delivery state in those partitions is discarded.
func (h *Handlers) alterShareGroupOffsets(req *wire.Request, request *kmsg.AlterShareGroupOffsetsRequest) wire.Reply {
	c, group := h.caller(req), h.groupNamed(request.GroupID)
	if err := c.need(access.Read, acl.Group(group)); err != nil {
		return rejected(req, request, err)
	}
	// Catch up first, because the new start offset is stored with the partition's leader epoch. With a stale epoch, the
	// offset would later be moved back to that epoch's end.
	h.catchUp(req.Conn)
	img, response := h.options.Metadata.Image(), kmsg.NewPtrAlterShareGroupOffsetsResponse()
	var states []sharestate.Partition
	for _, asked := range request.Topics {
		id, unusable := readableTopic(c, img, asked.Topic)
		topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: asked.Topic, TopicID: id}
		for _, p := range asked.Partitions {
			state, err := shareStateAt(img, kafka.TopicIDPartition{ID: id, Partition: p.Partition}, p.StartOffset)
			result := kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition}
			if result.ErrorCode, result.ErrorMessage = fail(cmp.Or(unusable, err)); result.ErrorCode == 0 {
				states = append(states, state)
			}
			topic.Partitions = append(topic.Partitions, result)
		}
		response.Topics = append(response.Topics, topic)
	}
	promised := []*promise{h.options.Groups.ResetShareStates(group, states)}
	return awaitAll(req, promised, func(bodies []kmsg.Response) kmsg.Response {
		if bodies[0].(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode != 0 {
			return bodies[0]
		}
		return response
	})
}

// readableTopic returns the id of a topic on which the caller has Read.
func readableTopic(c caller, img *image.Image, name string) (kafka.TopicID, error) {
	if err := c.need(access.Read, acl.Topic(name)); err != nil {
		return kafka.TopicID{}, err
	}
	topic, found := img.TopicInfo(name)
	if !found {
		return kafka.TopicID{}, kafka.UnknownTopicOrPartition
	}
	return topic.ID, nil
}

// shareStateAt returns a share group's new state for a partition that is reset to the offset start, with the
// partition's current leader epoch.
func shareStateAt(img *image.Image, tp kafka.TopicIDPartition, start int64) (sharestate.Partition, error) {
	partition, found := img.PartitionByID(tp)
	switch {
	case !found:
		return sharestate.Partition{}, kafka.UnknownTopicOrPartition
	case start < sharestate.Undecided:
		return sharestate.Partition{}, fmt.Errorf("invalid start offset %d: use an offset, or -1 for "+
			"share.auto.offset.reset: %w", start, kafka.InvalidRequest)
	}
	state := sharestate.State{LeaderEpoch: partition.Epoch, Start: start}
	return sharestate.Partition{TopicIDPartition: tp, State: state}, nil
}
