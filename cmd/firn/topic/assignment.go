package topic

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// assignment is the value of --replica-assignment, in the syntax of kafka-topics. It lists the brokers of each
// partition, with the preferred leader first.
type assignment [][]int32

// Set implements pflag.Value.
func (a *assignment) Set(text string) error {
	*a = nil
	for partition := range strings.SplitSeq(text, ",") {
		var brokers []int32
		for word := range strings.SplitSeq(partition, ":") {
			id, err := strconv.ParseUint(strings.TrimSpace(word), 10, 31)
			switch {
			case err != nil:
				return fmt.Errorf("%q is not a broker id: for two partitions with two replicas, write 1:2,2:3", word)
			case slices.Contains(brokers, int32(id)):
				return fmt.Errorf("%q lists broker %d twice", partition, id)
			}
			brokers = append(brokers, int32(id))
		}
		if *a = append(*a, brokers); len(brokers) != len((*a)[0]) {
			return fmt.Errorf("%q has %s, but the first partition has %d: all need the same number", partition,
				human.Count(len(brokers), "replica"), len((*a)[0]))
		}
	}
	return nil
}

// String implements pflag.Value.
func (a *assignment) String() string {
	var partitions []string
	for _, brokers := range *a {
		partitions = append(partitions, strings.ReplaceAll(cli.JoinIDs(brokers), ",", ":"))
	}
	return strings.Join(partitions, ",")
}

// Type implements pflag.Value.
func (a *assignment) Type() string { return "brokers" }

// createAssigned creates topics with the replicas of --replica-assignment. It builds the request itself, because kadm
// does not support explicit assignments.
func (c createRequest) createAssigned(client *cli.Session, names []string, configs map[string]*string,
) (kadm.CreateTopicResponses, error) {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.ValidateOnly = c.dryRun
	for _, name := range names {
		topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		for partition, brokers := range c.assignment {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: brokers})
		}
		for _, key := range cli.SortedKeys(configs) {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: configs[key]})
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil {
		return nil, err
	}
	responses := kadm.CreateTopicResponses{}
	for _, topic := range response.Topics {
		one := kadm.CreateTopicResponse{
			Topic: topic.Topic, NumPartitions: topic.NumPartitions, ReplicationFactor: topic.ReplicationFactor,
			Err: cli.ResponseError(topic.ErrorCode, topic.ErrorMessage), Configs: map[string]kadm.Config{},
		}
		for _, config := range topic.Configs {
			one.Configs[config.Name] = kadm.Config{Value: config.Value, Source: kmsg.ConfigSource(config.Source)}
		}
		responses[topic.Topic] = one
	}
	return responses, nil
}

// addAssigned adds partitions with the replicas of --replica-assignment. The assignment may list only the new
// partitions or, as with kafka-topics, all partitions. Existing partitions never move.
func (a alterRequest) addAssigned(client *cli.Session, names []string, problems map[string]error) error {
	topics, err := client.Admin.ListTopicsWithInternal(client.Ctx, names...)
	if err != nil {
		return fmt.Errorf("describe topics: %w", err)
	}
	request := kmsg.NewPtrCreatePartitionsRequest()
	request.ValidateOnly = a.dryRun
	for _, name := range names {
		problems[name] = cli.ErrIncompleteResponse
		topic, added := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(a.partitions)}, a.assignment
		if existing := len(topics[name].Partitions); len(added) == a.partitions && existing < len(added) {
			added = added[existing:]
		}
		for _, brokers := range added {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: brokers})
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil {
		return fmt.Errorf("add partitions: %w", err)
	}
	for _, topic := range response.Topics {
		problems[topic.Topic] = cli.ResponseError(topic.ErrorCode, topic.ErrorMessage)
	}
	return nil
}
