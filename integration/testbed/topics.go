package testbed

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
)

// Tiered returns the settings of a topic with small segments, which leave the local disk once they are uploaded.
func Tiered(more map[string]string) map[string]string {
	settings := map[string]string{
		"remote.storage.enable": "true", "internal.segment.bytes": "20000", "index.interval.bytes": "500",
		"retention.ms": "-1", "local.retention.ms": "1",
	}
	for key, value := range more {
		settings[key] = value
	}
	return settings
}

// Compacted returns the settings of a topic with small segments, which is compacted whenever anything is dirty.
func Compacted(more map[string]string) map[string]string {
	settings := map[string]string{
		"cleanup.policy": "compact", "internal.segment.bytes": "1000", "index.interval.bytes": "200",
		"min.cleanable.dirty.ratio": "0.01",
	}
	for key, value := range more {
		settings[key] = value
	}
	return settings
}

// CreateTopic creates a topic with one replica.
func (c *Clients) CreateTopic(name string, partitions int32, settings map[string]string) {
	c.Helper()
	values := make(map[string]*string, len(settings))
	for key, value := range settings {
		values[key] = &value
	}
	Try(c.Admin().CreateTopic(c.Ctx(), partitions, 1, values, name)).OrFail(c.T)
}

// CreateOn creates a topic with one partition on the given nodes.
func (c *Cluster) CreateOn(ids []int, name string, settings map[string]string) {
	c.Helper()
	var replicas []int32
	for _, id := range ids {
		replicas = append(replicas, int32(id))
	}
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	for key, value := range settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 10_000, []kmsg.CreateTopicsRequestTopic{topic}
	client := c.Client()
	defer client.Close()
	c.Must(kerr.ErrorForCode(Try(req.RequestWith(c.Ctx(), client)).OrFail(c.T).Topics[0].ErrorCode))
}

// TryCreate creates a topic with three partitions through a node, and reports whether that was acknowledged.
func (c *Cluster) TryCreate(id int, topic string) bool {
	c.Helper()
	o := c.Operator(id)
	defer o.Client.Close()
	change := TopicChange{Kind: CreateTopic, Topic: topic, Partitions: 3, Value: "1000000"}
	outcome := o.Change(change)
	c.Logf("%v by way of node %d: %v", change, id, outcome)
	return outcome == TopicOutcome{}
}

// Create repeats TryCreate until the node has the topic.
func (c *Cluster) Create(id int, topic string) {
	c.Helper()
	c.Within(20*time.Second, fmt.Sprintf("node %d creates %s", id, topic), func() bool {
		return c.TryCreate(id, topic) || c.HasTopic(id, topic)
	})
	if !c.HasTopic(id, topic) {
		c.Errorf("node %d has created %s, and does not know it", id, topic)
	}
}

// HasTopic reports whether a node's metadata has a topic.
func (c *Cluster) HasTopic(id int, topic string) bool {
	c.Helper()
	o := c.Operator(id)
	defer o.Client.Close()
	return o.Read(topic).Partitions > 0
}

// Configure changes topic settings (KEY=VALUE) through a node. It retries while there is no controller.
func (c *Cluster) Configure(id int, topic string, settings ...string) {
	c.Helper()
	o := c.Operator(id)
	defer o.Client.Close()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	for _, setting := range settings {
		change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		name, value, _ := strings.Cut(setting, "=")
		change.Name, change.Value = name, &value
		resource.Configs = append(resource.Configs, change)
	}
	request.Resources = append(request.Resources, resource)
	c.Within(20*time.Second, "the settings are changed", func() bool {
		response, err := Ask[*kmsg.IncrementalAlterConfigsResponse](o, request)
		return err == nil && kerr.ErrorForCode(response.Resources[0].ErrorCode) == nil
	})
}

// ExpectSetting checks the value that each broker reports for a topic setting.
func (c *Cluster) ExpectSetting(topic, name, want string, brokers ...int) {
	c.Helper()
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{name}},
	}
	for _, id := range brokers {
		o := c.Operator(id)
		response := Try(Ask[*kmsg.DescribeConfigsResponse](o, request)).OrFail(c.T)
		o.Client.Close()
		if got := *response.Resources[0].Configs[0].Value; got != want {
			c.Errorf("broker %d shows %s=%s, want %s", id, name, got, want)
		}
	}
}

// DeleteTopic deletes a topic and returns its id.
func (c *Cluster) DeleteTopic(name string) string {
	c.Helper()
	deleted := Try(c.Admin().DeleteTopic(c.Ctx(), name)).OrFail(c.T)
	return kafka.TopicID(deleted.ID).String()
}

// DeletedTopics returns the deleted topics that node 4 can bring back.
func (c *Cluster) DeletedTopics() []view.DeletedTopic {
	c.Helper()
	var list view.Undo
	_, body := c.Get(4, view.PathUndo)
	c.Must(json.Unmarshal([]byte(body), &list))
	return list.Topics
}

// UndoTopic brings a deleted topic back through node 4. The document is the request's body.
func (c *Cluster) UndoTopic(name, document string) (undone view.UndoneTopic) {
	c.Helper()
	status, body := c.HTTP(4, http.MethodPost, view.PathUndoTopic+"/"+name, document)
	if status != http.StatusOK {
		c.Fatalf("undo of %s with %s: %d %s", name, document, status, body)
	}
	c.Must(json.Unmarshal([]byte(body), &undone))
	return undone
}
