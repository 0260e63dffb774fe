//go:build integration

package security

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// ACLs and leader change, restore: a denial holds. A restore has the ACLs of the last checkpoint.
func TestACLDenialSurvivesFailoverRestartAndRestore(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		t := c.T
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		offsets := kadm.Offsets{"events": {0: {Topic: "events", LeaderEpoch: -1}}}
		testbed.Must(t, c.Admin().CommitAllOffsets(c.Ctx(), "g", offsets))
		c.ChangeACLs(apitest.CreateACLs("ALLOW * ALL TOPIC events", "DENY alice DELETE TOPIC events", "ALLOW bob READ TOPIC events"))
		c.ChangeACLs(apitest.DeleteACLs("ALLOW bob READ TOPIC events"))
		holds := func(more ...kafka.Errno) {
			t.Helper()
			for _, id := range c.Running() {
				alice, names := c.AliceAt(id), apitest.Names{Topic: "events"}
				c.ExpectErrors(alice.SeedBrokers()[0], names.Request(wire.KeyDescribeConfigs), more...)
				c.ExpectErrors(alice.SeedBrokers()[0], names.Request(wire.KeyIncrementalAlterConfigs))
				c.ExpectErrors(alice.SeedBrokers()[0], names.Request(wire.KeyDeleteTopics), 29)
				alice.Close()
			}
		}
		holds()
		away := c.Controller()
		c.Crash(machine.LoseAllUnsynced, away)
		c.Sleep(15 * time.Second)
		holds()
		c.ChangeACLs(apitest.CreateACLs("DENY alice DESCRIBE_CONFIGS TOPIC events"))
		c.Begin(away) // its first answer is by the rule that it has missed
		holds(29)
		c.Sleep(3 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		holds(29)
		if _, found := testbed.Try(c.Admin().FetchOffsets(c.Ctx(), "g")).OrFail(t).Lookup("events", 0); !found {
			t.Error("the group's offset is not restored")
		}
	})
}

// An unauthorized topic is not assigned, by name or by pattern.
func TestACLLimitsPatternToDescribableTopics(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		t := c.T
		c.CreateTopic("events.open", 1, nil)
		c.CreateTopic("events.hidden", 1, nil)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ GROUP g", "ALLOW alice READ TOPIC events.open"))
		alice, beat := c.AliceAt(1), kmsg.NewPtrConsumerGroupHeartbeatRequest()
		beat.Group, beat.MemberID, beat.RebalanceTimeoutMillis = "g", "m", 60_000
		beat.Topics, beat.SubscribedTopicNames = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, []string{"events.hidden"}
		c.ExpectErrors(alice, beat, 29)
		beat.SubscribedTopicNames, beat.SubscribedTopicRegex = nil, kmsg.StringPtr("events.*")
		assigned := func(want int) {
			t.Helper()
			var answer *kmsg.ConsumerGroupHeartbeatResponse
			for range 4 {
				c.Sleep(5 * time.Second)
				answer = c.ExpectErrors(alice, beat).(*kmsg.ConsumerGroupHeartbeatResponse)
				beat.MemberEpoch = answer.MemberEpoch
			}
			if len(answer.Assignment.Topics) != want {
				t.Fatalf("%+v, want %d topics", answer.Assignment, want)
			}
		}
		assigned(1)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC events.hidden"))
		assigned(2)
		describe := apitest.Names{Group: "g"}.Request(wire.KeyConsumerGroupDescribe)
		c.ExpectErrors(alice, describe)
		c.ChangeACLs(apitest.DeleteACLs("ALLOW alice READ TOPIC events.hidden"))
		c.ExpectErrors(alice, describe, 29)
		assigned(1)
	})
}

// ACLs and transactions: a producer needs only Write on its topics and its transactional id. It can still commit after
// losing Write on a topic.
func TestACLForTransactionNeedsOnlyItsOwnResources(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		t := c.T
		c.CreateReplicated("events", 3)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice WRITE TOPIC events", "ALLOW alice WRITE TRANSACTIONAL_ID x"))
		alice := c.AliceAt(1, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		testbed.Must(t, alice.BeginTransaction())
		for partition := range int32(3) {
			testbed.Must(t, alice.ProduceSync(c.Ctx(), &kgo.Record{Topic: "events", Partition: partition}).FirstErr())
		}
		for _, want := range []int{1, 0} {
			described := c.ExpectErrors(alice, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}})
			if topics := described.(*kmsg.DescribeTransactionsResponse).TransactionStates[0].Topics; len(topics) != want {
				t.Errorf("%+v, want %d topics", topics, want)
			}
			c.ChangeACLs(apitest.DeleteACLs("ALLOW alice WRITE TOPIC events"))
		}
		testbed.Must(t, alice.EndTransaction(c.Ctx(), kgo.TryCommit))
	})
}

// Some tools ask for ACLs, quotas and users when they start.
func TestACLAndSASLRequestsOnUnsecuredBroker(t *testing.T) {
	testbed.InScenario(t, 33, nil, func(s *testbed.Scenario) {
		admin := s.Admin()
		brokers := testbed.Try(admin.ApiVersions(s.Ctx())).OrFail(t)
		for _, broker := range brokers {
			if guess := broker.VersionGuess(); guess != "v4.4" {
				t.Errorf("a client takes the broker for Kafka %s", guess)
			}
		}
		everybody := kadm.NewACLs().AnyResource().Allow().AllowHosts().Deny().DenyHosts().Operations().
			ResourcePatternType(kadm.ACLPatternAny)
		described := testbed.Try(admin.DescribeACLs(s.Ctx(), everybody)).OrFail(t)
		if len(described) == 0 || !errors.Is(described[0].Err, kerr.SecurityDisabled) {
			t.Errorf("ACLs: %+v", described)
		}
		if quotas, err := admin.DescribeClientQuotas(s.Ctx(), false, nil); err != nil || len(quotas) > 0 {
			t.Errorf("quotas: %+v, %v", quotas, err)
		}
		if users, err := admin.DescribeUserSCRAMs(s.Ctx()); err != nil || len(users) > 0 {
			t.Errorf("users: %+v, %v", users, err)
		}
	})
}

func TestACLIsRejectedWhileANodeWouldNotEnforceIt(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"super.users=User:ANONYMOUS"}, func(c *testbed.Cluster) {
		authorizer := []string{"authorizer.class.name=" + settings.StandardAuthorizer}
		c.Begin(1, 2)
		c.Member(1).Settings = authorizer
		c.Restart(1)
		deny := apitest.CreateACLs("DENY alice READ TOPIC events")
		c.ExpectErrors(c.ClientOf(1).SeedBrokers()[0], deny, kafka.SecurityDisabled)
		c.Member(2).Settings = authorizer
		c.Restart(2)
		c.ChangeACLs(deny)
	})
}
