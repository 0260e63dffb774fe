//go:build integration

package integration

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore"
)

// findings returns the health findings of a node, one on each line.
func (c *cluster) findings(id int) string {
	c.t.Helper()
	var text strings.Builder
	for _, f := range shown[view.Health](c, id, view.PathHealth).Findings {
		fmt.Fprintf(&text, "\n%s %s: %s %s", f.Severity, f.Check, f.What, f.Advice)
	}
	return text.String()
}

// expectCause checks that a node's health names a cause, and does not advise waiting.
func (c *cluster) expectCause(id int, words ...string) {
	c.t.Helper()
	found := c.findings(id)
	if expectWords(c.t, found, words...); strings.Contains(found, "Wait") {
		c.t.Errorf("node %d advises waiting: %s", id, found)
	}
}

// writeWithLeaderAck appends records that no follower has to fetch.
func (c *cluster) writeWithLeaderAck(topic string) {
	c.t.Helper()
	c.produce(c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), numbered(topic, 0, 0, 5, 10)...)
}

func TestHealthNamesBrokersThatAdvertiseOneAddress(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.beginAt(1, 1, 2, 3)
		c.createOn([]int{3, 1}, "t", nil)
		c.batches("t", 0, 0, 20)
		c.stop(1)
		c.batches("t", 0, 20, 20)
		c.member(3).settings = append(c.member(3).settings, "advertised.listeners=PLAINTEXT://"+address(2))
		c.stop(3)
		c.begin(1, 3)
		c.sleep(25 * time.Second)
		c.expectCause(1, "critical addresses_duplicated: Brokers 2 and 3 advertise the same address, n2:9092",
			"Broker 1 has failed to replicate from leader 3", "is broker 2", "until the finding `addresses_duplicated` is fixed")
	})
}

func TestHealthNamesAnInterBrokerUserWithoutPermission(t *testing.T) {
	const plain = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="of-a-test" ` +
		`user_node="of-a-test" user_admin="of-a-test";`
	inCluster(t, 1, 3, []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS;User:admin",
		"sasl.enabled.mechanisms=PLAIN",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT",
		"firn.http.security.listener=BROKERS", "inter.broker.listener.name=BROKERS", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.brokers.plain.sasl.jaas.config=" + plain,
	}, func(c *cluster) {
		for id := 1; id <= 3; id++ {
			both := fmt.Sprintf("PLAINTEXT://%s:9092,BROKERS://%[1]s:9094", host(id))
			c.member(id).settings = []string{"advertised.listeners=" + both, "listeners=" + both + ",CONTROLLER://" + host(id) + ":9093"}
		}
		c.httpLogin = "admin:of-a-test@"
		c.begin(1, 2, 3)
		c.createOn([]int{1, 2, 3}, "t", map[string]string{"min.insync.replicas": "2"})
		c.writeWithLeaderAck("t")
		c.sleep(time.Minute)
		for _, id := range []int{1, 2} { // the leader and a follower
			c.expectCause(id, "critical brokers_unauthorized: ", "`super.users`", "until the finding `brokers_unauthorized` is fixed")
		}
	})
}

func TestHealthAdvisesWaitingOnlyWhileReplicasAdvance(t *testing.T) {
	inCluster(t, 1, 3, []string{"leader.replication.throttled.rate=2000", "replica.fetch.max.bytes=2000"}, func(c *cluster) {
		c.beginAt(1, 1, 2, 3)
		c.createOn([]int{1, 2}, "t", map[string]string{"remote.storage.enable": "false", "leader.replication.throttled.replicas": "*"})
		c.stop(2)
		c.batches("t", 0, 0, 4000)
		c.begin(2)
		c.sleep(40 * time.Second)
		expectWords(t, c.findings(3), "Wait while they catch up")
		c.misdirect(1, address(3))
		c.sleep(20 * time.Second)
		c.expectCause(1, "until the finding `replication_failing` is fixed")
	})
}

func TestHealthNamesAnOpenTransaction(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		c.createReplicated("t", 1)
		producer := c.client(kgo.TransactionalID("slow"), kgo.TransactionTimeout(5*time.Minute))
		must(t, producer.BeginTransaction())
		c.produce(producer, numbered("t", 0, 0, 5, 10)...)
		c.sleep(10 * time.Second)
		if found := c.findings(1); strings.Contains(found, "transactions_open") {
			t.Errorf("after the commit: %s", found)
		}
		c.sleep(20 * time.Second)
		c.expectCause(1, "notice transactions_open: 1 partition of topic t has had a transaction open")
		must(t, producer.EndTransaction(c.context(), kgo.TryCommit))
		c.sleep(time.Second)
		if found := c.findings(1); strings.Contains(found, "transactions_open") {
			t.Errorf("after the commit: %s", found)
		}
	})
}

func TestHealthNamesALeaderThatRejectsWrites(t *testing.T) {
	inCluster(t, 1, 3, []string{"firn.tier.roll.ms=1000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{2}, "t", tiered(nil))
		c.batches("t", 0, 0, 200)
		c.sleep(2 * time.Minute)
		c.stop(2)
		c.replaceDisk(2)
		segments := objectstore.KeyContains(path.Dir(c.segments()[0]))
		c.start(2)
		c.members[2].bucket.SetRules(objectstore.Rule{When: segments, Then: objectstore.Refuse()})
		c.ready(2)
		c.sleep(30 * time.Second)
		c.expectCause(1, "critical partitions_unavailable: 1 partition of topic t", "waiting for the producer state")
	})
}
