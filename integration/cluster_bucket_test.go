//go:build integration

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/tiering/objectstore"
)

// rejects checks that a node which was started gives up, and that its reason has these words.
func (c *cluster) rejects(id int, words ...string) {
	c.t.Helper()
	run := c.members[id].run
	select {
	case <-run.started:
	case <-time.After(time.Minute):
		c.t.Fatalf("node %d does not give up", id)
	}
	if run.err == nil {
		c.t.Fatalf("node %d serves", id)
	}
	c.members[id].run = nil
	for _, word := range words {
		if !strings.Contains(run.err.Error(), word) {
			c.t.Errorf("node %d does not say %q: %v", id, word, run.err)
		}
	}
}

// give gives nodes another object store; see member.store.
func (c *cluster) give(store string, ids ...int) {
	for _, id := range ids {
		c.member(id).store = store
	}
}

// Objects end in these: the one that proves that nodes share a bucket, and segments.
const (
	markerObject  = "/marker"
	segmentObject = ".seg"
)

// objects counts those of a bucket whose keys have an ending.
func objects(t *testing.T, bucket *objectstore.Memory, ending string) (count int) {
	t.Helper()
	must(t, bucket.List(t.Context(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.HasSuffix(object.Key, ending) {
			count++
		}
		return nil
	}))
	return count
}

func TestANodeWithAnotherBucketIsRefused(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.give("s3://other", 3)
		c.start(1, 2, 3)
		c.rejects(3, "does not use the cluster's object store", "set firn.object.store")
		c.ready(1, 2)
		c.give("", 3)
		c.start(3)
		c.rejects(3, "it has none", "set firn.object.store")
		c.give(sharedStore, 3)
		c.begin(3)
		if found := objects(t, c.bucket, markerObject); found != 1 {
			t.Errorf("there are %d markers", found)
		}
		c.agree()

		// A restart with another URL needs proof again, and so does one of all nodes, whoever leads then.
		c.stop(3)
		c.give("s3://other", 3)
		c.start(3)
		c.rejects(3, "set firn.object.store")
		c.stop(1, 2)
		c.start(1, 3)
		c.ready(1)
		c.rejects(3, "set firn.object.store")
		c.give(sharedStore, 3)
		c.begin(2, 3)
		c.agree()
	})
}

// All nodes are stopped, and started on a copy of the bucket, which has the marker, too.
func TestAClusterMovesToACopyOfItsBucket(t *testing.T) {
	inCluster(t, 6, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createTopic("events", 1, tiered(nil))
		sent := c.batches("events", 0, 0, 600)
		c.eventually("history is in the bucket", func() bool { return objects(t, c.bucket, segmentObject) > 0 })
		c.stop(1, 2, 3)
		moved := c.bucket.Clone()
		for _, id := range []int{1, 2, 3} {
			c.give("s3://moved", id)
			c.member(id).disks.Bucket = moved
		}
		c.bucket = objectstore.NewMemory() // so that nothing can come from there
		c.begin(1, 2, 3)
		expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)
	})
}

// History 20, for all nodes at once: none needs the bucket to start again.
func TestAllNodesRestartWithoutTheBucket(t *testing.T) {
	for _, how := range []string{"stopped", "killed"} {
		t.Run(how, func(t *testing.T) {
			inCluster(t, 20, 3, nil, func(c *cluster) {
				c.begin(1, 2, 3)
				c.createTopic("events", 3, tiered(map[string]string{"local.retention.ms": "-2"}))
				sent := c.batches("events", 0, 0, 200)
				refuse := objectstore.Refuse()
				c.breakBucket(&refuse)
				if how == "stopped" {
					c.stop(1, 2, 3)
				} else {
					c.crash(loseAllUnsynced, 1, 2, 3)
				}
				begun := time.Now()
				c.begin(1, 2, 3)
				if took := time.Since(begun); took > 15*time.Second {
					t.Errorf("the nodes take %v to start", took)
				}
				expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)
				c.breakBucket(nil)
			})
		})
	}
}

// A node joins for the first time while the bucket is away: it waits, and joins once the bucket is back.
func TestANewNodeWaitsForTheBucket(t *testing.T) {
	inCluster(t, 2, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		refuse := objectstore.Refuse()
		c.breakBucket(&refuse)
		c.start(4)
		c.waits(4, time.Minute, "verify that the node uses the cluster's object store", "refused")
		c.start(4)
		c.breakBucket(nil)
		c.ready(4)
	})
}

// expectNoTier checks that every way to give a topic remote storage is refused with the way out, whichever node is
// asked.
func (c *cluster) expectNoTier(topic string) {
	c.t.Helper()
	value := "true"
	wanted := map[string]*string{"remote.storage.enable": &value}
	for _, id := range c.running() {
		admin := kadm.NewClient(c.clientOf(id))
		alter := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: &value}}
		created, err := admin.CreateTopic(c.context(), 1, 1, wanted, "tiered")
		text := created.ErrMessage
		if err == nil || !strings.Contains(text, "set firn.object.store") {
			c.t.Errorf("node %d has created a tiered topic: %v, %q", id, err, text)
		}
		for name, change := range map[string]func() (kadm.AlterConfigsResponses, error){
			"incremental": func() (kadm.AlterConfigsResponses, error) {
				return admin.AlterTopicConfigs(c.context(), alter, topic)
			},
			"of old clients": func() (kadm.AlterConfigsResponses, error) {
				return admin.AlterTopicConfigsState(c.context(), alter, topic)
			},
		} {
			answer := try(change()).orFail(c.t)[0]
			if answer.Err == nil || !strings.Contains(answer.ErrMessage, "set firn.object.store") {
				c.t.Errorf("node %d has made a topic tiered (%s): %v, %q", id, name, answer.Err, answer.ErrMessage)
			}
		}
	}
}

// Several nodes as from Kafka's own files have no object store. They run without a tier until each of them has got one.
func TestSeveralNodesWithoutAnObjectStoreHaveNoTier(t *testing.T) {
	inCluster(t, 3, 3, []string{"firn.remote.storage.default=true"}, func(c *cluster) {
		c.give("", 1, 2, 3)
		c.begin(1, 2, 3)
		c.createTopic("events", 3, nil)
		c.agree()
		config := try(c.admin().DescribeTopicConfigs(c.context(), "events")).orFail(t)[0].Configs
		if i := slices.IndexFunc(config, func(c kadm.Config) bool { return c.Key == "remote.storage.enable" }); i < 0 ||
			config[i].MaybeValue() != "false" {
			t.Errorf("the new topic has remote storage: %v", config)
		}
		c.expectNoTier("events")
		c.sleep(10 * time.Minute)
		for _, id := range c.running() {
			if found := objects(t, c.member(id).disks.Bucket, ""); found != 0 {
				t.Errorf("node %d has put %d objects into its folder", id, found)
			}
		}
		for _, id := range []int{1, 2, 3} {
			c.give(sharedStore, id)
			c.restart(id)
		}
		c.createTopic("tiered", 3, tiered(nil))
		sent := c.batches("tiered", 1, 0, 600)
		c.eventually("history is in the bucket", func() bool { return objects(t, c.bucket, segmentObject) > 0 })
		expectSame(t, c.readTo("tiered", 1, 0, int64(len(sent))), sent)
	})
}

// A single node puts no marker into its bucket before others join.
func TestASingleNodeGetsAMarkerWithItsCompany(t *testing.T) {
	inCluster(t, 4, 3, nil, func(c *cluster) {
		c.voters = []int{1}
		c.begin(1)
		c.createTopic("events", 1, tiered(nil))
		sent := c.batches("events", 0, 0, 600)
		c.eventually("history is in the bucket", func() bool { return objects(t, c.bucket, segmentObject) > 0 })
		c.stop(1)
		c.voters = []int{1, 2, 3}
		c.begin(1)
		if found := objects(t, c.bucket, markerObject); found != 0 {
			t.Errorf("a node alone has put %d markers", found)
		}
		c.give("s3://other", 2)
		c.start(2)
		c.rejects(2, "set firn.object.store")
		c.give(sharedStore, 2)
		c.begin(2, 3)
		if found := objects(t, c.bucket, markerObject); found != 1 {
			t.Errorf("there are %d markers", found)
		}
		expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)
	})
}

// The history of a single node may lie in a folder of its own: others join once it is in a store that they see.
func TestNobodyJoinsANodeWithHistoryInItsFolder(t *testing.T) {
	inCluster(t, 5, 3, nil, func(c *cluster) {
		c.voters = []int{1}
		c.give("", 1)
		c.begin(1)
		c.createTopic("events", 1, tiered(nil))
		sent := c.batches("events", 0, 0, 600)
		folder := c.member(1).disks.Bucket
		c.eventually("history is in the folder", func() bool { return objects(t, folder, segmentObject) > 0 })
		c.stop(1)
		c.voters = []int{1, 2, 3}
		c.begin(1)
		c.start(2)
		c.rejects(2, "(such as events) in a local directory", "firn tier copy --to URL")
		c.restart(1)
		before := objects(t, folder, segmentObject)
		sent = append(sent, c.batches("events", 0, 600, 600)...)
		c.eventually("the node goes on by itself", func() bool { return objects(t, folder, segmentObject) > before })
		expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)

		c.stop(1)
		c.bucket = folder.Clone()
		c.give(sharedStore, 1)
		c.begin(1)
		c.begin(2, 3)
		expectSame(t, c.readTo("events", 0, 0, int64(len(sent))), sent)
	})
}
