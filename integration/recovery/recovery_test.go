//go:build integration

package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// producerID is what a new producer is given.
func producerID(c *testbed.Cluster) int64 {
	c.Helper()
	client := c.Client()
	defer client.Close()
	id, _, err := client.ProducerID(c.Ctx())
	c.Must(err)
	return id
}

// Two of three nodes are lost for good. The third goes on alone, with all that it had, and new nodes join it.
func TestTwoOfThreeAreLostForGood(t *testing.T) {
	testbed.InCluster(t, 1, 3, testbed.StoringACLs("firn.tier.roll.ms=30000"), func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		granted := grantOneOfEach(c)
		c.CreateTopic("local", 6, nil)
		c.CreateTopic("tiered", 6, testbed.Tiered(nil))
		sent := map[string][]*kgo.Record{}
		epochs, parts := map[string]int32{}, map[string]int32{}
		for _, topic := range []string{"local", "tiered"} {
			parts[topic] = c.LedBy(3, topic)[0]
			sent[topic] = c.ProduceBatches(topic, parts[topic], 0, 600)
			epochs[topic] = c.LeaderEpoch(topic, parts[topic])
		}
		elsewhere := c.LedBy(1, "tiered")[0]
		history := c.ProduceBatches("tiered", elsewhere, 0, 600)
		c.ExpectGroupsWork()
		producer := producerID(c)
		c.Sleep(3 * time.Minute) // all of it is in the bucket
		if _, err := c.Recover(3, firn.RecoverOptions{Execute: true}); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("a node that runs is recovered: %v", err)
		}
		c.Crash(machine.LoseAllUnsynced, 3)
		report, err := c.Recover(3, firn.RecoverOptions{Execute: true})
		if err == nil || !strings.Contains(err.Error(), "is the controller") || report.Executed {
			t.Errorf("a node is recovered whose cluster is alive: %+v, %v", report, err)
		}
		c.Crash(machine.LoseAllUnsynced, 1, 2)
		c.Wipe(1, 2)
		c.Start(3)
		c.ExpectWaiting(3, 10*time.Second, "the quorum has no leader")

		report = testbed.Try(c.Recover(3, firn.RecoverOptions{})).OrFail(t)
		if report.Refused != "" || report.Executed || len(report.Voters) != 3 || len(report.Found) != 0 {
			t.Errorf("%+v", report)
		}
		c.Start(3)
		c.ExpectWaiting(3, 10*time.Second, "the quorum has no leader") // nothing has changed
		_, err = c.Recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})
		if err == nil || !strings.Contains(err.Error(), "2 of the 3 voters are not among the lost nodes") {
			t.Errorf("one of three is lost: %v", err)
		}
		report = testbed.Try(c.Recover(3, firn.RecoverOptions{
			Execute: true, Lost: []kafka.BrokerID{1, 2}, Others: []string{"1:1", report.Position},
		})).OrFail(t)
		if !report.Executed {
			t.Errorf("%+v", report)
		}
		c.Begin(3)
		c.Create(3, "alone")
		c.Brokers = []string{testbed.Address(3)}
		testbed.ExpectSame(t, c.ReadTo("tiered", elsewhere, 0, int64(len(history))), history)
		for _, topic := range []string{"local", "tiered"} {
			if led := c.LedBy(3, topic); len(led) != 6 {
				t.Errorf("of %s node 3 leads %v", topic, led)
			}
		}
		c.ExpectGroupsWork()
		c.Begin(1, 2)
		c.AwaitVoters(1, 2, 3)
		c.Agree()
		expectGrants(c, granted)
		for topic, records := range sent {
			testbed.ExpectSame(t, c.ReadTo(topic, parts[topic], 0, int64(len(records))), records)
			if epoch := c.LeaderEpoch(topic, parts[topic]); epoch < epochs[topic]+500 {
				t.Errorf("%s has the leader epoch %d, after %d", topic, epoch, epochs[topic])
			}
		}
		if next := producerID(c); next < producer+1<<29 {
			t.Errorf("a new producer is given %d, after %d", next, producer)
		}
		c.Crash(machine.LoseNothing, 3)
		c.Create(1, "without-the-third")
	})
}

// Broker 4 commits segments to the bucket and drops its copy, and the cluster is recovered from the log of
// broker 5, which has not heard of that. The records are found in the bucket.
//
//suite:compat
func TestWhatTheLogDoesNotKnowIsFoundInTheBucket(t *testing.T) {
	for name, checkpoints := range map[string]string{"a newer checkpoint": "60000", "an older checkpoint": "3600000"} {
		t.Run(name, func(t *testing.T) {
			testbed.InCluster(t, 2, 3, []string{"firn.tier.checkpoint.interval.ms=" + checkpoints}, func(c *testbed.Cluster) {
				c.Begin(1, 2, 3, 4, 5)
				c.CreateTopic("events", 10, testbed.Tiered(nil))
				part := c.LedBy(4, "events")[0]
				sent := c.ProduceBatches("events", part, 0, 600)
				c.Sleep(time.Minute)
				c.Stop(5)
				sent = append(sent, c.ProduceBatches("events", part, 600, 1400)...)
				c.CreateTopic("late", 4, testbed.Tiered(nil)) // of which 5 does not hear either
				late := c.ProduceBatches("late", 1, 0, 600)
				c.Sleep(3 * time.Minute)
				epoch := c.LeaderEpoch("events", part)
				c.Crash(machine.LoseSome, 1, 2, 3, 4)
				c.Wipe(1, 2, 3)

				c.Voters = []int{5}
				further := testbed.Try(c.Recover(5, firn.RecoverOptions{})).OrFail(t)
				lost := []kafka.BrokerID{1, 2, 3}
				_, err := c.Recover(4, firn.RecoverOptions{Execute: true, Lost: lost})
				if err == nil || !strings.Contains(err.Error(), "process.roles=broker,controller") {
					t.Errorf("a broker becomes the only voter without a listener: %v", err)
				}
				c.Voters = []int{4}
				longest := testbed.Try(c.Recover(4, firn.RecoverOptions{})).OrFail(t)
				c.Voters = []int{5}
				_, err = c.Recover(5, firn.RecoverOptions{
					Execute: true, Lost: lost, Others: []string{longest.Position},
				})
				if err == nil || !strings.Contains(err.Error(), "recover that node") {
					t.Errorf("the log of 5 ends at %s, that of 4 at %s: %v", further.Position, longest.Position, err)
				}
				report := testbed.Try(c.Recover(5, firn.RecoverOptions{Execute: true, Lost: lost})).OrFail(t)
				if len(report.Found) != 1 || report.Found[0].Partition != part || report.Found[0].End <= report.Found[0].Before {
					t.Errorf("found was %+v", report.Found)
				}
				c.Begin(5, 4)
				c.Brokers = []string{testbed.Address(5)}
				testbed.ExpectSame(t, c.ReadTo("events", part, 0, int64(len(sent))), sent)
				if next := c.LeaderEpoch("events", part); next < epoch+500 {
					t.Errorf("the leader epoch is %d, after %d", next, epoch)
				}
				if checkpoints == "60000" {
					testbed.ExpectSame(t, c.ReadTo("late", 1, 0, 560), late[:560]) // the sealed segments, which were in the bucket
				}
				sent = append(sent, c.ProduceBatches("events", part, 2000, 600)...)
				c.Sleep(time.Minute)
				testbed.ExpectSame(t, c.ReadAll("events", part), sent)
			})
		})
	}
}

// grantOneOfEach gives a user an ACL, a credential and a quota.
func grantOneOfEach(c *testbed.Cluster) testbed.Grants {
	known, client := testbed.Grants{}, c.Client()
	defer client.Close()
	for _, kind := range testbed.GrantKinds() {
		c.Must(known.Change(client, testbed.Grant{Kind: kind, User: "first"}))
	}
	return known
}

// expectGrants asks each node that runs.
func expectGrants(c *testbed.Cluster, known testbed.Grants) {
	c.Helper()
	client := c.Client()
	defer client.Close()
	for _, id := range c.Running() {
		if err := known.Compare(client.Broker(id)); err != nil {
			c.Errorf("node %d: %v", id, err)
		}
	}
}
