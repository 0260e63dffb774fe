//go:build integration

package httpapi

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestHealthFollowsBrokerFailureAndReturn(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{testbed.FullSessions}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 3)
		c.Sleep(5 * time.Second)
		for _, id := range c.Running() {
			c.ExpectHealth(id)
		}
		stays := c.Controller()
		gone := c.Others(stays)
		c.Cut(gone[0])
		c.ExpectHealth(gone[1], "brokers_silent")
		c.Sleep(time.Minute)
		for _, id := range c.Others(gone[0]) {
			said := c.ExpectHealth(id, "voters_missing", "brokers_fenced", "partitions_under_replicated")
			if !strings.Contains(said, fmt.Sprintf("Broker %d is down", gone[0])) {
				t.Error(said)
			}
		}
		c.ExpectHealth(gone[0], "brokers_isolated", "quorum_without_leader", "brokers_silent", "replication_failing")
		c.Heal()
		c.Sleep(time.Minute)
		c.ExpectHealth(gone[0])

		c.Member(stays).Disks.Files.SetFreeBytes(1 << 20)
		if said := c.ExpectHealth(gone[0], "disks_full"); !strings.Contains(said, fmt.Sprint("on node ", stays)) {
			t.Error(said)
		}
	})
}

//suite:compat
func TestHealthReportsStalledWork(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 3}, "events", testbed.Tiered(nil))
		c.CreateOn([]int{3, 1}, "former", nil)
		c.ProduceBatches("events", 0, 0, 50)
		c.ProduceBatches("former", 0, 0, 50)
		offsets := kadm.Offsets{}
		offsets.AddOffset("events", 0, 5, -1)
		offsets.AddOffset("former", 0, 5, -1) // which no member reads
		for _, group := range []string{"stuck", "gone"} {
			testbed.Must(t, c.Admin().CommitAllOffsets(c.Ctx(), group, offsets))
		}
		member := c.ClientOf(1, kgo.ConsumerGroup("stuck"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit(),
			kgo.HeartbeatInterval(10*time.Second))
		c.Sleep(time.Minute)
		c.ExpectHealth(1, "two_replicas")

		for _, id := range c.Running() {
			c.Member(id).Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		}
		c.ProduceBatches("events", 0, 50, 600)
		c.Sleep(time.Minute)
		c.ExpectHealth(1, "bucket_silent", "backup_behind", "two_replicas")
		c.Sleep(11 * time.Minute)
		said := c.ExpectHealth(1, "bucket_silent", "checkpoints_old", "uploads_behind", "backup_behind", "groups_stuck",
			"two_replicas")
		if !strings.Contains(said, "Group stuck has members") || !strings.Contains(said, "645 records of lag") {
			t.Error(said)
		}

		for _, id := range c.Running() {
			c.Member(id).Bucket.SetRules()
		}
		member.Close()
		c.Sleep(3 * time.Minute)
		c.ExpectHealth(1, "two_replicas")
	})
}

//suite:compat
func TestHealthReportsStalledReassignment(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"leader.replication.throttled.rate=1", "replica.fetch.max.bytes=2000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2}, "t", map[string]string{"remote.storage.enable": "false", "leader.replication.throttled.replicas": "*"})
		c.ProduceBatches("t", 0, 0, 600)
		c.MoveReplicas("t", 0, 1, 3)
		c.Sleep(12 * time.Minute)
		c.ExpectHealth(2, "topics_untiered", "moves") // slow is not stuck
		c.Member(3).Disks.Files.SetFreeBytes(0)
		c.Sleep(20 * time.Minute)
		if said := fmt.Sprint(testbed.GetJSON[view.Health](c, 2, view.PathHealth)); !strings.Contains(said,
			"1 new replica of topic t on broker 3 has made no progress") {
			t.Error(said)
		}
		c.Member(3).Disks.Files.SetFreeBytes(1 << 30)
	})
}

func TestMaintenanceCompactsAllReplicasFromAnyNode(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"cleanup.policy": "compact", "remote.storage.enable": "false"})
		c.ProduceBatches("t", 0, 0, 20)
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(time.Second)
		path := view.PathCompaction + "/t"
		if status, body := c.HTTP(3, http.MethodPost, path, ""); status != http.StatusOK {
			t.Fatalf("a node without a replica answers %d: %s", status, body)
		}
		c.Within(2*time.Minute, "the passes end", func() bool {
			return !testbed.GetJSON[view.TopicCompaction](c, 3, path).Partitions[0].Waiting
		})
		if p := testbed.GetJSON[view.TopicCompaction](c, 3, path).Partitions[0]; p.RecordsKept != 20 {
			t.Errorf("%+v", p)
		}
		if passes := c.Series(`compaction_passes_total{result="finished"}`); len(passes) != 2 || slices.Min(passes) == 0 {
			t.Errorf("the nodes have finished %v passes", passes)
		}

		c.Cut(1)
		if status, body := c.HTTP(3, http.MethodPost, path, ""); status != http.StatusServiceUnavailable ||
			!strings.Contains(body, "broker 1 is not responding") {
			t.Errorf("while the leader is cut off: %d %s", status, body)
		}
		c.Stop(2)
		if p := testbed.GetJSON[view.TopicCompaction](c, 3, path).Partitions[0]; p.Unknown == "" {
			t.Errorf("without a leader: %+v", p)
		}
		c.Heal()
	})
}

func TestMaintenanceVerifiesWholeCluster(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.verify.max.bytes.per.second=100"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2}, "events", testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 600)
		c.Sleep(time.Minute)
		begin := view.PathVerify + "?depth=data"
		for i, want := range []int{http.StatusOK, http.StatusConflict} {
			if status, body := c.HTTP(i+2, http.MethodPost, begin, ""); status != want {
				t.Fatalf("node %d answers %d: %s", i+2, status, body)
			}
		}
		if seen := testbed.GetJSON[view.Verification](c, 1, view.PathVerify); !seen.Running || seen.Broker != 2 {
			t.Errorf("another node shows %+v", seen)
		}
		c.HTTP(3, http.MethodDelete, view.PathVerify, "")
		if seen := testbed.GetJSON[view.Verification](c, 1, view.PathVerify+"?broker=2"); seen.Running || seen.Error == "" {
			t.Errorf("after a stop by way of a third node: %+v", seen)
		}
		c.Stop(2)
		if seen := testbed.GetJSON[view.Verification](c, 1, view.PathVerify); !slices.Equal(seen.Unanswered, []int32{2}) {
			t.Errorf("without the node that has verified: %+v", seen)
		}
	})
}

// expectCause checks that a node's health names a cause, and does not advise waiting.
func expectCause(c *testbed.Cluster, id int, words ...string) {
	c.Helper()
	found := c.Findings(id)
	testbed.ExpectWords(c.T, found, words...)
	if strings.Contains(found, "Wait") {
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
		c.Begin(1, 2, 3)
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
		c.Begin(1, 2, 3)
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
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("t", 1)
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
		c.ReplaceDisk(2)
		segments := objectstoretest.KeyContains(path.Dir(c.Segments()[0]))
		c.Start(2)
		c.Members[2].Bucket.SetRules(objectstoretest.Rule{When: segments, Then: objectstoretest.Refuse()})
		c.Ready(2)
		c.Sleep(30 * time.Second)
		expectCause(c, 1, "critical partitions_unavailable: 1 partition of topic t", "waiting for the producer state")
	})
}
