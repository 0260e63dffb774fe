package testbed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ResponseTimeout is the timeout in an Operator's requests.
const ResponseTimeout = 5 * time.Second

// Operator sends admin requests to one node, and never retries them.
type Operator struct {
	C      *Cluster
	Number int // identifies it in a history
	Client *kgo.Client
}

// Operator returns an operator of a node.
func (c *Cluster) Operator(node int) *Operator {
	c.Helper()
	client := c.ClientOf(node, kgo.RequestTimeoutOverhead(ResponseTimeout), kgo.WithLogger(nil))
	return &Operator{C: c, Number: node, Client: client}
}

// Ask sends a request to the operator's node.
func Ask[T kmsg.Response](o *Operator, request kmsg.Request) (response T, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*ResponseTimeout)
	defer cancel()
	answer, err := o.Client.SeedBrokers()[0].Request(ctx, request)
	if err != nil {
		return response, err
	}
	return answer.(T), nil
}

// watchedSetting is the topic setting that operators change.
const watchedSetting = "retention.bytes"

// Change sends a change and returns its outcome.
func (o *Operator) Change(change TopicChange) TopicOutcome {
	code, text, err := int16(0), (*string)(nil), error(nil)
	millis := int32(ResponseTimeout.Milliseconds())
	switch change.Kind {
	case CreateTopic:
		request := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = change.Topic, int32(change.Partitions), 1
		setting := kmsg.NewCreateTopicsRequestTopicConfig()
		setting.Name, setting.Value = watchedSetting, &change.Value
		topic.Configs = append(topic.Configs, setting)
		request.Topics, request.TimeoutMillis = append(request.Topics, topic), millis
		var response *kmsg.CreateTopicsResponse
		if response, err = Ask[*kmsg.CreateTopicsResponse](o, request); err == nil {
			code, text = response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage
		}
	case DeleteTopic:
		request := kmsg.NewPtrDeleteTopicsRequest()
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = &change.Topic
		request.Topics, request.TimeoutMillis = append(request.Topics, topic), millis
		request.TopicNames = []string{change.Topic}
		var response *kmsg.DeleteTopicsResponse
		if response, err = Ask[*kmsg.DeleteTopicsResponse](o, request); err == nil {
			code, text = response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage
		}
	case GrowTopic:
		request := kmsg.NewPtrCreatePartitionsRequest()
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic, topic.Count = change.Topic, int32(change.Partitions)
		request.Topics, request.TimeoutMillis = append(request.Topics, topic), millis
		var response *kmsg.CreatePartitionsResponse
		if response, err = Ask[*kmsg.CreatePartitionsResponse](o, request); err == nil {
			code, text = response.Topics[0].ErrorCode, response.Topics[0].ErrorMessage
		}
	case AlterTopic:
		request := kmsg.NewPtrIncrementalAlterConfigsRequest()
		topic := kmsg.NewIncrementalAlterConfigsRequestResource()
		topic.ResourceType, topic.ResourceName = kmsg.ConfigResourceTypeTopic, change.Topic
		setting := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		setting.Name, setting.Value = watchedSetting, &change.Value
		topic.Configs = append(topic.Configs, setting)
		request.Resources = append(request.Resources, topic)
		var response *kmsg.IncrementalAlterConfigsResponse
		if response, err = Ask[*kmsg.IncrementalAlterConfigsResponse](o, request); err == nil {
			code, text = response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage
		}
	case ReadTopic:
		return TopicOutcome{State: o.Read(change.Topic)}
	}
	if dial := new(net.OpError); errors.As(err, &dial) && dial.Op == "dial" {
		return TopicOutcome{Err: ErrUnchanged} // nothing was sent
	}
	if err != nil {
		return TopicOutcome{Unknown: true}
	}
	return o.judge(change, kerr.ErrorForCode(code), text)
}

// judge returns the outcome that an error code implies.
func (o *Operator) judge(change TopicChange, err error, text *string) TopicOutcome {
	switch {
	case err == nil, errors.Is(err, kerr.TopicAlreadyExists), errors.Is(err, kerr.UnknownTopicOrPartition),
		errors.Is(err, kerr.InvalidPartitions):
		return TopicOutcome{Err: err}
	case errors.Is(err, kerr.RequestTimedOut):
		return TopicOutcome{Unknown: true}
	case errors.Is(err, kerr.NotController), errors.Is(err, kerr.InvalidReplicationFactor),
		errors.Is(err, kerr.BrokerNotAvailable), errors.Is(err, kerr.ConcurrentTransactions):
		return TopicOutcome{Err: ErrUnchanged}
	}
	message := ""
	if text != nil {
		message = *text
	}
	o.C.Errorf("%v by way of node %d: %v: %s", change, o.Number, err, message)
	return TopicOutcome{Unknown: true}
}

// Read returns the state of a topic on the operator's node.
func (o *Operator) Read(topic string) TopicState {
	o.C.Helper()
	metadata := kmsg.NewPtrMetadataRequest()
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = &topic
	metadata.Topics = append(metadata.Topics, asked)
	found := Try(Ask[*kmsg.MetadataResponse](o, metadata)).OrFail(o.C.T).Topics[0]
	if errors.Is(kerr.ErrorForCode(found.ErrorCode), kerr.UnknownTopicOrPartition) {
		return TopicState{}
	}
	o.C.Must(kerr.ErrorForCode(found.ErrorCode))
	configs := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	resource.ConfigNames = []string{watchedSetting}
	configs.Resources = append(configs.Resources, resource)
	described := Try(Ask[*kmsg.DescribeConfigsResponse](o, configs)).OrFail(o.C.T).Resources[0]
	if errors.Is(kerr.ErrorForCode(described.ErrorCode), kerr.UnknownTopicOrPartition) {
		return TopicState{} // it was deleted in between
	}
	o.C.Must(kerr.ErrorForCode(described.ErrorCode))
	return TopicState{Partitions: len(found.Partitions), Value: *described.Configs[0].Value}
}

// Metadata returns the node's whole Metadata response as text.
func (o *Operator) Metadata() (string, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = nil // all
	response, err := Ask[*kmsg.MetadataResponse](o, request)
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

// Describe returns the node's metadata of a topic.
func (o *Operator) Describe(topic string) kmsg.MetadataResponseTopic {
	o.C.Helper()
	request := MetadataByName(topic, [16]byte{}, 0)
	return Try(Ask[*kmsg.MetadataResponse](o, request)).OrFail(o.C.T).Topics[0]
}

// MetadataByName returns a Metadata request for a topic, and ignores the topic id and the partition.
func MetadataByName(topic string, _ [16]byte, _ int32) kmsg.Request {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
}
