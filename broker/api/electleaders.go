package api

import (
	"context"
	"errors"
	"fmt"
	"time"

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

// BackedUpElections holds unclean elections that first take the records of the continuous backup.
type BackedUpElections interface {
	// GiveUpOffline takes the leadership from those of the wanted partitions whose only log is offline and has a backup,
	// so that Take accepts them. The metadata image has the change when it returns.
	GiveUpOffline(ctx context.Context, img *image.Image, wanted []kafka.TopicIDPartition) error
	// Take starts the election of a partition. It returns false if the partition has a leader or no backup.
	Take(img *image.Image, id kafka.TopicIDPartition) bool
	// Await waits for the election that Take has started, if any. If ctx ends first, the error says what it waits for.
	Await(ctx context.Context, id kafka.TopicIDPartition) error
}

// backupWait limits how long a response waits for such elections. It is below the clients' default timeouts, so that
// they show the reason.
const backupWait = 8 * time.Second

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
		var failure error
		if request.ElectionType == electUnclean && h.options.BackedUp != nil {
			failure = commitError(h.options.BackedUp.GiveUpOffline(ctx, before, idsOf(before, request.Topics)))
			resp.ErrorCode = int16(kafka.CodeOf(failure))
			before = h.options.Metadata.Image()
		}
		after := before
		var waits map[kafka.TopicPartition]error
		if known && failure == nil {
			after, waits, failure = h.elect(ctx, before, request.Topics, request.ElectionType)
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
				} else if waits[tp] != nil {
					err = waits[tp]
					h.auditChange(who, nil, "unclean election started", "topic", tp.Topic, "partition", partition)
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

// electsHere reports whether this broker holds an unclean election instead of a dedicated controller, which may be
// unable to reach the transaction coordinators.
func (h *Handlers) electsHere(req *wire.Request) bool {
	if req.Key != wire.KeyElectLeaders || h.options.BackedUp == nil {
		return false
	}
	img := h.options.Metadata.Image()
	if _, isBroker := img.Broker(img.Controller); isBroker || img.Controller == kafka.NoBroker {
		return false
	}
	request, err := decode(req, kmsg.NewPtrElectLeadersRequest())
	return err == nil && request.ElectionType == electUnclean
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

// idsOf returns the requested partitions of the topics that exist.
func idsOf(img *image.Image, topics []kmsg.ElectLeadersRequestTopic) (ids []kafka.TopicIDPartition) {
	for i := range topics {
		if topic, found := img.Topic(topics[i].Topic); found {
			for _, partition := range topics[i].Partitions {
				ids = append(ids, kafka.TopicIDPartition{ID: topic.ID, Partition: partition})
			}
		}
	}
	return ids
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
// waits has the reason for each election that is still waiting for the continuous backup.
func (h *Handlers) elect(
	ctx context.Context, img *image.Image, topics []kmsg.ElectLeadersRequestTopic, kind int8,
) (_ *image.Image, waits map[kafka.TopicPartition]error, err error) {
	var wanted, taken []kafka.TopicIDPartition
	for _, id := range idsOf(img, topics) {
		if kind == electUnclean && h.options.BackedUp != nil && h.options.BackedUp.Take(img, id) {
			taken = append(taken, id)
		} else {
			wanted = append(wanted, id)
		}
	}
	find := h.options.Placement.ElectPreferred
	if kind == electUnclean {
		find = h.options.Placement.ElectUnclean
	}
	changes := find(img, wanted)
	if len(changes)+len(taken) == 0 {
		return img, nil, nil
	}
	if len(changes) > 0 {
		_, err = h.options.Metadata.Propose(ctx, command.ChangePartitions{Changes: changes})
	}
	ctx, cancel := context.WithTimeout(ctx, backupWait)
	defer cancel()
	waits = map[kafka.TopicPartition]error{}
	for _, id := range taken {
		topic, _ := img.TopicInfoByID(id.ID)
		waits[kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}] = h.options.BackedUp.Await(ctx, id)
	}
	return h.options.Metadata.Image(), waits, commitError(err)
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
