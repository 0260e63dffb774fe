//go:build integration

package integration

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

// elect asks for an election of the leader of partition 0 of a topic.
func (c *cluster) elect(how kadm.ElectLeadersHow, topic string) error {
	c.t.Helper()
	var wanted kadm.TopicsSet
	wanted.Add(topic, 0)
	return try(c.admin().ElectLeaders(c.context(), how, wanted)).orFail(c.t)[topic][0].Err
}

// createOn makes a topic with one partition, on some nodes.
func (c *cluster) createOn(ids []int, name string, settings map[string]string) {
	c.t.Helper()
	var replicas []int32
	for _, id := range ids {
		replicas = append(replicas, int32(id))
	}
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	for key, value := range settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = 10_000, []kmsg.CreateTopicsRequestTopic{topic}
	client := c.client()
	defer client.Close()
	must(c.t, kerr.ErrorForCode(try(req.RequestWith(c.context(), client)).orFail(c.t).Topics[0].ErrorCode))
}

// rejectedBy sends a record to a node that cannot take it, and gives what it is told.
func (c *cluster) rejectedBy(id int, topic string) (reason string, code error) {
	c.t.Helper()
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(time.Now().UnixMilli(), nil, []byte("refused"))
	of := kmsg.NewProduceRequestTopic()
	of.Topic = topic
	of.TopicID = try(c.admin().ListTopics(c.context(), topic)).orFail(c.t)[topic].ID
	of.Partitions = []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.Topics = -1, 10_000, []kmsg.ProduceRequestTopic{of}
	client := c.client()
	defer client.Close()
	response := try(client.Broker(id).Request(c.context(), req)).orFail(c.t).(*kmsg.ProduceResponse)
	answer := response.Topics[0].Partitions[0]
	if answer.ErrorMessage != nil {
		reason = *answer.ErrorMessage
	}
	return reason, kerr.ErrorForCode(answer.ErrorCode)
}

// loseDiskOf has the leader of partition 0 of a topic lose its disks, and come back with empty ones.
func (c *cluster) loseDiskOf(topic string) (leader int) {
	c.t.Helper()
	leader = c.leaderOf(topic, 0)
	c.crash(loseAllUnsynced, leader)
	c.wipe(leader)
	c.begin(leader)
	return leader
}

// A broker comes back without its disks. Its partitions wait for the operator, who gives up what the bucket does not
// have. Then the history is there again, and new records come behind it.
func TestAPartitionGoesOnFromTheBucketAfterAnUncleanElection(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 1, tiered(nil))
		sent := c.batches("events", 0, 0, 600)
		c.sleep(10 * time.Minute)
		remote := c.offsetAt("events", 0, latestTiered) + 1
		if remote < 100 {
			t.Fatalf("the bucket has the records below %d only", remote)
		}
		epoch := c.leaderEpoch("events", 0)
		leader := c.loseDiskOf("events")
		c.sleep(5 * time.Minute)
		if _, metrics := c.get(leader, "/metrics"); !strings.Contains(metrics, "firn_retention_failures_total 0\n") {
			t.Error("retention fails at a partition that has no log")
		}
		if found := c.leaderOf("events", 0); found != -1 {
			t.Fatalf("node %d leads a partition whose records are lost, and nobody has said that it may", found)
		}
		if err := c.elect(kadm.ElectPreferredReplica, "events"); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
			t.Errorf("a clean election: %v", err)
		}
		reason, code := c.rejectedBy(leader, "events")
		if !errors.Is(code, kerr.KafkaStorageError) || !strings.Contains(reason, "add that directory again") ||
			strings.Contains(reason, "unclean") { // nobody has looked for the records yet
			t.Errorf("records are refused with %v: %s", code, reason)
		}
		must(t, c.elect(kadm.ElectLiveReplica, "events"))
		c.within(10*time.Second, "the partition has a leader", func() bool { return c.leaderOf("events", 0) == leader })
		if now := c.leaderEpoch("events", 0); now <= epoch {
			t.Errorf("the leader epoch goes from %d to %d", epoch, now)
		}
		expectSame(t, c.readTo("events", 0, 0, remote), sent[:remote])
		more := numbered("events", 0, 1000, 300, 100)
		client := c.client()
		defer client.Close()
		for batch := range slices.Chunk(more, 20) {
			c.produce(client, batch...)
		}
		if more[0].Offset != remote {
			t.Errorf("new records begin at %d, and the bucket ends at %d", more[0].Offset, remote)
		}
		c.sleep(10 * time.Minute)
		if now := c.offsetAt("events", 0, latestTiered) + 1; now <= remote {
			t.Errorf("the bucket has what is below %d, as before", now)
		}
		expectSame(t, c.readTo("events", 0, 0, remote+300), append(sent[:remote:remote], more...))
		if err := c.elect(kadm.ElectLiveReplica, "events"); !errors.Is(err, kerr.ElectionNotNeeded) {
			t.Errorf("an election with a leader: %v", err)
		}
		c.restart(leader)
		expectSame(t, c.readTo("events", 0, 0, remote+300), append(sent[:remote:remote], more...))
	})
}

// A broker loses the disk with its logs, and remembers what was on it. A topic that allows it goes on by itself, from the
// bucket or empty; another one waits. When the old disk is found again, what has begun anew is put aside.
func TestPartitionsOfALostDirectoryGoOnInAnother(t *testing.T) {
	inCluster(t, 2, 3, nil, func(c *cluster) {
		old, fresh := path.Join(dataDir, "old"), path.Join(dataDir, "fresh")
		c.member(1).settings = []string{"log.dirs=" + old}
		c.begin(1, 2, 3)
		unclean := "unclean.leader.election.enable"
		c.createOn([]int{1}, "tiered", tiered(map[string]string{unclean: "true"}))
		c.createOn([]int{1}, "local", map[string]string{unclean: "true", "remote.storage.enable": "false"})
		c.createOn([]int{1}, "held", nil)
		sent := map[string][]*kgo.Record{}
		for _, topic := range []string{"tiered", "local", "held"} {
			sent[topic] = c.batches(topic, 0, 0, 600)
		}
		c.sleep(10 * time.Minute)
		remote := c.offsetAt("tiered", 0, latestTiered) + 1
		restartWith := func(directories string) {
			c.stop(1)
			c.member(1).settings = []string{"log.dirs=" + directories}
			c.begin(1)
		}

		restartWith(fresh)
		for _, topic := range []string{"tiered", "local"} {
			c.within(10*time.Second, topic+" has a leader", func() bool { return c.leaderOf(topic, 0) == 1 })
		}
		if leader := c.leaderOf("held", 0); leader != -1 {
			t.Errorf("node %d leads a topic that does not allow it", leader)
		}
		sent["tiered"] = append(sent["tiered"][:remote:remote], c.batches("tiered", 0, 1000, 100)...)
		sent["local"] = c.batches("local", 0, 1000, 100)
		if first := sent["local"][0].Offset; first != 600 {
			t.Errorf("a topic without a tier goes on at %d, and its records ended at 600", first)
		}
		for _, directories := range []string{fresh, fresh + "," + old} {
			restartWith(directories)
			expectSame(t, c.readTo("tiered", 0, 0, remote+100), sent["tiered"])
			expectSame(t, c.readTo("local", 0, 600, 700), sent["local"])
		}
		expectSame(t, c.readTo("held", 0, 0, 600), sent["held"])
		strays := 0
		for _, name := range try(c.member(1).disks.Files.List(old)).orFail(t) {
			if strings.HasSuffix(name, "-stray") {
				strays++
			}
		}
		if strays != 2 {
			t.Errorf("%d folders were put aside, and two partitions have begun anew", strays)
		}
	})
}

// The offsets of groups come back without an operator: the bucket has them.
func TestGroupsGoOnAfterTheDiskOfTheirCoordinatorIsLost(t *testing.T) {
	inCluster(t, 3, 3, []string{"offsets.topic.num.partitions=6"}, func(c *cluster) {
		groups := c.withGroups()
		lost := groups.coordinators(c)["group-0"]
		c.crash(loseAllUnsynced, lost)
		c.wipe(lost)
		c.begin(lost)
		for partition := range int32(6) {
			c.within(time.Minute, "the groups have coordinators", func() bool {
				return c.leaderOf("__consumer_offsets", partition) > 0
			})
		}
		groups.expect(c, lost, "events")
		groups["group-0"] = 100
		groups.commit(c, lost, "events")
		c.restart(lost)
		groups.expect(c, lost, "events")
		c.sleep(3 * time.Minute)
		groups.expectInBucket(c)
	})
}
