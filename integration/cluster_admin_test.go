//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// answerTimeout is how long an operator waits for an answer, and brokers for a commit.
const answerTimeout = 5 * time.Second

// operator changes topics by way of one node, whichever node leads the quorum. It tries nothing a second time.
type operator struct {
	c      *cluster
	number int // tells it from others in a history
	client *kgo.Client
}

func (c *cluster) operator(node int) *operator {
	c.t.Helper()
	client := c.clientOf(node, kgo.RequestTimeoutOverhead(answerTimeout), kgo.WithLogger(nil))
	return &operator{c: c, number: node, client: client}
}

// ask sends a request to the operator's node.
func ask[T kmsg.Response](o *operator, request kmsg.Request) (response T, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*answerTimeout)
	defer cancel()
	answer, err := o.client.SeedBrokers()[0].Request(ctx, request)
	if err != nil {
		return response, err
	}
	return answer.(T), nil
}

// watchedSetting is the setting of topics that operators alter.
const watchedSetting = "retention.bytes"

// change makes a change and tells what came of it.
func (o *operator) change(change topicChange) topicOutcome {
	code, text, err := int16(0), (*string)(nil), error(nil)
	millis := int32(answerTimeout.Milliseconds())
	switch change.kind {
	case createTopic:
		request := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = change.topic, int32(change.partitions), 1
		setting := kmsg.NewCreateTopicsRequestTopicConfig()
		setting.Name, setting.Value = watchedSetting, &change.value
		topic.Configs = append(topic.Configs, setting)
		request.Topics, request.TimeoutMillis = append(request.Topics, topic), millis
		var response *kmsg.CreateTopicsResponse
		if response, err = ask[*kmsg.CreateTopicsResponse](o, request); err == nil {
			code, text = response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage
		}
	case deleteTopic:
		request := kmsg.NewPtrDeleteTopicsRequest()
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = &change.topic
		request.Topics, request.TimeoutMillis = append(request.Topics, topic), millis
		request.TopicNames = []string{change.topic}
		var response *kmsg.DeleteTopicsResponse
		if response, err = ask[*kmsg.DeleteTopicsResponse](o, request); err == nil {
			code, text = response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage
		}
	case growTopic:
		request := kmsg.NewPtrCreatePartitionsRequest()
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic, topic.Count = change.topic, int32(change.partitions)
		request.Topics, request.TimeoutMillis = append(request.Topics, topic), millis
		var response *kmsg.CreatePartitionsResponse
		if response, err = ask[*kmsg.CreatePartitionsResponse](o, request); err == nil {
			code, text = response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage
		}
	case alterTopic:
		request := kmsg.NewPtrIncrementalAlterConfigsRequest()
		topic := kmsg.NewIncrementalAlterConfigsRequestResource()
		topic.ResourceType, topic.ResourceName = kmsg.ConfigResourceTypeTopic, change.topic
		setting := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		setting.Name, setting.Value = watchedSetting, &change.value
		topic.Configs = append(topic.Configs, setting)
		request.Resources = append(request.Resources, topic)
		var response *kmsg.IncrementalAlterConfigsResponse
		if response, err = ask[*kmsg.IncrementalAlterConfigsResponse](o, request); err == nil {
			code, text = response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage
		}
	case readTopic:
		return topicOutcome{state: o.read(change.topic)}
	}
	if dial := new(net.OpError); errors.As(err, &dial) && dial.Op == "dial" {
		return topicOutcome{err: errUnchanged} // nothing was sent
	}
	if err != nil {
		return topicOutcome{unknown: true}
	}
	return o.judge(change, kerr.ErrorForCode(code), text)
}

// judge tells what an error code says of a change.
func (o *operator) judge(change topicChange, err error, text *string) topicOutcome {
	switch {
	case err == nil, errors.Is(err, kerr.TopicAlreadyExists), errors.Is(err, kerr.UnknownTopicOrPartition),
		errors.Is(err, kerr.InvalidPartitions):
		return topicOutcome{err: err}
	case errors.Is(err, kerr.RequestTimedOut):
		return topicOutcome{unknown: true}
	case errors.Is(err, kerr.NotController), errors.Is(err, kerr.InvalidReplicationFactor),
		errors.Is(err, kerr.BrokerNotAvailable), errors.Is(err, kerr.ConcurrentTransactions):
		return topicOutcome{err: errUnchanged}
	}
	message := ""
	if text != nil {
		message = *text
	}
	o.c.t.Errorf("%v by way of node %d: %v: %s", change, o.number, err, message)
	return topicOutcome{unknown: true}
}

// read gives a topic as the operator's node has it now.
func (o *operator) read(topic string) topicState {
	o.c.t.Helper()
	metadata := kmsg.NewPtrMetadataRequest()
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = &topic
	metadata.Topics = append(metadata.Topics, asked)
	found := try(ask[*kmsg.MetadataResponse](o, metadata)).orFail(o.c.t).Topics[0]
	if errors.Is(kerr.ErrorForCode(found.ErrorCode), kerr.UnknownTopicOrPartition) {
		return topicState{}
	}
	must(o.c.t, kerr.ErrorForCode(found.ErrorCode))
	configs := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	resource.ConfigNames = []string{watchedSetting}
	configs.Resources = append(configs.Resources, resource)
	described := try(ask[*kmsg.DescribeConfigsResponse](o, configs)).orFail(o.c.t).Resources[0]
	if errors.Is(kerr.ErrorForCode(described.ErrorCode), kerr.UnknownTopicOrPartition) {
		return topicState{} // it was deleted in between
	}
	must(o.c.t, kerr.ErrorForCode(described.ErrorCode))
	return topicState{partitions: len(found.Partitions), value: *described.Configs[0].Value}
}

// randomChange is one that may follow any other.
func randomChange(random *rand.Rand) topicChange {
	change := topicChange{
		kind:  []topicChangeKind{createTopic, createTopic, deleteTopic, growTopic, alterTopic}[random.IntN(5)],
		value: fmt.Sprint(1_000_000 + random.IntN(1_000_000)),
	}
	switch change.kind {
	case createTopic:
		change.partitions = 1
	case growTopic:
		change.partitions = 1 + random.IntN(4)
	}
	return change
}

// metadata is all that a node tells clients of the cluster, as text.
func (o *operator) metadata() (string, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = nil // all
	response, err := ask[*kmsg.MetadataResponse](o, request)
	if err != nil {
		return "", err
	}
	lines := []string{"cluster " + *response.ClusterID}
	for _, broker := range response.Brokers {
		lines = append(lines, fmt.Sprintf("broker %d at %s:%d", broker.NodeID, broker.Host, broker.Port))
	}
	for _, topic := range response.Topics {
		lines = append(lines, fmt.Sprintf("topic %s %x", *topic.Topic, topic.TopicID))
		for _, partition := range topic.Partitions {
			lines = append(lines, fmt.Sprintf("topic %s-%d led by %d in epoch %d, replicas %v, ISR %v, error %d", *topic.Topic,
				partition.Partition, partition.Leader, partition.LeaderEpoch, partition.Replicas, partition.ISR,
				partition.ErrorCode))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), nil
}

// agree waits until all nodes that run tell clients the same of the cluster, and gives it as text.
func (c *cluster) agree() string {
	c.t.Helper()
	var operators []*operator
	for _, id := range c.running() {
		o := c.operator(id)
		defer o.client.Close()
		operators = append(operators, o)
	}
	var told []string
	defer func() {
		if c.t.Failed() {
			c.t.Log(strings.Join(told, "\n\n"))
		}
	}()
	c.within(30*time.Second, "all nodes tell clients the same", func() bool {
		told = nil
		for _, o := range operators {
			text, err := o.metadata()
			if err != nil {
				text = err.Error()
			}
			told = append(told, text)
		}
		return len(slices.Compact(slices.Clone(told))) == 1
	})
	return told[0]
}

// tryCreate creates a topic with three partitions by way of a node, and reports whether that was answered as done.
func (c *cluster) tryCreate(id int, topic string) bool {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	change := topicChange{kind: createTopic, topic: topic, partitions: 3, value: "1000000"}
	outcome := o.change(change)
	c.t.Logf("%v by way of node %d: %v", change, id, outcome)
	return outcome == topicOutcome{}
}

// create creates a topic by way of a node, which has it when it answers. A quorum that has just lost a node may take some
// time.
func (c *cluster) create(id int, topic string) {
	c.t.Helper()
	c.within(20*time.Second, fmt.Sprintf("node %d creates %s", id, topic), func() bool {
		return c.tryCreate(id, topic) || c.has(id, topic)
	})
	if !c.has(id, topic) {
		c.t.Errorf("node %d has created %s, and does not know it", id, topic)
	}
}

// has reports whether a node tells clients of a topic.
func (c *cluster) has(id int, topic string) bool {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	return o.read(topic).partitions > 0
}

// quorum is the metadata quorum as a node knows it.
func (c *cluster) quorum(id int) kmsg.DescribeQuorumResponseTopicPartition {
	c.t.Helper()
	o := c.operator(id)
	defer o.client.Close()
	request := kmsg.NewPtrDescribeQuorumRequest()
	topic, partition := kmsg.NewDescribeQuorumRequestTopic(), kmsg.NewDescribeQuorumRequestTopicPartition()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, partition)
	request.Topics = append(request.Topics, topic)
	response := try(ask[*kmsg.DescribeQuorumResponse](o, request)).orFail(c.t)
	must(c.t, kerr.ErrorForCode(response.ErrorCode))
	found := response.Topics[0].Partitions[0]
	must(c.t, kerr.ErrorForCode(found.ErrorCode))
	return found
}

// controllerOf is the node that leads the metadata quorum, as another one knows it.
func (c *cluster) controllerOf(id int) int {
	c.t.Helper()
	return int(c.quorum(id).LeaderID)
}

func (c *cluster) controller() int {
	c.t.Helper()
	return c.controllerOf(c.running()[0])
}

// voting waits until exactly these nodes vote, as the first of them knows it.
func (c *cluster) voting(ids ...int) {
	c.t.Helper()
	c.within(20*time.Second, fmt.Sprintf("%v vote", ids), func() bool {
		var voters []int
		for _, voter := range c.quorum(ids[0]).CurrentVoters {
			voters = append(voters, int(voter.ReplicaID))
		}
		slices.Sort(voters)
		return slices.Equal(voters, ids)
	})
}

// removeVoter does what kafka-metadata-quorum remove-controller does.
func (c *cluster) removeVoter(id, by int) {
	c.t.Helper()
	o := c.operator(by)
	defer o.client.Close()
	request := kmsg.NewPtrRemoveRaftVoterRequest()
	request.VoterID = int32(id)
	for _, voter := range c.quorum(by).CurrentVoters {
		if int(voter.ReplicaID) == id {
			request.VoterDirectoryID = voter.ReplicaDirectoryID
		}
	}
	response := try(ask[*kmsg.RemoveRaftVoterResponse](o, request)).orFail(c.t)
	must(c.t, kerr.ErrorForCode(response.ErrorCode))
}
