//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// withOneVoter runs the controller 1 and the broker 4. Hidden records are due after 5 minutes.
func withOneVoter(t *testing.T, body func(c *cluster)) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=300000",
	}
	inCluster(t, 1, 0, settings, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		body(c)
	})
}

// loseTheVoter waits for a checkpoint, destroys node 1, and recovers the stopped node 4.
func (c *cluster) loseTheVoter(alsoLost ...kafka.BrokerID) *firn.RecoverReport {
	c.sleep(10 * time.Second)
	c.crash(loseAllUnsynced, 1)
	return c.recoverNode4(alsoLost...)
}

// recoverNode4 is loseTheVoter for a node 1 that has stopped.
func (c *cluster) recoverNode4(alsoLost ...kafka.BrokerID) *firn.RecoverReport {
	c.wipe(1)
	c.voters, c.brokers = []int{4}, []string{address(4)}
	report := try(c.recover(4, firn.RecoverOptions{Execute: true, Lost: append(alsoLost, 1)})).orFail(c.t)
	c.begin(4)
	return report
}

func TestMissedUndoAndSecondDeletionKeepTheLaterDueTime(t *testing.T) {
	for _, second := range []int64{70, 71} {
		t.Run(fmt.Sprint(second), func(t *testing.T) {
			withOneVoter(t, func(c *cluster) {
				c.createOn([]int{1, 4}, "t", tiered(nil))
				sent := c.batches("t", 0, 0, 100)
				c.sleep(10 * time.Second)
				must(t, c.deleteBelow(70))
				c.sleep(4 * time.Minute)
				c.createOn([]int{1}, "other", tiered(nil))
				c.batches("other", 0, 0, 10) // its upload records the elapsed time
				c.sleep(10 * time.Second)
				c.stop(4)
				topic, _ := c.inspect(1).Image().Topic("t")
				try(c.inspect(1).Hidden().Show(c.context(), topic)).orFail(t)
				c.sleep(5 * time.Second)
				must(t, c.deleteBelow(second))
				c.loseTheVoter()
				c.sleep(2 * time.Minute)
				try(c.undoRecords()).orFail(t)
				expectSame(t, c.read("t", 0, 0), sent)
			})
		})
	}
}

func TestMissedNewPartitionsComeBackFromTheBucket(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(nil))
		c.batches("t", 0, 0, 100)
		c.sleep(10 * time.Second)
		c.stop(4)
		must(t, try(c.admin().UpdatePartitions(c.context(), 2, "t")).orFail(t).Error())
		c.sleep(5 * time.Second)
		sent := c.batches("t", 1, 0, 100)
		c.sleep(20 * time.Second)
		topic, _ := c.inspect(1).Image().Topic("t")
		expectEqual(t, "remote end", topic.Partitions[1].Tier.End, 100)
		c.loseTheVoter()
		if n := len(c.topicT().Partitions); n != 2 {
			t.Fatalf("the topic has %d partitions, want 2", n)
		}
		sent = append(sent, c.batches("t", 1, 100, 20)...)
		expectSame(t, c.everything("t", 1), sent)
	})
}

func TestMissedChangesOfALocalTopicAreKept(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(2, 3)
		c.createOn([]int{2, 4}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "300000"})
		sent := c.batches("t", 0, 0, 100)
		c.stop(2, 4)
		c.configure(1, "t", "retention.ms=-1", "leader.replication.throttled.replicas=0:1")
		must(t, try(c.admin().UpdatePartitions(c.context(), 2, "t")).orFail(t).Error())
		c.stop(3)
		c.wipe(3)
		c.loseTheVoter(3)
		c.begin(2)
		c.sleep(10 * time.Minute)
		expectSame(t, c.read("t", 0, 0), sent)
		expectEqual(t, "ISR of the new partition", len(c.topicT().Partitions[1].ISR), 2)
		expectEqual(t, "throttled replicas", c.topicT().Configs["leader.replication.throttled.replicas"], "")
	})
}

func TestMissedEnablingOfTieredStorageKeepsTheRecords(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1}, "t", map[string]string{"remote.storage.enable": "false", "retention.ms": "-1"})
		sent := c.batches("t", 0, 0, 100)
		c.stop(4)
		c.configure(1, "t", "remote.storage.enable=true")
		c.sleep(20 * time.Second)
		c.loseTheVoter()
		c.sleep(10 * time.Minute)
		if tier := c.tierOfT(); tier.ShownStart() != 0 || tier.End != 100 {
			t.Fatalf("the tier state is %+v, want the offsets [0, 100)", tier)
		}
		expectSame(t, c.read("t", 0, 0), sent)
	})
}

// The bucket has 40 records, and 70 are hidden.
func TestMissedDeletionWithAShortReplica(t *testing.T) {
	for _, has := range []int{20, 60, 100} {
		for _, drop := range []bool{false, true} {
			t.Run(fmt.Sprint(has, " drop ", drop), func(t *testing.T) {
				withOneVoter(t, func(c *cluster) {
					c.createOn([]int{1, 4}, "t", tiered(map[string]string{"min.insync.replicas": "1"}))
					var sent []*kgo.Record
					for len(sent) < 100 {
						sent = append(sent, c.batches("t", 0, len(sent), 20)...)
						c.sleep(10 * time.Second)
						if len(sent) == 40 {
							c.configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
						}
						if len(sent) == has {
							c.stop(4)
						}
					}
					must(t, c.deleteBelow(70))
					if drop {
						topic, _ := c.inspect(1).Image().Topic("t")
						try(c.inspect(1).Hidden().Drop(c.context(), topic)).orFail(t)
					}
					c.loseTheVoter()
					added := c.batches("t", 0, 100, 40)
					c.sleep(time.Minute)
					expectSame(t, c.read("t", 0, added[0].Offset), added)
					if drop {
						expectEqual(t, "log start offset", c.offsetAt("t", 0, earliest), 70)
						return
					}
					try(c.undoRecords()).orFail(t)
					expectSame(t, c.everything("t", 0), append(sent[:max(has, 40)], added...))
				})
			})
		}
	}
}

// An upload arrives but is never committed. The log start offset moves into it, and the next leader uploads from there.
func TestMissedCommitOfAnUploadAcrossTheLogStartDoesNotEndARestore(t *testing.T) {
	faults := map[string]objectstore.Fault{"arrives": objectstore.LoseAnswer(), "refused": objectstore.Refuse()}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			settings := []string{
				"firn.tier.checkpoint.interval.ms=600000", "firn.tier.roll.ms=5000", "firn.tier.merge.bytes=0",
			}
			inCluster(t, 1, 0, settings, func(c *cluster) {
				c.voters, c.brokers = []int{4}, []string{address(4)}
				c.begin(1, 2, 4)
				c.createOn([]int{1, 2}, "t", map[string]string{
					"remote.storage.enable": "true", "firn.undo.ms": "0", "min.insync.replicas": "1",
				})
				sent := c.batches("t", 0, 0, 100)
				c.within(time.Minute, "an upload", func() bool { return c.tierOfT().End == 100 })
				c.stop(2) // it catches up later, so its segments end at other offsets
				c.members[1].bucket.SetRules(objectstore.Rule{When: objectstore.On(objectstore.OpPut), Then: fault})
				sent = append(sent, c.batches("t", 0, 100, 40)...)
				c.sleep(10 * time.Second)
				c.members[1].bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
				sent = append(sent, c.batches("t", 0, 140, 20)...)
				c.begin(2)
				c.within(time.Minute, "a full ISR", func() bool { return len(c.topicT().Partitions[0].ISR) == 2 })
				c.createOn([]int{2}, "other", tiered(nil))
				c.batches("other", 0, 0, 600) // the first upload after a restart causes a checkpoint
				c.sleep(3 * time.Second)
				must(t, c.deleteBelow(120))
				c.crash(loseNothing, 1)
				c.within(time.Minute, "node 2 uploads", func() bool { return c.tierOfT().End == 160 })
				sent = append(sent, c.batches("t", 0, 160, 40)...)
				c.within(time.Minute, "node 2 uploads again", func() bool { return c.tierOfT().End == 200 })
				c.crash(loseAllUnsynced, 2, 4)
				c.wipe(1, 2, 4)
				c.restore(4, firn.RestoreOptions{})
				c.begin(4)
				if tier := c.tierOfT(); tier.End != 200 {
					t.Fatalf("restored the offsets [%d, %d), want [120, 200)", tier.Start, tier.End)
				}
				expectSame(t, c.read("t", 0, 120), sent[120:])
			})
		})
	}
}

// Only the hold keeps the hidden records, which are overdue.
func TestMissedHoldKeepsOverdueRecords(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{1, 4}, "t", tiered(nil))
		c.batches("t", 0, 0, 40)
		c.sleep(10 * time.Second)
		c.configure(1, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
		c.batches("t", 0, 40, 60)
		c.stop(4)
		must(t, c.deleteBelow(70))
		c.configure(1, "t", "firn.hold=true")
		c.sleep(10 * time.Minute)
		c.createOn([]int{1}, "other", tiered(nil))
		c.batches("other", 0, 0, 10) // its upload records the elapsed time
		c.sleep(10 * time.Second)
		c.configure(1, "t", "max.message.bytes=2000000") // the next checkpoint describes the topic again
		c.loseTheVoter()
		c.sleep(time.Minute)
		if start := c.tierOfT().Start; start != 0 {
			t.Errorf("the held records below offset %d were removed", start)
		}
	})
}
