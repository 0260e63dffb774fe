//go:build integration

package integration

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// controllersOnly has nodes keep the metadata and serve no clients, who know the brokers only.
func (c *cluster) controllersOnly(controllers []int, brokers ...int) {
	for _, id := range controllers {
		c.member(id).settings = []string{
			"process.roles=controller", fmt.Sprintf("listeners=CONTROLLER://%s:9093", host(id)),
			fmt.Sprintf("advertised.listeners=CONTROLLER://%s:9093", host(id)),
		}
	}
	c.bubble.brokers = nil
	for _, id := range brokers {
		c.bubble.brokers = append(c.bubble.brokers, address(id))
	}
}

// get asks a node over HTTP.
func (c *cluster) get(id int, path string) (status int, body string) {
	c.t.Helper()
	return c.send(id, http.MethodGet, path, "")
}

// send is get with something to say.
func (c *cluster) send(id int, method, path, document string) (status int, body string) {
	c.t.Helper()
	from := c.network.Host(c.clientHost)
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}}
	request := try(http.NewRequestWithContext(c.context(), method, "http://"+c.httpLogin+host(id)+":9644"+path,
		strings.NewReader(document))).orFail(c.t)
	answer, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	return answer.StatusCode, string(try(io.ReadAll(answer.Body)).orFail(c.t))
}

// tellOf waits until clients are told of these brokers and no others.
func (c *cluster) tellOf(brokers ...int) {
	c.t.Helper()
	c.within(20*time.Second, fmt.Sprintf("clients are told of the brokers %v", brokers), func() bool {
		var told []int
		for _, broker := range try(c.admin().BrokerMetadata(c.context())).orFail(c.t).Brokers {
			told = append(told, int(broker.NodeID))
		}
		slices.Sort(told)
		return slices.Equal(told, brokers)
	})
}

// Three nodes keep the metadata and two others the records. The controller that leads dies, and whatever it did is gone
// on with: topics, uploads, checkpoints and the collection of objects.
func TestControllersOfTheirOwn(t *testing.T) {
	soon := []string{"firn.tier.gc.grace.ms=1000", "firn.tier.upload.deadline.ms=5000", "firn.tier.reservation.ms=10000"}
	inCluster(t, 1, 3, soon, func(c *cluster) {
		c.controllersOnly([]int{1, 2, 3}, 4, 5)
		c.start(4)
		c.within(time.Second, "the broker says over HTTP what it waits for", func() bool {
			status, body := c.get(4, "/readyz")
			return status == http.StatusServiceUnavailable && strings.Contains(body, "waiting for node 1 at n1:9093")
		})
		if status, body := c.get(4, "/healthz"); status != http.StatusOK {
			t.Errorf("a node that waits is not healthy: %s", body)
		}
		if status, body := c.get(4, "/api/v1/tier"); status != http.StatusServiceUnavailable {
			t.Errorf("a node that waits answers %d %s", status, body)
		}
		c.waits(4, 20*time.Second, "waiting for node 1 at n1:9093", "node 3 at n3:9093")
		c.begin(1, 2, 3, 4, 5)
		c.tellOf(4, 5)
		if voters := c.votersOf(4); !slices.Equal(voters, []int{1, 2, 3}) {
			t.Errorf("%v vote", voters)
		}
		for id := 1; id <= 3; id++ {
			if status, body := c.get(id, "/readyz"); status != http.StatusOK {
				t.Errorf("controller %d is not ready: %s", id, body)
			}
		}
		c.createTopic("before", 4, tiered(nil))
		sent := c.batches("before", 0, 0, 600)

		history := c.historyOf("before")
		c.within(time.Minute, "the history is in the bucket", func() bool { return len(c.objects(history)) > 0 })

		old := c.controllerOf(4)
		c.crash(loseSome, old)
		cluster := c.clusterID()
		c.create(4, "at-once")
		newest := try(checkpoint.NewestKey(c.context(), c.bucket, cluster)).orFail(t)
		c.createTopic("during", 4, tiered(nil))
		more := c.batches("during", 3, 0, 600)
		for _, topic := range []string{"before", "during"} {
			for partition := range int32(4) {
				if leader := c.leaderOf(topic, partition); leader != 4 && leader != 5 {
					t.Errorf("node %d leads %s-%d", leader, topic, partition)
				}
			}
		}
		c.within(time.Minute, "the new topic is in the bucket", func() bool {
			return len(c.objects(c.historyOf("during"))) > 0
		})
		expectSame(t, c.readTo("before", 0, 0, int64(len(sent))), sent)
		expectSame(t, c.readTo("during", 3, 0, int64(len(more))), more)
		deleted := try(c.admin().DeleteTopics(c.context(), "before")).orFail(t)
		must(t, deleted.Error())
		c.eventually("the deleted topic has left the bucket", func() bool { return len(c.objects(history)) == 0 })
		if next := try(checkpoint.NewestKey(c.context(), c.bucket, cluster)).orFail(t); next <= newest {
			t.Errorf("the newest checkpoint was %s and is %s", newest, next)
		}
	})
}

// Kafka's newer files name addresses of controllers and no ids.
func TestControllersAreFoundByTheirAddresses(t *testing.T) {
	byAddress := []string{
		"controller.quorum.voters=", "controller.quorum.bootstrap.servers=n1:9093,n2:9093,n3:9093",
	}
	inCluster(t, 2, 3, byAddress, func(c *cluster) {
		c.controllersOnly([]int{1, 2}, 3, 4) // and 3 is both
		c.start(4)
		c.waits(4, 20*time.Second, "waiting for the node at n1:9093", "the node at n3:9093")
		c.begin(3, 4, 2, 1)
		if voters := c.votersOf(4); !slices.Equal(voters, []int{1, 2, 3}) {
			t.Errorf("%v vote", voters)
		}
		c.tellOf(3, 4)
		c.create(4, "events")
		c.crash(loseNothing, c.controllerOf(4))
		c.create(4, "more")
	})
}

// Voters whose machines are off do not even refuse a connection. A broker finds the leader all the same.
func TestABrokerStartsWhileVotersAreOff(t *testing.T) {
	for off := 1; off <= 3; off++ {
		inCluster(t, 5, 3, nil, func(c *cluster) {
			c.controllersOnly([]int{1, 2, 3}, 4)
			c.begin(1, 2, 3, 4)
			c.crash(loseSome, off)
			c.crash(loseNothing, 4)
			c.begin(4)
			c.create(4, "events")
		})
	}
}

// A controller that has lost the others is not ready, and says why. It is once one of them is back.
func TestAControllerWithoutAQuorumIsNotReady(t *testing.T) {
	inCluster(t, 3, 3, nil, func(c *cluster) {
		c.controllersOnly([]int{1, 2, 3}, 4)
		c.begin(1, 2, 3, 4)
		c.crash(loseNothing, 1, 2)
		c.within(10*time.Second, "controller 3 is not ready", func() bool {
			status, body := c.get(3, "/readyz")
			return status == http.StatusServiceUnavailable && strings.Contains(body, "the metadata quorum has no leader")
		})
		if status, _ := c.get(3, "/healthz"); status != http.StatusOK {
			t.Error("it is not healthy")
		}
		if status, body := c.get(4, "/readyz"); status != http.StatusOK {
			t.Errorf("the broker, which serves what it has, is not ready: %s", body)
		}
		c.begin(1)
		if status, body := c.get(3, "/readyz"); status != http.StatusOK {
			t.Errorf("controller 3 is not ready: %s", body)
		}
		_, metrics := c.get(3, "/metrics")
		if !strings.Contains(metrics, "kafka_controller_kafkacontroller_activecontrollercount") ||
			strings.Contains(metrics, "kafka_server_kafkaserver_brokerstate") {
			t.Error("the metrics are not those of a controller")
		}
	})
}

// A node that was a broker and is a controller only from now on: its registration ends like that of a broker that has
// died, also while it leads the quorum itself.
func TestABrokerBecomesAControllerOnly(t *testing.T) {
	inCluster(t, 4, 1, nil, func(c *cluster) {
		c.begin(1, 2)
		c.createTopic("events", 4, nil)
		c.crash(loseNothing, 1)
		c.controllersOnly([]int{1}, 2)
		c.begin(1)
		c.tellOf(2)
		c.createTopic("more", 4, nil)
		for partition := range int32(4) {
			if leader := c.leaderOf("more", partition); leader != 2 {
				t.Errorf("node %d leads partition %d", leader, partition)
			}
		}
	})
}

// votersOf are the nodes that vote, as one knows it.
func (c *cluster) votersOf(id int) (ids []int) {
	c.t.Helper()
	for _, voter := range c.quorum(id).CurrentVoters {
		ids = append(ids, int(voter.ReplicaID))
	}
	slices.Sort(ids)
	return ids
}

func (c *cluster) clusterID() kafka.UUID {
	c.t.Helper()
	return try(kafka.ParseUUID(try(c.admin().BrokerMetadata(c.context())).orFail(c.t).Cluster)).orFail(c.t)
}

// historyOf is how the keys of all objects of a topic begin.
func (c *cluster) historyOf(topic string) string {
	c.t.Helper()
	topics := try(c.admin().ListTopics(c.context(), topic)).orFail(c.t)
	must(c.t, topics.Error())
	return segment.TopicPrefix(c.clusterID(), kafka.UUID(topics[topic].ID))
}

// objects are the keys in the bucket that begin with something.
func (c *cluster) objects(prefix string) (keys []string) {
	c.t.Helper()
	must(c.t, c.bucket.List(c.context(), prefix, "", func(object objectstore.ObjectInfo) error {
		keys = append(keys, object.Key)
		return nil
	}))
	return keys
}
