//go:build integration

package integration

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// underACLs plays a scenario with three nodes that have an authorizer. The nodes and the scenario's usual clients are
// super users; alice logs in on another listener.
func underACLs(t *testing.T, body func(c *cluster)) {
	inCluster(t, 1, 3, []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		`listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="of-a-test";`,
	}, func(c *cluster) {
		for id := 1; id <= 3; id++ {
			clients := fmt.Sprintf("PLAINTEXT://%s:9092,USERS://%[1]s:9094", host(id))
			c.member(id).settings = []string{"advertised.listeners=" + clients, "listeners=" + clients + ",CONTROLLER://" + host(id) + ":9093"}
		}
		c.begin(1, 2, 3)
		body(c)
	})
}

func (c *cluster) aliceAt(id int, options ...kgo.Opt) *kgo.Client {
	return c.client(append(options, kgo.SeedBrokers(host(id)+":9094"), kgo.SASL(plain.Auth{User: "alice", Pass: "of-a-test"}.AsMechanism()))...)
}

// answers sends a request, and wants these errors and no others.
func (c *cluster) answers(to kmsg.Requestor, request kmsg.Request, want ...kafka.Errno) kmsg.Response {
	c.t.Helper()
	response := try(to.Request(c.context(), request)).orFail(c.t)
	if got := apitest.Errors(response); !slices.Equal(got, want) {
		c.t.Fatalf("%s: %d, want %d", kmsg.NameForKey(request.Key()), got, want)
	}
	return response
}

func (c *cluster) changeACLs(request kmsg.Request) {
	c.t.Helper()
	c.answers(c.clientOf(c.others(c.controller())[0]).SeedBrokers()[0], request)
	c.sleep(time.Second)
}

func TestS18ADenyHoldsThroughFailOverRestartAndRestore(t *testing.T) {
	underACLs(t, func(c *cluster) {
		t := c.t
		c.createTopic("events", 1, tiered(nil))
		offsets := kadm.Offsets{"events": {0: {Topic: "events", LeaderEpoch: -1}}}
		must(t, c.admin().CommitAllOffsets(c.context(), "g", offsets))
		c.changeACLs(apitest.CreateACLs("ALLOW * ALL TOPIC events", "DENY alice DELETE TOPIC events", "ALLOW bob READ TOPIC events"))
		c.changeACLs(apitest.DeleteACLs("ALLOW bob READ TOPIC events"))
		holds := func(more ...kafka.Errno) {
			t.Helper()
			for _, id := range c.running() {
				alice, names := c.aliceAt(id), apitest.Names{Topic: "events"}
				c.answers(alice.SeedBrokers()[0], names.Request(wire.KeyDescribeConfigs), more...)
				c.answers(alice.SeedBrokers()[0], names.Request(wire.KeyIncrementalAlterConfigs))
				c.answers(alice.SeedBrokers()[0], names.Request(wire.KeyDeleteTopics), 29)
				alice.Close()
			}
		}
		holds()
		away := c.controller()
		c.crash(loseAllUnsynced, away)
		c.sleep(15 * time.Second)
		holds()
		c.changeACLs(apitest.CreateACLs("DENY alice DESCRIBE_CONFIGS TOPIC events"))
		c.begin(away) // its first answer is by the rule that it has missed
		holds(29)
		c.sleep(3 * time.Minute)
		c.crash(loseAllUnsynced, 1, 2, 3)
		c.wipe(1, 2, 3)
		c.restore(1, firn.RestoreOptions{})
		c.begin(1, 2, 3)
		holds(29)
		if _, found := try(c.admin().FetchOffsets(c.context(), "g")).orFail(t).Lookup("events", 0); !found {
			t.Error("the group's offset is not restored")
		}
	})
}

func TestS17APatternFindsOnlyTopicsThatTheMemberMayDescribe(t *testing.T) {
	underACLs(t, func(c *cluster) {
		t := c.t
		c.createTopic("events.open", 1, nil)
		c.createTopic("events.hidden", 1, nil)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ GROUP g", "ALLOW alice READ TOPIC events.open"))
		alice, beat := c.aliceAt(1), kmsg.NewPtrConsumerGroupHeartbeatRequest()
		beat.Group, beat.MemberID, beat.RebalanceTimeoutMillis = "g", "m", 60_000
		beat.Topics, beat.SubscribedTopicNames = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, []string{"events.hidden"}
		c.answers(alice, beat, 29)
		beat.SubscribedTopicNames, beat.SubscribedTopicRegex = nil, kmsg.StringPtr("events.*")
		assigned := func(want int) {
			t.Helper()
			var answer *kmsg.ConsumerGroupHeartbeatResponse
			for range 4 {
				c.sleep(5 * time.Second)
				answer = c.answers(alice, beat).(*kmsg.ConsumerGroupHeartbeatResponse)
				beat.MemberEpoch = answer.MemberEpoch
			}
			if len(answer.Assignment.Topics) != want {
				t.Fatalf("%+v, want %d topics", answer.Assignment, want)
			}
		}
		assigned(1)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC events.hidden"))
		assigned(2)
		describe := apitest.Names{Group: "g"}.Request(wire.KeyConsumerGroupDescribe)
		c.answers(alice, describe)
		c.changeACLs(apitest.DeleteACLs("ALLOW alice READ TOPIC events.hidden"))
		c.answers(alice, describe, 29)
		assigned(1)
	})
}

func TestATransactionOverThreeBrokersNeedsOnlyItsOwnRights(t *testing.T) {
	underACLs(t, func(c *cluster) {
		t := c.t
		c.createReplicated("events", 3)
		c.changeACLs(apitest.CreateACLs("ALLOW alice WRITE TOPIC events", "ALLOW alice WRITE TRANSACTIONAL_ID x"))
		alice := c.aliceAt(1, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		must(t, alice.BeginTransaction())
		for partition := range int32(3) {
			must(t, alice.ProduceSync(c.context(), &kgo.Record{Topic: "events", Partition: partition}).FirstErr())
		}
		for _, want := range []int{1, 0} {
			described := c.answers(alice, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}})
			if topics := described.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].Topics; len(topics) != want {
				t.Errorf("%+v, want %d topics", topics, want)
			}
			c.changeACLs(apitest.DeleteACLs("ALLOW alice WRITE TOPIC events"))
		}
		must(t, alice.EndTransaction(c.context(), kgo.TryCommit))
	})
}
