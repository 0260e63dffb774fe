package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Elections chooses partition leaders.
type Elections interface {
	// ElectUnclean returns the changes that elect leaders for the leaderless partitions in wanted, even if that loses
	// acknowledged records. It skips partitions without a candidate, and elects no leaders on a standalone node.
	ElectUnclean(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange
	// ElectPreferred returns the changes that move each wanted partition's leadership to its first replica, if that
	// replica is in sync, healthy and able to lead. It skips leaderless partitions.
	ElectPreferred(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange
}

// The kinds of election (KIP-460).
const (
	electPreferred int8 = 0
	electUnclean   int8 = 1
)

// electLeaders serves ElectLeaders v0–v2, for preferred and unclean elections. Null topics mean all partitions, and
// the response then lists only those that needed an election.
func (h *Handlers) electLeaders(req *wire.Request, request *kmsg.ElectLeadersRequest) wire.Reply {
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		resp := kmsg.NewPtrElectLeadersResponse()
		known := request.ElectionType == electPreferred || request.ElectionType == electUnclean
		if !known {
			resp.ErrorCode = int16(kafka.InvalidRequest)
		}
		all := request.Topics == nil
		before := h.options.Metadata.Image()
		if all && known {
			request.Topics = allPartitions(before)
		}
		after, failure := before, error(nil)
		if known {
			after, failure = h.elect(ctx, before, request.Topics, request.ElectionType)
		}
		for i := range request.Topics {
			topic := kmsg.NewElectLeadersResponseTopic()
			topic.Topic = request.Topics[i].Topic
			for _, partition := range request.Topics[i].Partitions {
				tp := kafka.TopicPartition{Topic: topic.Topic, Partition: partition}
				err := election(before, tp, request.ElectionType)
				if elected(after, tp, err) || failure != nil && possible(err) {
					err = failure
					h.auditChange(who, err, "leader elected",
						"topic", tp.Topic, "partition", partition, "unclean", request.ElectionType == electUnclean)
				}
				if all && errors.Is(err, kafka.ElectionNotNeeded) {
					continue
				}
				result := kmsg.NewElectLeadersResponseTopicPartition()
				result.Partition = partition
				result.ErrorCode, result.ErrorMessage = fail(err)
				topic.Partitions = append(topic.Partitions, result)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	})
}

func allPartitions(img *image.Image) (topics []kmsg.ElectLeadersRequestTopic) {
	for topic := range img.Topics() {
		all := kmsg.ElectLeadersRequestTopic{Topic: topic.Name}
		for i := range topic.Partitions {
			all.Partitions = append(all.Partitions, int32(i))
		}
		topics = append(topics, all)
	}
	return topics
}

// possible reports whether err, as returned by the function election, means that the partition needs an election.
func possible(err error) bool {
	return errors.Is(err, kafka.EligibleLeadersNotAvailable) || errors.Is(err, kafka.PreferredLeaderNotAvailable)
}

// elected reports whether a partition that needed an election has the wanted leader in the image after. before is the
// result of the function election for the image before the election.
func elected(after *image.Image, tp kafka.TopicPartition, before error) bool {
	partition, found := after.Partition(tp)
	switch {
	case !found || !possible(before):
		return false
	case errors.Is(before, kafka.PreferredLeaderNotAvailable):
		return partition.Leader == partition.Replicas[0]
	}
	return partition.Leader != kafka.NoBroker
}

// elect elects leaders for the given partitions where possible, commits the changes, and returns the resulting image.
func (h *Handlers) elect(
	ctx context.Context, img *image.Image, topics []kmsg.ElectLeadersRequestTopic, kind int8,
) (*image.Image, error) {
	var wanted []kafka.TopicIDPartition
	for i := range topics {
		topic, found := img.Topic(topics[i].Topic)
		for _, partition := range topics[i].Partitions {
			if found {
				wanted = append(wanted, kafka.TopicIDPartition{ID: topic.ID, Partition: partition})
			}
		}
	}
	find := h.options.Placement.ElectPreferred
	if kind == electUnclean {
		find = h.options.Placement.ElectUnclean
	}
	changes := find(img, wanted)
	if len(changes) == 0 {
		return img, nil
	}
	_, err := h.options.Metadata.Propose(ctx, command.ChangePartitions{Changes: changes})
	return h.options.Metadata.Image(), commitError(err)
}

// election returns the error to report for a partition if no leader gets elected. img is the image before the
// election.
func election(img *image.Image, tp kafka.TopicPartition, kind int8) error {
	partition, ok := img.Partition(tp)
	switch {
	case kind != electPreferred && kind != electUnclean:
		return fmt.Errorf("unknown election type %d: %w", kind, kafka.InvalidRequest)
	case !ok:
		return fmt.Errorf("partition %s does not exist: %w", tp, kafka.UnknownTopicOrPartition)
	case kind == electUnclean && partition.Leader != kafka.NoBroker,
		kind == electPreferred && partition.Leader == partition.Replicas[0]:
		return fmt.Errorf("%s does not need an election: %w", tp, kafka.ElectionNotNeeded)
	case kind == electPreferred:
		return fmt.Errorf("the preferred leader of %s is not available: %w", tp, kafka.PreferredLeaderNotAvailable)
	}
	return fmt.Errorf("no replica of %s is eligible to be the leader: %w", tp, kafka.EligibleLeadersNotAvailable)
}
