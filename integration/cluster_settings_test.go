//go:build integration

package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// expectShown checks the value that each of some brokers reports for a setting of a topic.
func (c *cluster) expectShown(topic, name, want string, brokers ...int) {
	c.t.Helper()
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{name}},
	}
	for _, id := range brokers {
		o := c.operator(id)
		response := try(ask[*kmsg.DescribeConfigsResponse](o, request)).orFail(c.t)
		o.client.Close()
		if got := *response.Resources[0].Configs[0].Value; got != want {
			c.t.Errorf("broker %d shows %s=%s, want %s", id, name, got, want)
		}
	}
}

// disagreements returns the health findings about settings that differ between nodes.
func (c *cluster) disagreements(id int) string {
	c.t.Helper()
	var texts []string
	for _, finding := range shown[view.Health](c, id, view.PathHealth).Findings {
		if finding.Check == "settings_differ" {
			texts = append(texts, finding.What)
		}
	}
	return strings.Join(texts, "\n")
}

func TestTheMinISRThatIsShownIsEnforced(t *testing.T) {
	for name, nodes := range map[string][]int{"on the brokers": {2, 3}, "on the controller": {1}, "on one broker": {3}} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, 1, nil, func(c *cluster) {
				c.controllersOnly([]int{1}, 2, 3)
				for _, id := range nodes {
					c.member(id).settings = append(c.member(id).settings, "min.insync.replicas=2")
				}
				c.begin(1, 2, 3)
				c.createOn([]int{2, 3}, "t", nil)
				c.sleep(time.Second)
				c.expectShown("t", "min.insync.replicas", "2", 2, 3)
				if said := c.disagreements(2); !strings.Contains(said, "min.insync.replicas") ||
					!strings.Contains(said, "The cluster uses 2.") {
					t.Errorf("health says %q", said)
				}
				c.stop(3)
				if _, err := c.rejectedBy(2, "t"); !errors.Is(err, kerr.NotEnoughReplicas) {
					t.Errorf("acks=all with one in-sync replica: %v", err)
				}

				c.begin(3)
				for _, id := range nodes { // the files remain the source
					m := c.member(id)
					m.settings = m.settings[:len(m.settings)-1]
					c.restart(id)
				}
				c.sleep(10 * time.Second)
				c.expectShown("t", "min.insync.replicas", "1", 2, 3)
				if said := c.disagreements(2); said != "" {
					t.Errorf("the files are equal, and health says %q", said)
				}
				c.stop(3)
				if _, err := c.rejectedBy(2, "t"); err != nil {
					t.Errorf("acks=all with min.insync.replicas=1: %v", err)
				}
			})
		})
	}
}

// Only node 4 has the settings. It is never the controller and handles none of the requests.
func TestNoResultDependsOnTheNodeThatHandlesTheRequest(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.member(4).settings = []string{
			"num.partitions=3", "default.replication.factor=2", "auto.create.topics.enable=false", "delete.topic.enable=false",
			"offsets.topic.num.partitions=5", "unclean.leader.election.enable=true", "log.retention.ms=1000000",
		}
		c.begin(1, 2, 3, 4)
		c.sleep(time.Second)
		created := try(c.admin().CreateTopic(c.context(), -1, -1, nil, "t")).orFail(t)
		if created.NumPartitions != 3 || created.ReplicationFactor != 2 {
			t.Errorf("%d partitions with %d replicas, want 3 with 2", created.NumPartitions, created.ReplicationFactor)
		}
		c.expectShown("t", "unclean.leader.election.enable", "false", 1, 2, 3, 4)
		o := c.operator(1)
		defer o.client.Close()
		request := kmsg.NewPtrMetadataRequest()
		request.AllowAutoTopicCreation, request.Topics = true, []kmsg.MetadataRequestTopic{{Topic: new("automatic")}}
		if try(ask[*kmsg.MetadataResponse](o, request)).orFail(t); c.has(1, "automatic") {
			t.Error("broker 1 has created a topic automatically")
		}
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys = []string{"g"}
		try(ask[*kmsg.FindCoordinatorResponse](o, find)).orFail(t)
		if got := len(o.describe("__consumer_offsets").Partitions); got != 5 {
			t.Errorf("__consumer_offsets has %d partitions, want 5", got)
		}
		if _, err := c.admin().DeleteTopic(c.context(), "t"); !errors.Is(err, kerr.TopicDeletionDisabled) {
			t.Errorf("delete a topic: %v", err)
		}
		said := c.disagreements(1)
		for _, setting := range c.member(4).settings {
			if name, _, _ := strings.Cut(setting, "="); !strings.Contains(said, name+": ") {
				t.Errorf("health does not name %s: %s", name, said)
			}
		}

		c.sleep(3 * time.Minute)
		root := try(checkpoint.Read(c.context(), c.bucket, c.clusterID())).orFail(t).Root
		if len(root.SingleBrokerConfigs) > 0 {
			t.Errorf("a restore would bring back the files of lost nodes: %v", root.SingleBrokerConfigs)
		}
		c.stop(4)
		unregister := kmsg.NewPtrUnregisterBrokerRequest()
		unregister.BrokerID = 4
		must(t, kerr.ErrorForCode(try(ask[*kmsg.UnregisterBrokerResponse](o, unregister)).orFail(t).ErrorCode))
		c.sleep(time.Second)
		if created := try(c.admin().CreateTopic(c.context(), -1, -1, nil, "later")).orFail(t); created.NumPartitions != 1 {
			t.Errorf("%d partitions after node 4 was unregistered", created.NumPartitions)
		}
	})
}

func TestADedicatedControllerUsesTheBrokersTopicDefaults(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.controllersOnly([]int{1}, 2)
		c.member(2).settings = []string{"log.retention.hours=2"}
		c.begin(1, 2)
		created := try(c.admin().CreateTopic(c.context(), 1, 1, nil, "t")).orFail(t)
		retention := created.Configs["retention.ms"]
		if got, want := retention.MaybeValue(), fmt.Sprint((2 * time.Hour).Milliseconds()); got != want {
			t.Errorf("CreateTopics reports retention.ms=%s, and the broker applies %s", got, want)
		}
		if said := c.disagreements(2); said != "" {
			t.Errorf("health says %q", said)
		}
	})
}

// Kafka's sample controller.properties has these settings.
func TestTheFileOfADedicatedControllerDoesNotLowerTheReplicasOfInternalTopics(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.controllersOnly([]int{1}, 2, 3, 4)
		c.member(1).settings = append(c.member(1).settings, "offsets.topic.replication.factor=1",
			"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
		c.begin(1, 2, 3, 4)
		c.sleep(5 * time.Second)
		c.coordinatorOf("g")
		c.sleep(time.Minute)
		if replicas := c.operator(2).describe("__consumer_offsets").Partitions[0].Replicas; len(replicas) != 3 {
			t.Errorf("__consumer_offsets has the replicas %v, and every broker asks for three", replicas)
		}
	})
}
