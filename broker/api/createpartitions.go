package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// createPartitions serves CreatePartitions v0–v3. A topic's Count is its new total number of partitions, not the number
// to add.
func (h *Handlers) createPartitions(req *wire.Request, request *kmsg.CreatePartitionsRequest) wire.Reply {
	c, who := h.caller(req), whoOf(req.Conn)
	return h.mutating(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		resp := kmsg.NewPtrCreatePartitionsResponse()
		named := map[string]int{}
		for i := range request.Topics {
			named[request.Topics[i].Topic]++
		}
		for i := range request.Topics {
			asked := &request.Topics[i]
			result := kmsg.NewCreatePartitionsResponseTopic()
			result.Topic = asked.Topic
			var err error
			switch {
			case named[asked.Topic] < 0:
				continue // a duplicate that already has its result
			case named[asked.Topic] > 1:
				named[asked.Topic] = -1
				err = fmt.Errorf("topic %q appears more than once in the request: %w",
					asked.Topic, kafka.InvalidRequest)
			default:
				err = c.need(access.Alter, acl.Topic(asked.Topic))
				for again := err == nil; again; {
					again, err = h.addPartitions(ctx, who, asked, request.ValidateOnly)
				}
			}
			result.ErrorCode, result.ErrorMessage = fail(err)
			resp.Topics = append(resp.Topics, result)
		}
		return resp
	})
}

// addPartitions adds partitions to one topic. again means that another request has changed the topic meanwhile, and
// the caller must retry.
func (h *Handlers) addPartitions(ctx context.Context, who audit.Who, asked *kmsg.CreatePartitionsRequestTopic,
	validateOnly bool,
) (again bool, err error) {
	img := h.options.Metadata.Image()
	topic, ok := img.Topic(asked.Topic)
	if !ok {
		return false, kafka.UnknownTopicOrPartition
	}
	if err := checkNotInternal(topic.Name, "given more partitions"); err != nil {
		return false, err
	}
	// The state machine enforces the restriction on the schema registry's topic, so skip it here.
	if err := img.CheckOnly(^image.Registry, topic.TopicInfo(), image.AddPartitions); err != nil {
		return false, err
	}
	partitions, err := h.placeMore(img, topic, asked)
	if err != nil || validateOnly {
		return false, err
	}
	if err := mutate(ctx, len(partitions)); err != nil {
		return false, err
	}
	_, err = h.options.Metadata.Propose(ctx, command.CreatePartitions{
		TopicID: topic.ID, Existing: int32(len(topic.Partitions)), Partitions: partitions,
	})
	h.auditChange(who, commitError(err), "partitions added", "topic", topic.Name, "total", asked.Count)
	return errors.Is(err, kafka.UnknownTopicID) || errors.Is(err, kafka.InvalidPartitions), commitError(err)
}

func (h *Handlers) placeMore(img *image.Image, topic *image.Topic, asked *kmsg.CreatePartitionsRequestTopic) (
	[]command.NewPartition, error,
) {
	existing := int32(len(topic.Partitions))
	switch {
	case asked.Count == existing:
		return nil, fmt.Errorf("topic %q already has %d partitions: %w", topic.Name, existing, kafka.InvalidPartitions)
	case asked.Count < existing:
		return nil, fmt.Errorf("topic %q has %d partitions, which cannot be reduced to %d: %w",
			topic.Name, existing, asked.Count, kafka.InvalidPartitions)
	}
	replicas := len(topic.Partitions[0].Target())
	if asked.Assignment == nil {
		return h.options.Placement.Place(img, existing, asked.Count-existing, int16(replicas))
	}
	if len(asked.Assignment) != int(asked.Count-existing) {
		return nil, fmt.Errorf("%d new partitions of %q require the same number of assignments, not %d: %w",
			asked.Count-existing, topic.Name, len(asked.Assignment), kafka.InvalidReplicaAssignment)
	}
	brokers := make([][]kafka.BrokerID, len(asked.Assignment))
	for i := range asked.Assignment {
		brokers[i] = brokersOf(asked.Assignment[i].Replicas)
		if len(brokers[i]) != replicas {
			return nil, fmt.Errorf("new partition %d of %q would have %d replicas, but the first partition has %d: %w",
				int(existing)+i, topic.Name, len(brokers[i]), replicas, kafka.InvalidReplicaAssignment)
		}
	}
	return h.options.Placement.Assign(img, brokers)
}
