package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// alterPartitionAssignments serves AlterPartitionReassignments v0–v1 (KIP-455): it starts, changes or cancels
// reassignments, which the controller completes later. v1 can forbid a change of the replication factor (KIP-860).
func (h *Handlers) alterPartitionAssignments(req *wire.Request, request *kmsg.AlterPartitionAssignmentsRequest,
) wire.Reply {
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		outcomes := h.reassign(ctx, movesOf(request))
		resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
		resp.AllowReplicationFactorChange = request.AllowReplicationFactorChange || len(request.Topics) == 0 // as in Kafka
		for i := range request.Topics {
			topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
			topic.Topic = request.Topics[i].Topic
			for _, asked := range request.Topics[i].Partitions {
				result := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
				result.Partition = asked.Partition
				result.ErrorCode, result.ErrorMessage = fail(outcomes[0])
				what := "reassignment started"
				if asked.Replicas == nil {
					what = "reassignment cancelled"
				}
				h.auditChange(who, outcomes[0], what,
					"topic", topic.Topic, "partition", asked.Partition, "replicas", asked.Replicas)
				topic.Partitions, outcomes = append(topic.Partitions, result), outcomes[1:]
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp
	})
}

func movesOf(request *kmsg.AlterPartitionAssignmentsRequest) (moves []command.Move) {
	for i := range request.Topics {
		for _, asked := range request.Topics[i].Partitions {
			move := command.Move{
				Partition: kafka.TopicPartition{Topic: request.Topics[i].Topic, Partition: asked.Partition},
				SameCount: !request.AllowReplicationFactorChange,
			}
			if asked.Replicas != nil {
				move.Replicas = brokersOf(asked.Replicas)
			}
			moves = append(moves, move)
		}
	}
	return moves
}

// maxMoveAttempts limits the attempts to reassign a partition that changes between planning and commit. Each attempt
// proposes a metadata command, and a request that repeats a partition could otherwise cause one attempt per repetition.
const maxMoveAttempts = 10

// reassign commits the reassignments and returns the error of each.
func (h *Handlers) reassign(ctx context.Context, moves []command.Move) []error {
	outcomes := make([]error, len(moves))
	open := make([]int, len(moves)) // indexes of the moves without an outcome
	for i := range open {
		open[i] = i
	}
	for attempt := 0; len(open) > 0 && attempt < maxMoveAttempts; attempt++ {
		asked := make([]command.Move, len(open))
		for i, number := range open {
			asked[i] = moves[number]
		}
		decision := h.options.Placement.Move(h.options.Metadata.Image(), asked)
		outdated, err := h.commitMoves(ctx, &decision)
		for i, number := range open {
			outcomes[number] = decision.Rejections[i]
		}
		for _, i := range decision.Moves {
			outcomes[open[i]] = err
		}
		var again []int
		for _, change := range outdated {
			again = append(again, open[decision.Moves[change]])
		}
		open = again
	}
	for _, number := range open {
		outcomes[number] = fmt.Errorf("%s was not reassigned because it keeps changing; retry: %w",
			moves[number].Partition, kafka.RequestTimedOut)
	}
	return outcomes
}

// commitMoves proposes the commands of a planned reassignment. It returns the indexes of the changes that were not
// applied because their partition changed after planning.
func (h *Handlers) commitMoves(ctx context.Context, decision *command.MoveDecision) (outdated []int, err error) {
	for _, cmd := range decision.Commands() {
		result, err := h.options.Metadata.Propose(ctx, cmd)
		// A deleted topic is not an error here: its changes are reported as outdated.
		if err != nil && kafka.CodeOf(err) != kafka.UnknownTopicID {
			return nil, commitError(err)
		}
		if changed, last := result.(command.PartitionsChanged); last {
			outdated = changed.Outdated
		}
	}
	return outdated, nil
}

// listPartitionReassignments serves ListPartitionReassignments v0. A null topic list means all partitions. Partitions
// that do not exist or are not being reassigned are omitted.
func (h *Handlers) listPartitionReassignments(req *wire.Request, request *kmsg.ListPartitionReassignmentsRequest,
) wire.Reply {
	return later(req, func(ctx context.Context) kmsg.Response {
		_ = h.options.Metadata.CatchUp(ctx) // without a controller, use the local image
		img := h.options.Metadata.Image()
		if request.Topics == nil {
			request.Topics = movingPartitions(img)
		}
		resp := kmsg.NewPtrListPartitionReassignmentsResponse()
		for i := range request.Topics {
			if topic := reassignmentsOf(img, &request.Topics[i]); len(topic.Partitions) > 0 {
				resp.Topics = append(resp.Topics, topic)
			}
		}
		return resp
	})
}

func movingPartitions(img *image.Image) (topics []kmsg.ListPartitionReassignmentsRequestTopic) {
	for topic := range img.Topics() {
		var moving []int32
		for i, p := range topic.Partitions {
			if p.Moving() {
				moving = append(moving, int32(i))
			}
		}
		if moving != nil {
			topics = append(topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: topic.Name, Partitions: moving})
		}
	}
	return topics
}

func reassignmentsOf(
	img *image.Image, asked *kmsg.ListPartitionReassignmentsRequestTopic,
) kmsg.ListPartitionReassignmentsResponseTopic {
	topic := kmsg.NewListPartitionReassignmentsResponseTopic()
	topic.Topic = asked.Topic
	for _, number := range asked.Partitions {
		if p, found := img.Partition(kafka.TopicPartition{Topic: asked.Topic, Partition: number}); found && p.Moving() {
			result := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
			result.Partition, result.Replicas = number, kafka.BrokerNumbers(p.Replicas)
			result.AddingReplicas, result.RemovingReplicas = kafka.BrokerNumbers(p.Adding), kafka.BrokerNumbers(p.Removing)
			topic.Partitions = append(topic.Partitions, result)
		}
	}
	return topic
}
