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

// Placement is the controller's logic for replica assignment and leader election.
type Placement interface {
	Elections
	// Place assigns the replicas of a topic's new partitions. first is the index of the first new partition.
	Place(img *image.Image, first, partitions int32, replicationFactor int16) ([]command.NewPartition, error)
	// Assign validates a manual replica assignment, and returns the new partitions. brokers[i] lists the replicas of the
	// i-th new partition.
	Assign(img *image.Image, brokers [][]kafka.BrokerID) ([]command.NewPartition, error)
	// Move plans the metadata changes that start, change or cancel partition reassignments.
	Move(img *image.Image, moves []command.Move) command.MoveDecision
}

// maxCreatedPartitions is the partition count at which the remaining topics of a CreateTopics request are rejected.
// Without it, a tiny request could cause an unbounded amount of work.
const maxCreatedPartitions = 100_000

// createTopics serves CreateTopics v2–v7. A partition count or replication factor of −1 selects the broker's default
// (KIP-464). The response includes the topic's settings from v5 (KIP-525) and its id from v7, and is sent once this
// broker serves the topic.
func (h *Handlers) createTopics(req *wire.Request, request *kmsg.CreateTopicsRequest) wire.Reply {
	c, who := h.caller(req), whoOf(req.Conn)
	return h.mutating(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := within(ctx, request.TimeoutMillis)
		defer cancel()
		return h.createAll(ctx, c, who, request)
	})
}

func (h *Handlers) createAll(ctx context.Context, c caller, who audit.Who, request *kmsg.CreateTopicsRequest,
) *kmsg.CreateTopicsResponse {
	img := h.options.Metadata.Image()
	resp := kmsg.NewPtrCreateTopicsResponse()
	named := map[string]int{}
	for i := range request.Topics {
		named[request.Topics[i].Topic]++
	}
	placed := 0
	var create command.CreateTopics
	var creating []int // the response index of each topic in the command
	for i := range request.Topics {
		asked := &request.Topics[i]
		switch {
		case named[asked.Topic] < 0:
			continue // a duplicate that already has its result
		case named[asked.Topic] > 1:
			named[asked.Topic] = -1
			resp.Topics = append(resp.Topics, createFailed(asked.Topic, fmt.Errorf(
				"topic %q appears more than once in the request: %w", asked.Topic, kafka.InvalidRequest)))
			continue
		}
		if placed >= maxCreatedPartitions {
			resp.Topics = append(resp.Topics, createFailed(asked.Topic, fmt.Errorf(
				"the request already creates %d partitions: create this topic in another: %w", placed, kafka.PolicyViolation)))
			continue
		}
		topic, err := h.newTopic(c, img, asked)
		placed += len(topic.Partitions)
		if err == nil && !request.ValidateOnly {
			err = mutate(ctx, len(topic.Partitions))
		}
		if err != nil {
			resp.Topics = append(resp.Topics, createFailed(asked.Topic, err))
			continue
		}
		creating = append(creating, len(resp.Topics))
		resp.Topics = append(resp.Topics, h.created(c, img, &topic))
		create.Topics = append(create.Topics, topic)
		img = withNewTopic(img, &topic)
	}
	if request.ValidateOnly || len(create.Topics) == 0 {
		return resp
	}
	h.commitTopics(ctx, create, creating, resp)
	for i, topic := range create.Topics {
		h.auditChange(who, kafka.Errno(resp.Topics[creating[i]].ErrorCode), "topic created",
			"topic", topic.Name, "id", topic.ID.String(), "partitions", len(topic.Partitions))
	}
	return resp
}

// withNewTopic returns img with a planned topic added, so that the placement of the request's next topic takes it into
// account. Otherwise one broker would get all the request's topics.
func withNewTopic(img *image.Image, topic *command.NewTopic) *image.Image {
	return img.WithTopic(planned(topic))
}

// planned returns a topic's settings and placement as the metadata will have them.
func planned(topic *command.NewTopic) *image.Topic {
	placed := &image.Topic{ID: topic.ID, Name: topic.Name, Configs: topic.Configs}
	for _, p := range topic.Partitions {
		placed.Partitions = append(placed.Partitions, &image.Partition{Replicas: p.Replicas, Directories: p.Directories})
	}
	return placed
}

// commitTopics proposes the create command, and sets the error in resp for each topic that fails, for example because
// of a concurrent request. creating[i] is the index in resp.Topics of the command's i-th topic.
func (h *Handlers) commitTopics(ctx context.Context, create command.CreateTopics, creating []int,
	resp *kmsg.CreateTopicsResponse,
) {
	result, err := h.options.Metadata.Propose(ctx, create)
	if err != nil {
		err = commitError(err)
		for _, i := range creating {
			resp.Topics[i] = createFailed(resp.Topics[i].Topic, err)
		}
		return
	}
	for i, one := range result.([]command.TopicResult) {
		if one.Err != nil {
			resp.Topics[creating[i]] = createFailed(one.Name, one.Err)
		}
	}
}

// commitError converts a proposal's context error to REQUEST_TIMED_OUT, and returns other errors unchanged. A change
// that timed out may still be committed; the client finds out by retrying.
func commitError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("the change was not committed in time and may still be applied; retry: %w", kafka.RequestTimedOut)
	}
	return err
}

// newTopic authorizes and validates one requested topic, and assigns its id and replicas. It does not create the topic.
func (h *Handlers) newTopic(c caller, img *image.Image, asked *kmsg.CreateTopicsRequestTopic,
) (command.NewTopic, error) {
	topic := command.NewTopic{Name: asked.Topic, Configs: map[string]string{}}
	if asked.Topic == metadataTopicName {
		return topic, fmt.Errorf("%s is reserved for the metadata quorum: %w", metadataTopicName, kafka.InvalidRequest)
	}
	if err := c.needTopicOr(access.Create, access.Create, asked.Topic); err != nil {
		return topic, err
	}
	if err := img.CheckNewTopicName(asked.Topic); err != nil {
		return topic, err
	}
	if err := checkNotInternal(asked.Topic, "created by clients"); err != nil {
		return topic, err
	}
	for _, setting := range asked.Configs {
		if setting.Value == nil {
			return topic, fmt.Errorf("setting %q of topic %q has no value: provide one, or omit the setting: %w",
				setting.Name, asked.Topic, kafka.InvalidConfig)
		}
		topic.Configs[setting.Name] = *setting.Value
	}
	if err := h.checkTopicChange(img, nil, topic.Configs); err != nil {
		return topic, err
	}
	if err := h.checkTable(c, img, topic.Name, nil, topic.Configs); err != nil {
		return topic, err
	}
	if err := checkTableFree(c, img, topic.Configs, func(string) bool { return true }); err != nil {
		return topic, err
	}
	h.tierNewTopic(img, topic.Configs)
	if err := h.placeTopic(img, asked, &topic); err != nil {
		return topic, err
	}
	topic.ID = kafka.NewUUID()
	return topic, nil
}

// placeTopic assigns the replicas of a new topic. An explicit replication factor that cannot be met is an error. If
// default.replication.factor exceeds the number of usable brokers, and the node is not standalone, the topic gets one
// replica per broker, and topic.ReplicationFactor records the factor to reach when more brokers join.
func (h *Handlers) placeTopic(
	img *image.Image, asked *kmsg.CreateTopicsRequestTopic, topic *command.NewTopic,
) (err error) {
	if len(asked.ReplicaAssignment) > 0 {
		topic.Partitions, err = h.assignTopic(img, asked)
		return err
	}
	partitions, replicas := asked.NumPartitions, asked.ReplicationFactor
	if partitions == -1 {
		partitions = agreed(h, "num.partitions", h.options.DefaultPartitions)
	}
	if replicas == -1 {
		var possible int16
		if replicas, possible = h.defaultReplicas(img); replicas > possible && remembersReplicas(img) {
			topic.ReplicationFactor, replicas = replicas, possible
		}
	}
	topic.Partitions, err = h.options.Placement.Place(img, 0, partitions, replicas)
	return err
}

func (h *Handlers) assignTopic(img *image.Image, asked *kmsg.CreateTopicsRequestTopic) ([]command.NewPartition, error) {
	if asked.NumPartitions != -1 || asked.ReplicationFactor != -1 {
		return nil, fmt.Errorf("topic %q: specify either a replica assignment, or a partition count and a replication "+
			"factor: %w",
			asked.Topic, kafka.InvalidRequest)
	}
	brokers := make([][]kafka.BrokerID, len(asked.ReplicaAssignment))
	for _, one := range asked.ReplicaAssignment {
		if one.Partition < 0 || int(one.Partition) >= len(brokers) || brokers[one.Partition] != nil {
			return nil, fmt.Errorf("topic %q: the assigned partitions must be numbered 0 to %d, each once: %w",
				asked.Topic, len(brokers)-1, kafka.InvalidReplicaAssignment)
		}
		brokers[one.Partition] = brokersOf(one.Replicas)
	}
	return h.options.Placement.Assign(img, brokers)
}

func brokersOf(ids []int32) []kafka.BrokerID {
	brokers := make([]kafka.BrokerID, 0, len(ids)) // never nil: nil marks a partition that was not assigned
	for _, id := range ids {
		brokers = append(brokers, kafka.BrokerID(id))
	}
	return brokers
}

func createFailed(name string, err error) kmsg.CreateTopicsResponseTopic {
	result := kmsg.NewCreateTopicsResponseTopic()
	result.Topic = name
	result.ErrorCode, result.ErrorMessage = fail(err)
	result.NumPartitions, result.ReplicationFactor = -1, -1
	result.Configs = []kmsg.CreateTopicsResponseTopicConfig{} // encode an empty list instead of null
	return result
}

func (h *Handlers) created(c caller, img *image.Image, topic *command.NewTopic) kmsg.CreateTopicsResponseTopic {
	result := kmsg.NewCreateTopicsResponseTopic()
	result.Topic, result.TopicID = topic.Name, topic.ID
	if !c.may(access.DescribeConfigs, acl.Topic(topic.Name)) {
		result.ConfigErrorCode = int16(kafka.TopicAuthorizationFailed)
		result.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
		return result
	}
	result.NumPartitions = int32(len(topic.Partitions))
	result.ReplicationFactor = int16(len(topic.Partitions[0].Replicas))
	for _, setting := range h.topicSettings(img, planned(topic)) {
		result.Configs = append(result.Configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: setting.Name, Value: setting.Value, ReadOnly: setting.ReadOnly,
			Source: int8(setting.Source), IsSensitive: setting.Sensitive,
		})
	}
	return result
}
