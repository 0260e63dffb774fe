//go:build integration

package integration

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore"
)

// expectCause checks that a node's health names a cause, and does not advise waiting.
func expectCause(c *testbed.Cluster, id int, words ...string) {
	c.Helper()
	found := c.Findings(id)
	if testbed.ExpectWords(c.T, found, words...); strings.Contains(found, "Wait") {
		c.Errorf("node %d advises waiting: %s", id, found)
	}
}

// writeWithLeaderAck appends records that no follower has to fetch.
func writeWithLeaderAck(c *testbed.Cluster, topic string) {
	c.Helper()
	c.Produce(c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), testbed.Numbered(topic, 0, 0, 5, 10)...)
}

func TestHealthNamesBrokersThatAdvertiseOneAddress(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.BeginAt(1, 1, 2, 3)
		c.CreateOn([]int{3, 1}, "t", nil)
		c.ProduceBatches("t", 0, 0, 20)
		c.Stop(1)
		c.ProduceBatches("t", 0, 20, 20)
		c.Member(3).Settings = append(c.Member(3).Settings, "advertised.listeners=PLAINTEXT://"+testbed.Address(2))
		c.Stop(3)
		c.Begin(1, 3)
		c.Sleep(25 * time.Second)
		expectCause(c, 1, "critical addresses_duplicated: Brokers 2 and 3 advertise the same address, n2:9092",
			"Broker 1 has failed to replicate from leader 3", "is broker 2", "until the finding `addresses_duplicated` is fixed")
	})
}

func TestHealthNamesAnInterBrokerUserWithoutPermission(t *testing.T) {
	const plain = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="of-a-test" ` +
		`user_node="of-a-test" user_admin="of-a-test";`
	testbed.InCluster(t, 1, 3, []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS;User:admin",
		"sasl.enabled.mechanisms=PLAIN",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT",
		"firn.http.security.listener=BROKERS", "inter.broker.listener.name=BROKERS", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.brokers.plain.sasl.jaas.config=" + plain,
	}, func(c *testbed.Cluster) {
		for id := 1; id <= 3; id++ {
			both := fmt.Sprintf("PLAINTEXT://%s:9092,BROKERS://%[1]s:9094", testbed.HostName(id))
			c.Member(id).Settings = []string{"advertised.listeners=" + both, "listeners=" + both + ",CONTROLLER://" + testbed.HostName(id) + ":9093"}
		}
		c.HTTPLogin = "admin:of-a-test@"
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		writeWithLeaderAck(c, "t")
		c.Sleep(time.Minute)
		for _, id := range []int{1, 2} { // the leader and a follower
			expectCause(c, id, "critical brokers_unauthorized: ", "`super.users`", "until the finding `brokers_unauthorized` is fixed")
		}
	})
}

func TestHealthAdvisesWaitingOnlyWhileReplicasAdvance(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"leader.replication.throttled.rate=2000", "replica.fetch.max.bytes=2000"}, func(c *testbed.Cluster) {
		c.BeginAt(1, 1, 2, 3)
		c.CreateOn([]int{1, 2}, "t", map[string]string{"remote.storage.enable": "false", "leader.replication.throttled.replicas": "*"})
		c.Stop(2)
		c.ProduceBatches("t", 0, 0, 4000)
		c.Begin(2)
		c.Sleep(40 * time.Second)
		testbed.ExpectWords(t, c.Findings(3), "Wait while they catch up")
		misdirect(c, 1, testbed.Address(3))
		c.Sleep(20 * time.Second)
		expectCause(c, 1, "until the finding `replication_failing` is fixed")
	})
}

func TestHealthNamesAnOpenTransaction(t *testing.T) {
	inReplicated(t, 1, func(c *testbed.Cluster) {
		createReplicated(c, "t", 1)
		producer := c.Client(kgo.TransactionalID("slow"), kgo.TransactionTimeout(5*time.Minute))
		testbed.Must(t, producer.BeginTransaction())
		c.Produce(producer, testbed.Numbered("t", 0, 0, 5, 10)...)
		c.Sleep(10 * time.Second)
		if found := c.Findings(1); strings.Contains(found, "transactions_open") {
			t.Errorf("after the commit: %s", found)
		}
		c.Sleep(20 * time.Second)
		expectCause(c, 1, "notice transactions_open: 1 partition of topic t has had a transaction open")
		testbed.Must(t, producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.Sleep(time.Second)
		if found := c.Findings(1); strings.Contains(found, "transactions_open") {
			t.Errorf("after the commit: %s", found)
		}
	})
}

func TestHealthNamesALeaderThatRejectsWrites(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=1000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{2}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 200)
		c.Sleep(2 * time.Minute)
		c.Stop(2)
		replaceDisk(c, 2)
		segments := objectstore.KeyContains(path.Dir(c.Segments()[0]))
		c.Start(2)
		c.Members[2].Bucket.SetRules(objectstore.Rule{When: segments, Then: objectstore.Refuse()})
		c.Ready(2)
		c.Sleep(30 * time.Second)
		expectCause(c, 1, "critical partitions_unavailable: 1 partition of topic t", "waiting for the producer state")
	})
}
