//go:build integration

package integration

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
)

// recover does what `firn cluster recover` does on a node that does not run.
func (c *cluster) recover(id int, options firn.RecoverOptions) (*firn.RecoverReport, error) {
	c.t.Helper()
	m := c.members[id]
	c.network.PowerOn(host(id))
	return firn.Recover(c.context(), c.config(m), firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		FS:     m.disks.Files, PebbleFS: m.disks.Metadata(),
		Network: c.network.Host(host(id)), Bucket: asOpened(c.bucket), Features: m.features,
	}, options)
}

// ledBy are the partitions of a topic that a node leads.
func (c *cluster) ledBy(id int, topic string) (partitions []int32) {
	c.t.Helper()
	topics := try(c.admin().ListTopics(c.context(), topic)).orFail(c.t)
	must(c.t, topics.Error())
	for _, partition := range topics[topic].Partitions.Sorted() {
		if int(partition.Leader) == id {
			partitions = append(partitions, partition.Partition)
		}
	}
	return partitions
}

// producerID is what a new producer is given.
func (c *cluster) producerID() int64 {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	id, _, err := client.ProducerID(c.context())
	must(c.t, err)
	return id
}

// groupsWork commits offsets of some groups, of which each journal has some.
func (c *cluster) groupsWork() {
	c.t.Helper()
	admin := c.admin()
	for group := range 8 {
		var offsets kadm.Offsets
		offsets.AddOffset("tiered", 0, 17, -1)
		answered := try(admin.CommitOffsets(c.context(), fmt.Sprint("readers-", group), offsets)).orFail(c.t)
		must(c.t, answered.Error())
	}
}

// Two of three nodes are lost for good. The third goes on alone, with all that it had, and new nodes join it.
func TestTwoOfThreeAreLostForGood(t *testing.T) {
	inCluster(t, 1, 3, storingACLs("firn.tier.roll.ms=30000"), func(c *cluster) {
		c.begin(1, 2, 3)
		granted := c.grantOneOfEach()
		c.createTopic("local", 6, nil)
		c.createTopic("tiered", 6, tiered(nil))
		sent := map[string][]*kgo.Record{}
		epochs, parts := map[string]int32{}, map[string]int32{}
		for _, topic := range []string{"local", "tiered"} {
			parts[topic] = c.ledBy(3, topic)[0]
			sent[topic] = c.batches(topic, parts[topic], 0, 600)
			epochs[topic] = c.leaderEpoch(topic, parts[topic])
		}
		elsewhere := c.ledBy(1, "tiered")[0]
		history := c.batches("tiered", elsewhere, 0, 600)
		c.groupsWork()
		producer := c.producerID()
		c.sleep(3 * time.Minute) // all of it is in the bucket
		if _, err := c.recover(3, firn.RecoverOptions{Execute: true}); err == nil || !strings.Contains(err.Error(), "in use") {
			t.Errorf("a node that runs is recovered: %v", err)
		}
		c.crash(loseAllUnsynced, 3)
		report, err := c.recover(3, firn.RecoverOptions{Execute: true})
		if err == nil || !strings.Contains(err.Error(), "is the controller") || report.Executed {
			t.Errorf("a node is recovered whose cluster is alive: %+v, %v", report, err)
		}
		c.crash(loseAllUnsynced, 1, 2)
		c.wipe(1, 2)
		c.start(3)
		c.waits(3, 10*time.Second, "the quorum has no leader")

		report = try(c.recover(3, firn.RecoverOptions{})).orFail(t)
		if report.Refused != "" || report.Executed || len(report.Voters) != 3 || len(report.Found) != 0 {
			t.Errorf("%+v", report)
		}
		c.start(3)
		c.waits(3, 10*time.Second, "the quorum has no leader") // nothing has changed
		_, err = c.recover(3, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})
		if err == nil || !strings.Contains(err.Error(), "2 of the 3 voters are not among the lost nodes") {
			t.Errorf("one of three is lost: %v", err)
		}
		report = try(c.recover(3, firn.RecoverOptions{
			Execute: true, Lost: []kafka.BrokerID{1, 2}, Others: []string{"1:1", report.Position},
		})).orFail(t)
		if !report.Executed {
			t.Errorf("%+v", report)
		}
		c.begin(3)
		c.create(3, "alone")
		c.bubble.brokers = []string{address(3)}
		expectSame(t, c.readTo("tiered", elsewhere, 0, int64(len(history))), history)
		for _, topic := range []string{"local", "tiered"} {
			if led := c.ledBy(3, topic); len(led) != 6 {
				t.Errorf("of %s node 3 leads %v", topic, led)
			}
		}
		c.groupsWork()
		c.begin(1, 2)
		c.voting(1, 2, 3)
		c.agree()
		c.expectGrants(granted)
		for topic, records := range sent {
			expectSame(t, c.readTo(topic, parts[topic], 0, int64(len(records))), records)
			if epoch := c.leaderEpoch(topic, parts[topic]); epoch < epochs[topic]+500 {
				t.Errorf("%s has the leader epoch %d, after %d", topic, epoch, epochs[topic])
			}
		}
		if next := c.producerID(); next < producer+1<<29 {
			t.Errorf("a new producer is given %d, after %d", next, producer)
		}
		c.crash(loseNothing, 3)
		c.create(1, "without-the-third")
	})
}

// History 17: broker 4 commits segments to the bucket and drops its copy, and the cluster is recovered from the log of
// broker 5, which has not heard of that. The records are found in the bucket.
func TestWhatTheLogDoesNotKnowIsFoundInTheBucket(t *testing.T) {
	for name, checkpoints := range map[string]string{"a newer checkpoint": "60000", "an older checkpoint": "3600000"} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 2, 3, []string{"firn.tier.checkpoint.interval.ms=" + checkpoints}, func(c *cluster) {
				c.begin(1, 2, 3, 4, 5)
				c.createTopic("events", 10, tiered(nil))
				part := c.ledBy(4, "events")[0]
				sent := c.batches("events", part, 0, 600)
				c.sleep(time.Minute)
				c.stop(5)
				sent = append(sent, c.batches("events", part, 600, 1400)...)
				c.createTopic("late", 4, tiered(nil)) // of which 5 does not hear either
				late := c.batches("late", 1, 0, 600)
				c.sleep(3 * time.Minute)
				epoch := c.leaderEpoch("events", part)
				c.crash(loseSome, 1, 2, 3, 4)
				c.wipe(1, 2, 3)

				c.voters = []int{5}
				further := try(c.recover(5, firn.RecoverOptions{})).orFail(t)
				lost := []kafka.BrokerID{1, 2, 3}
				_, err := c.recover(4, firn.RecoverOptions{Execute: true, Lost: lost})
				if err == nil || !strings.Contains(err.Error(), "process.roles=broker,controller") {
					t.Errorf("a broker becomes the only voter without a listener: %v", err)
				}
				c.voters = []int{4}
				longest := try(c.recover(4, firn.RecoverOptions{})).orFail(t)
				c.voters = []int{5}
				_, err = c.recover(5, firn.RecoverOptions{
					Execute: true, Lost: lost, Others: []string{longest.Position},
				})
				if err == nil || !strings.Contains(err.Error(), "recover that node") {
					t.Errorf("the log of 5 ends at %s, that of 4 at %s: %v", further.Position, longest.Position, err)
				}
				report := try(c.recover(5, firn.RecoverOptions{Execute: true, Lost: lost})).orFail(t)
				if len(report.Found) != 1 || report.Found[0].Partition != part || report.Found[0].End <= report.Found[0].Before {
					t.Errorf("found was %+v", report.Found)
				}
				c.begin(5, 4)
				c.bubble.brokers = []string{address(5)}
				expectSame(t, c.readTo("events", part, 0, int64(len(sent))), sent)
				if next := c.leaderEpoch("events", part); next < epoch+500 {
					t.Errorf("the leader epoch is %d, after %d", next, epoch)
				}
				if checkpoints == "60000" {
					expectSame(t, c.readTo("late", 1, 0, 560), late[:560]) // the sealed segments, which were in the bucket
				}
				sent = append(sent, c.batches("events", part, 2000, 600)...)
				c.sleep(time.Minute)
				expectSame(t, c.everything("events", part), sent)
			})
		})
	}
}
