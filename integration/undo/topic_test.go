//go:build integration

package undo

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// awaitNoLogs waits until no broker has a directory of partition 0 of a topic.
func awaitNoLogs(c *testbed.Cluster, topic string) {
	c.Helper()
	c.Within(5*time.Minute, "the logs of "+topic+" are gone", func() bool {
		return !slices.ContainsFunc(c.Running(), func(id int) bool {
			names, _ := c.Members[id].Disks.Files.List(c.Members[id].Config().LogDirs[0])
			return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, topic+"-0") })
		})
	})
}

// Undo of a topic and transactions: open ones are aborted in the topic and cannot continue there, and producers keep
// their sequence numbers.
func TestProducersAndTransactionsContinueAfterAnUndo(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(map[string]string{"internal.segment.bytes": "100000"}))
		committed, open := c.Client(kgo.TransactionalID("committed")), c.Client(kgo.TransactionalID("open"))
		testbed.Must(t, open.BeginTransaction())
		c.Produce(open, testbed.Numbered("t", 0, 0, 5, 100)...)
		testbed.Must(t, committed.BeginTransaction())
		sent := testbed.Numbered("t", 0, 5, 300, 100)
		c.Produce(committed, sent...)
		testbed.Must(t, committed.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.Sleep(time.Second)
		epoch := c.LeaderEpoch("t", 0)
		c.DeleteTopic("t")

		if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.State != view.UndoComplete || p.Aborted != 1 || p.End != 307 {
			t.Errorf("the partition is %+v", p)
		}
		if now := c.LeaderEpoch("t", 0); now <= epoch+3 {
			t.Errorf("the leader epoch went from %d to %d", epoch, now)
		}
		sent = append(sent, c.ProduceBatches("t", 0, 305, 20)...)
		read := c.ReadAll("t", 0, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		testbed.ExpectSame(t, slices.DeleteFunc(read, func(r *kgo.Record) bool { return r.Attrs.IsControl() }), sent)
		producers := testbed.Try(c.Admin().DescribeProducers(c.Ctx(), nil)).OrFail(t)["t"].Partitions[0].ActiveProducers
		id, _, err := committed.ProducerID(c.Ctx())
		testbed.Must(t, err)
		if producers[id].LastSequence != 299 && producers[id].ProducerEpoch == 0 || len(producers) != 3 {
			t.Errorf("the producers are %+v", producers)
		}
	})
}

// Row 8.
//
// Undo of a topic and leader crash: every record that was acknowledged with acks=all comes back, or the undo names the
// offset from which records may be missing.
func TestTheLastRecordsOfADeletedTopicOutliveItsLeader(t *testing.T) {
	refuse := objectstoretest.Refuse()
	begin := func(c *testbed.Cluster, replicas ...int) []*kgo.Record {
		c.CreateOn(replicas, "t", testbed.Tiered(nil))
		sent := c.ProduceBatches("t", 0, 0, 300)
		c.Sleep(time.Minute)
		c.BreakBucket(&refuse)
		sent = append(sent, c.ProduceBatches("t", 0, 300, 400)...)
		c.CommitOffsets("g", "t", 700)
		c.DeleteTopic("t")
		c.Sleep(time.Second)
		c.Crash(machine.LoseNothing, 1)
		c.BreakBucket(nil)
		return sent
	}
	t.Run("a follower uploads them", func(t *testing.T) {
		testbed.BesideUndoController(t, func(c *testbed.Cluster) {
			sent := begin(c, 1, 2, 3)
			c.Sleep(30 * time.Second)
			if deleted := c.UndoTopic("t", "").Deleted; deleted.Partitions[0].State != view.UndoComplete {
				t.Errorf("the topic is %+v", deleted)
			}
			c.ExpectOffset("g", "t", 700)
			c.Begin(1)
			expectWholeAgain(c, "t", sent)
		})
	})
	t.Run("the only replica uploads them after its restart", func(t *testing.T) {
		testbed.BesideUndoController(t, func(c *testbed.Cluster) {
			sent := begin(c, 1)
			rejectsUndo(c, view.PathUndoTopic+"/t", "", http.StatusConflict, "brokers [1]")
			c.Begin(1)
			if deleted := c.UndoTopic("t", "").Deleted; deleted.Partitions[0].State != view.UndoComplete {
				t.Errorf("the topic is %+v", deleted)
			}
			expectWholeAgain(c, "t", sent)
		})
	})
	t.Run("or the loss is named", func(t *testing.T) {
		testbed.BesideUndoController(t, func(c *testbed.Cluster) {
			sent := begin(c, 1)
			c.Sleep(30 * time.Second)
			listed := c.DeletedTopics()[0]
			deleted := c.UndoTopic("t", `{"accept_loss":true}`).Deleted
			end := deleted.Partitions[0].End
			moved := []view.MovedOffset{{Group: "g", Committed: 700, Restored: end}}
			if end == 0 || end > 300 || deleted.Partitions[0].State != view.UndoUploading || !slices.Equal(deleted.Moved, moved) ||
				!slices.Equal(listed.Moved, moved) {
				t.Fatalf("the topic is %+v, and was listed as %+v", deleted, listed)
			}
			c.ExpectOffset("g", "t", end)
			c.Begin(1)
			c.MoveReplicas("t", 0, 1)
			c.AwaitReplicas("t", 0, 1)
			expectWholeAgain(c, "t", sent[:end])
		})
	})
	t.Run("a replica that lost power says that some may be missing", func(t *testing.T) {
		testbed.BesideUndoController(t, func(c *testbed.Cluster) {
			c.CreateOn([]int{1}, "t", testbed.Tiered(nil))
			sent := c.ProduceBatches("t", 0, 0, 50)
			c.Crash(machine.LoseAllUnsynced, 1)
			c.DeleteTopic("t")
			c.Begin(1)
			if p := c.UndoTopic("t", "").Deleted.Partitions[0]; p.State != view.UndoUnsure {
				t.Errorf("the partition is %+v", p)
			}
			expectWholeAgain(c, "t", sent)
		})
	})
}

// Row 7: broker 3 has the old log, and learns of the deletion and the undo only afterwards.
func TestABrokerThatMissedAnUndoDiscardsItsOldLog(t *testing.T) {
	for _, as := range []string{"t", "renamed"} {
		t.Run(as, func(t *testing.T) {
			testbed.BesideUndoController(t, func(c *testbed.Cluster) {
				c.CreateOn([]int{3}, "t", testbed.Tiered(nil))
				sent := c.ProduceBatches("t", 0, 0, 300)
				c.Sleep(time.Minute)
				c.Crash(machine.LoseNothing, 3)
				c.Sleep(30 * time.Second)
				c.DeleteTopic("t")
				end := c.UndoTopic("t", fmt.Sprintf(`{"as":%q,"accept_loss":true}`, as)).Deleted.Partitions[0].End
				if end == 0 || end == 300 {
					t.Fatalf("the bucket ends at offset %d", end)
				}
				c.MoveReplicas(as, 0, 4, 3)
				c.Begin(3)
				c.AwaitReplicas(as, 0, 4, 3)
				c.MoveReplicas(as, 0, 3)
				c.AwaitReplicas(as, 0, 3)
				expectWholeAgain(c, as, sent[:end])
				if as != "t" {
					awaitNoLogs(c, "t")
				}
			})
		})
	}
	t.Run("while it is in the new ISR", func(t *testing.T) {
		testbed.BesideUndoController(t, func(c *testbed.Cluster) {
			c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
			sent := c.ProduceBatches("t", 0, 0, 300)
			for range 4 { // each broker gets its turn
				away := c.Partition("t").Replicas[1]
				if away == 4 {
					away = c.Partition("t").Replicas[2]
				}
				c.Crash(machine.LoseNothing, int(away))
				c.DeleteTopic("t")
				c.UndoTopic("t", "")
				c.Begin(int(away))
				expectWholeAgain(c, "t", sent)
				sent = c.Read("t", 0, 0)
				c.Create(4, fmt.Sprint("shift", len(sent)))
			}
		})
	})
}

// Row 6.
//
// Undo of a topic and garbage collection: nothing is deleted before the due time, and no undo succeeds after it.
func TestADeletedTopicIsCollectedAfterItsDueTimeOrADrop(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		prefixes := map[string]string{}
		for name, settings := range map[string]map[string]string{
			"old": {"firn.undo.ms": "180000"}, "young": nil, "kept": {"firn.remote.delete": "false"},
			"off": {"firn.undo.ms": "0"}, "app-repartition": nil,
		} {
			c.CreateOn([]int{1, 2, 3}, name, testbed.Tiered(settings))
			record := &kgo.Record{Topic: name, Value: []byte("v")}
			if name == "old" {
				record.Timestamp = time.Now().Add(-100 * time.Hour)
			}
			c.Produce(c.Client(), record)
			prefixes[name] = c.PrefixOf(name)
			c.DeleteTopic(name)
		}
		expect := func(after time.Duration, want string) {
			t.Helper()
			c.Sleep(after)
			var names []string
			for _, topic := range c.DeletedTopics() {
				names = append(names, topic.Topic)
				if len(c.Objects(prefixes[topic.Topic])) == 0 {
					t.Errorf("%s is listed, and has no objects", topic.Topic)
				}
			}
			if got := strings.Join(names, " "); got != want {
				t.Fatalf("the list has %q, want %q", got, want)
			}
		}
		expect(55*time.Second, "kept old young")
		awaitNoLogs(c, "young")
		expect(10*time.Second, "kept old")
		rejectsUndo(c, view.PathUndoTopic+"/young", "", http.StatusNotFound, "young")
		c.Restart(4)
		expect(90*time.Second, "kept old")
		expect(time.Minute, "kept")
		c.UndoTopic("kept", "")
		c.DeleteTopic("kept")
		rejectsUndo(c, view.PathUndoDrop+"/kept", "", http.StatusOK, `"kept"`)
		expect(90*time.Second, "")
		for name, prefix := range prefixes {
			if left := c.Objects(prefix); len(left) > 0 {
				t.Errorf("the bucket still has %v of %s", left, name)
			}
		}
	})
}

// Row 9.
//
// Undo of a topic and restore: the topic can still be brought back, and its wait starts again. If the undo came after
// the last checkpoint, the topic is deleted again, without the records written since. A topic that no checkpoint has is
// not restored, although its last records were uploaded.
func TestDeletedTopicsComeAlongInARestore(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(map[string]string{"firn.remote.delete": "false"}))
		kept := c.ProduceBatches("t", 0, 0, 500)
		c.CommitOffsets("g", "t", 499)
		keptID := c.DeleteTopic("t")
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 20)
		prefix := c.PrefixOf("t")
		c.DeleteTopic("t")
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.CreateOn([]int{1, 2, 3}, "gone", testbed.Tiered(nil))
		c.DeleteTopic("gone")
		c.Sleep(20 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1, 2, 3, 4)
		c.Wipe(1, 2, 3, 4)

		c.RejectsRestore(4, firn.RestoreOptions{Topics: []string{"gone"}, DryRun: true}, "firn undo topic")
		reported := c.Restore(4, firn.RestoreOptions{}).DeletedTopics
		if len(reported) != 3 || !slices.ContainsFunc(reported, func(topic firn.RestoredTopic) bool {
			return topic.ID == keptID && topic.Partitions[0].End == 500
		}) {
			t.Errorf("the restore reports the deleted topics %+v", reported)
		}
		c.Begin(1, 2, 3, 4)
		if listed := c.DeletedTopics(); len(listed) != 3 {
			t.Fatalf("the list has %+v", listed)
		}
		c.Sleep(3 * time.Minute)
		if left := c.Objects(prefix); len(left) > 0 {
			t.Errorf("the bucket still has %v", left)
		}
		if deleted := c.UndoTopic("t", `{"as":"kept"}`).Deleted; deleted.TopicID != keptID || deleted.LeftMs != -1 {
			t.Errorf("the topic is %+v", deleted)
		}
		c.ExpectOffset("g", "kept", 499)
		expectWholeAgain(c, "kept", kept)
		if p := c.Partition("kept"); len(p.Replicas) != 3 {
			t.Errorf("the partition is %+v", p)
		}
	})
}
