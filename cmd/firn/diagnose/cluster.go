package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// topicsPerRequest limits the size of a DescribeConfigs response.
const topicsPerRequest = 500

// ask sends a request to the session's bootstrap broker. kgo would choose any broker, even one that hangs.
func ask[R kmsg.Response](session *cli.Session, request kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(session.Ctx, requestTimeout)
	defer cancel()
	response, err := session.SeedBrokers()[0].Request(ctx, request)
	typed, _ := response.(R)
	return typed, err
}

// describeBrokers adds the brokers to the nodes, including those that are down.
func (c *collector) describeBrokers(session *cli.Session) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := ask[*kmsg.DescribeClusterResponse](session, request)
	if err == nil {
		c.cluster, err = response.ClusterID, cli.ResponseError(response.ErrorCode, response.ErrorMessage)
		for _, broker := range response.Brokers {
			c.node(broker.NodeID).kafka = net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
		}
	}
	c.archive.addJSON("cluster/brokers.json", response, err)
}

// describeQuorum adds the controllers to the nodes. A response without a leader still has the broker's own view.
func (c *collector) describeQuorum(session *cli.Session) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}},
	}}
	response, err := ask[*kmsg.DescribeQuorumResponse](session, request)
	if err == nil {
		err = cli.ResponseError(response.ErrorCode, response.ErrorMessage)
		for _, node := range response.Nodes {
			c.node(node.NodeID)
		}
	}
	c.archive.addJSON("cluster/quorum.json", response, err)
}

type topic struct {
	Name       string             `json:"name"`
	Settings   []view.NodeSetting `json:"settings"` // only the topic's overrides
	Partitions []partition        `json:"partitions"`
}

type partition struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"leader_epoch"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
}

func (c *collector) describeTopics(session *cli.Session) {
	const path = "cluster/topics.json"
	metadata, err := ask[*kmsg.MetadataResponse](session, kmsg.NewPtrMetadataRequest())
	if err != nil {
		c.archive.add(path, nil, err)
		return
	}
	topics, names := make([]topic, len(metadata.Topics)), make([]string, len(metadata.Topics))
	for i := range metadata.Topics {
		names[i] = *cmp.Or(metadata.Topics[i].Topic, new(""))
		topics[i].Name = names[i]
		for _, p := range metadata.Topics[i].Partitions {
			topics[i].Partitions = append(topics[i].Partitions,
				partition{p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR})
		}
	}
	settings, err := describeSettings(session, kmsg.ConfigResourceTypeTopic, names...)
	if err != nil {
		c.archive.lacks(gap{Path: path + ": settings", Reason: err.Error()})
	}
	for i := range topics {
		topics[i].Settings = redactSettings(settings[names[i]])
	}
	slices.SortFunc(topics, func(a, b topic) int { return cmp.Compare(a.Name, b.Name) })
	c.archive.addJSON(path, topics, nil)
}

// describeSettings returns the settings of brokers, or the overrides of topics. After an error, some are missing.
func describeSettings(session *cli.Session, kind kmsg.ConfigResourceType, names ...string) (
	settings map[string][]view.NodeSetting, failure error,
) {
	settings = map[string][]view.NodeSetting{}
	for some := range slices.Chunk(names, topicsPerRequest) {
		request := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			request.Resources = append(request.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
		response, err := ask[*kmsg.DescribeConfigsResponse](session, request)
		if err != nil {
			return settings, err
		}
		for _, resource := range response.Resources {
			name := resource.ResourceName
			if err := kerr.ErrorForCode(resource.ErrorCode); err != nil && failure == nil {
				failure = fmt.Errorf("describe the settings of %s: %w", name, err)
			}
			for _, config := range resource.Configs {
				if kind != kmsg.ConfigResourceTypeTopic || config.Source == kmsg.ConfigSourceDynamicTopicConfig {
					settings[name] = append(settings[name],
						view.NodeSetting{Name: config.Name, Value: config.Value, Source: config.Source.String()})
				}
			}
		}
	}
	return settings, failure
}

// describeFeatures returns the cluster's feature levels as a broker knows them, and those that it supports.
func describeFeatures(session *cli.Session) (any, error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = cli.Software()
	response, err := ask[*kmsg.ApiVersionsResponse](session, request)
	if err != nil {
		return nil, err
	}
	return map[string]any{"finalized": response.FinalizedFeatures, "supported": response.SupportedFeatures},
		kerr.ErrorForCode(response.ErrorCode)
}
