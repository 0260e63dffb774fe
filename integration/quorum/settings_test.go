//go:build integration

package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// disagreements returns the health findings about settings that differ between nodes.
func disagreements(c *testbed.Cluster, id int) string {
	c.Helper()
	var texts []string
	for _, finding := range testbed.GetJSON[view.Health](c, id, view.PathHealth).Findings {
		if finding.Check == "settings_differ" {
			texts = append(texts, finding.What)
		}
	}
	return strings.Join(texts, "\n")
}

func TestSettingsMinISRIsEnforcedAsShown(t *testing.T) {
	for name, nodes := range map[string][]int{"on the brokers": {2, 3}, "on the controller": {1}, "on one broker": {3}} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
				c.ControllersOnly([]int{1}, 2, 3)
				for _, id := range nodes {
					c.Member(id).Settings = append(c.Member(id).Settings, "min.insync.replicas=2")
				}
				c.Begin(1, 2, 3)
				c.CreateOn([]int{2, 3}, "t", nil)
				c.Sleep(time.Second)
				c.ExpectSetting("t", "min.insync.replicas", "2", 2, 3)
				if said := disagreements(c, 2); !strings.Contains(said, "min.insync.replicas") ||
					!strings.Contains(said, "The cluster uses 2.") {
					t.Errorf("health says %q", said)
				}
				c.Stop(3)
				if _, err := c.RejectedBy(2, "t"); !errors.Is(err, kerr.NotEnoughReplicas) {
					t.Errorf("acks=all with one in-sync replica: %v", err)
				}

				c.Begin(3)
				for _, id := range nodes { // the files remain the source
					m := c.Member(id)
					m.Settings = m.Settings[:len(m.Settings)-1]
					c.Restart(id)
				}
				c.Sleep(10 * time.Second)
				c.ExpectSetting("t", "min.insync.replicas", "1", 2, 3)
				if said := disagreements(c, 2); said != "" {
					t.Errorf("the files are equal, and health says %q", said)
				}
				c.Stop(3)
				if _, err := c.RejectedBy(2, "t"); err != nil {
					t.Errorf("acks=all with min.insync.replicas=1: %v", err)
				}
			})
		})
	}
}

// Only node 4 has the settings. It is never the controller and handles none of the requests.
func TestSettingsDoNotDependOnHandlingNode(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Member(4).Settings = []string{
			"num.partitions=3", "default.replication.factor=2", "auto.create.topics.enable=false", "delete.topic.enable=false",
			"offsets.topic.num.partitions=5", "unclean.leader.election.enable=true", "log.retention.ms=1000000",
		}
		c.Begin(1, 2, 3, 4)
		c.Sleep(time.Second)
		created := testbed.Try(c.Admin().CreateTopic(c.Ctx(), -1, -1, nil, "t")).OrFail(t)
		if created.NumPartitions != 3 || created.ReplicationFactor != 2 {
			t.Errorf("%d partitions with %d replicas, want 3 with 2", created.NumPartitions, created.ReplicationFactor)
		}
		c.ExpectSetting("t", "unclean.leader.election.enable", "false", 1, 2, 3, 4)
		o := c.Operator(1)
		defer o.Client.Close()
		request := kmsg.NewPtrMetadataRequest()
		request.AllowAutoTopicCreation, request.Topics = true, []kmsg.MetadataRequestTopic{{Topic: new("automatic")}}
		testbed.Try(testbed.Ask[*kmsg.MetadataResponse](o, request)).OrFail(t)
		if c.HasTopic(1, "automatic") {
			t.Error("broker 1 has created a topic automatically")
		}
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys = []string{"g"}
		testbed.Try(testbed.Ask[*kmsg.FindCoordinatorResponse](o, find)).OrFail(t)
		if got := len(o.Describe("__consumer_offsets").Partitions); got != 5 {
			t.Errorf("__consumer_offsets has %d partitions, want 5", got)
		}
		if _, err := c.Admin().DeleteTopic(c.Ctx(), "t"); !errors.Is(err, kerr.TopicDeletionDisabled) {
			t.Errorf("delete a topic: %v", err)
		}
		said := disagreements(c, 1)
		for _, setting := range c.Member(4).Settings {
			if name, _, _ := strings.Cut(setting, "="); !strings.Contains(said, name+": ") {
				t.Errorf("health does not name %s: %s", name, said)
			}
		}

		c.Sleep(3 * time.Minute)
		root := testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(t).Root
		delete(root.SingleBrokerConfigs, image.DefaultsName) // belongs to the cluster, not to a node
		if len(root.SingleBrokerConfigs) > 0 {
			t.Errorf("a restore would bring back the files of lost nodes: %v", root.SingleBrokerConfigs)
		}
		c.Stop(4)
		unregister := kmsg.NewPtrUnregisterBrokerRequest()
		unregister.BrokerID = 4
		testbed.Must(t, kerr.ErrorForCode(testbed.Try(testbed.Ask[*kmsg.UnregisterBrokerResponse](o, unregister)).OrFail(t).ErrorCode))
		c.Sleep(time.Second)
		if created := testbed.Try(c.Admin().CreateTopic(c.Ctx(), -1, -1, nil, "later")).OrFail(t); created.NumPartitions != 1 {
			t.Errorf("%d partitions after node 4 was unregistered", created.NumPartitions)
		}
	})
}

func TestSettingsOfBrokersAreTopicDefaultsOnDedicatedController(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2)
		c.Member(2).Settings = []string{"log.retention.hours=2"}
		c.Begin(1, 2)
		created := testbed.Try(c.Admin().CreateTopic(c.Ctx(), 1, 1, nil, "t")).OrFail(t)
		retention := created.Configs["retention.ms"]
		if got, want := retention.MaybeValue(), fmt.Sprint((2 * time.Hour).Milliseconds()); got != want {
			t.Errorf("CreateTopics reports retention.ms=%s, and the broker applies %s", got, want)
		}
		if said := disagreements(c, 2); said != "" {
			t.Errorf("health says %q", said)
		}
	})
}

// Kafka's sample controller.properties has these settings.
func TestSettingsOfDedicatedControllerKeepInternalTopicReplicas(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2, 3, 4)
		c.Member(1).Settings = append(c.Member(1).Settings, "offsets.topic.replication.factor=1",
			"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
		c.Begin(1, 2, 3, 4)
		c.Sleep(5 * time.Second)
		c.CoordinatorOf("g")
		c.Sleep(time.Minute)
		if replicas := c.Operator(2).Describe("__consumer_offsets").Partitions[0].Replicas; len(replicas) != 3 {
			t.Errorf("__consumer_offsets has the replicas %v, and every broker asks for three", replicas)
		}
	})
}

func TestSettingsReplicationFactorIsCheckedAgainstBrokers(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"default.replication.factor=3"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		for _, test := range []struct{ asked, want int }{{4, 0}, {0, 0}, {2, 2}, {-1, 3}} {
			topic := fmt.Sprint("t", test.asked)
			_, err := c.Admin().CreateTopic(c.Ctx(), 1, int16(test.asked), nil, topic)
			if test.want == 0 {
				if !errors.Is(err, kerr.InvalidReplicationFactor) {
					t.Errorf("%d replicas: %v", test.asked, err)
				}
				continue
			}
			testbed.Must(t, err)
			if p := c.PartitionsBy(1, topic)[0]; len(p.Replicas) != test.want || len(p.ISR) != test.want {
				t.Errorf("%d replicas: %+v", test.asked, p)
			}
		}
	})
}
