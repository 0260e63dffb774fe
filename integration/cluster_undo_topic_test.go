//go:build integration

package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// besideUndoController plays a scenario at feature level 3 with the brokers 1 to 3. Node 4 keeps the metadata.
func besideUndoController(t *testing.T, body func(c *cluster)) {
	t.Helper()
	settings := []string{
		"firn.tier.gc.grace.ms=60000", "firn.tier.checkpoint.interval.ms=5000", "firn.tier.upload.deadline.ms=20000",
	}
	besideController(t, settings, body)
}

// deleteTopic deletes a topic and returns its id.
func (c *cluster) deleteTopic(name string) string {
	c.t.Helper()
	deleted := try(c.admin().DeleteTopic(c.context(), name)).orFail(c.t)
	return kafka.TopicID(deleted.ID).String()
}

func (c *cluster) deletedTopics() []view.DeletedTopic {
	c.t.Helper()
	var list view.Undo
	_, body := c.get(4, view.PathUndo)
	must(c.t, json.Unmarshal([]byte(body), &list))
	return list.Topics
}

func (c *cluster) undoTopic(name, document string) (undone view.UndoneTopic) {
	c.t.Helper()
	status, body := c.send(4, http.MethodPost, view.PathUndoTopic+"/"+name, document)
	if status != http.StatusOK {
		c.t.Fatalf("undo of %s with %s: %d %s", name, document, status, body)
	}
	must(c.t, json.Unmarshal([]byte(body), &undone))
	return undone
}

func (c *cluster) rejectsUndo(path, document string, want int, words string) {
	c.t.Helper()
	if status, body := c.send(4, http.MethodPost, path, document); status != want || !strings.Contains(body, words) {
		c.t.Fatalf("%s with %s: %d %s, want %d and %q", path, document, status, body, want, words)
	}
}

func (c *cluster) expectOffset(group, topic string, want int64) {
	c.t.Helper()
	offsets := try(c.admin().FetchOffsets(c.context(), group)).orFail(c.t)
	got := int64(-1)
	if offset, found := offsets.Lookup(topic, 0); found {
		got = offset.At
	}
	if got != want {
		c.t.Errorf("group %s has offset %d in %s, want %d", group, got, topic, want)
	}
}

// expectWholeAgain checks that a topic has exactly these records, also after more were written and on every replica.
func (c *cluster) expectWholeAgain(topic string, sent []*kgo.Record) {
	c.t.Helper()
	for _, record := range sent {
		record.Topic = topic
	}
	next := max(int64(len(sent)), c.ceilingOf(topic))
	added := c.batches(topic, 0, len(sent), 40)
	expectEqual(c.t, "offset of the first new record", added[0].Offset, next)
	expectSame(c.t, c.everything(topic, 0), slices.Concat(sent, added))
	c.within(time.Minute, "all replicas are in sync", func() bool {
		p := c.partition(topic)
		return len(p.ISR) == len(p.Replicas)
	})
}

// awaitNoLogs waits until no broker has a directory of partition 0 of a topic.
func (c *cluster) awaitNoLogs(topic string) {
	c.t.Helper()
	c.within(5*time.Minute, "the logs of "+topic+" are gone", func() bool {
		return !slices.ContainsFunc(c.running(), func(id int) bool {
			names, _ := c.members[id].disks.Files.List(c.config(c.members[id]).LogDirs[0])
			return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, topic+"-0") })
		})
	})
}

// Rows 1 and 3 of the design of undo.
func TestADeletedTopicComesBackBesideANewOneOfItsName(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", tiered(map[string]string{"max.message.bytes": "77777"}))
		first := c.batches("t", 0, 0, 500)
		c.standsAt("g", "t", 490)
		firstID := c.deleteTopic("t")
		if c.has(2, "t") {
			t.Error("clients still see the deleted topic")
		}
		c.sleep(time.Second)
		c.expectOffset("g", "t", -1)
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		second := c.batches("t", 0, 0, 30)
		c.standsAt("g", "t", 7)
		c.deleteTopic("t")
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		third := c.batches("t", 0, 0, 10)

		c.rejectsUndo(view.PathUndoTopic+"/t", "", http.StatusConflict, "--id")
		c.rejectsUndo(view.PathUndoTopic+"/t", fmt.Sprintf(`{"topic_id":%q}`, firstID), http.StatusConflict, "--as")
		c.rejectsUndo(view.PathUndoTopic+"/t", fmt.Sprintf(`{"topic_id":%q,"as":"a b"}`, firstID), http.StatusBadRequest, "a b")
		c.rejectsUndo(view.PathUndoTopic+"/other", "", http.StatusNotFound, "undo list")
		c.undoTopic("t", fmt.Sprintf(`{"topic_id":%q,"as":"first"}`, firstID))
		c.expectOffset("g", "first", 490)
		if id := try(c.admin().ListTopics(c.context(), "first")).orFail(t)["first"].ID; kafka.TopicID(id).String() != firstID {
			t.Errorf("the topic has id %s, want %s", id, firstID)
		}
		c.expectShown("first", "max.message.bytes", "77777", 1)
		c.expectWholeAgain("first", first)
		c.undoTopic("t", `{"as":"second"}`)
		c.expectOffset("g", "second", 7)
		c.expectWholeAgain("second", second)
		c.expectOffset("g", "t", -1)
		c.expectWholeAgain("t", third)
	})
}

func TestProducersAndTransactionsContinueAfterAnUndo(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", tiered(map[string]string{"internal.segment.bytes": "100000"}))
		committed, open := c.client(kgo.TransactionalID("committed")), c.client(kgo.TransactionalID("open"))
		must(t, open.BeginTransaction())
		c.produce(open, numbered("t", 0, 0, 5, 100)...)
		must(t, committed.BeginTransaction())
		sent := numbered("t", 0, 5, 300, 100)
		c.produce(committed, sent...)
		must(t, committed.EndTransaction(c.context(), kgo.TryCommit))
		c.sleep(time.Second)
		epoch := c.leaderEpoch("t", 0)
		c.deleteTopic("t")

		if p := c.undoTopic("t", "").Deleted.Partitions[0]; p.State != view.UndoComplete || p.Aborted != 1 || p.End != 307 {
			t.Errorf("the partition is %+v", p)
		}
		if now := c.leaderEpoch("t", 0); now <= epoch+3 {
			t.Errorf("the leader epoch went from %d to %d", epoch, now)
		}
		sent = append(sent, c.batches("t", 0, 305, 20)...)
		read := c.everything("t", 0, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		expectSame(t, slices.DeleteFunc(read, func(r *kgo.Record) bool { return r.Attrs.IsControl() }), sent)
		producers := try(c.admin().DescribeProducers(c.context(), nil)).orFail(t)["t"].Partitions[0].ActiveProducers
		id, _, err := committed.ProducerID(c.context())
		if must(t, err); producers[id].LastSequence != 299 && producers[id].ProducerEpoch == 0 || len(producers) != 3 {
			t.Errorf("the producers are %+v", producers)
		}
	})
}

// Row 8.
func TestTheLastRecordsOfADeletedTopicOutliveItsLeader(t *testing.T) {
	refuse := objectstore.Refuse()
	begin := func(c *cluster, replicas ...int) []*kgo.Record {
		c.createOn(replicas, "t", tiered(nil))
		sent := c.batches("t", 0, 0, 300)
		c.sleep(time.Minute)
		c.breakBucket(&refuse)
		sent = append(sent, c.batches("t", 0, 300, 400)...)
		c.standsAt("g", "t", 700)
		c.deleteTopic("t")
		c.sleep(time.Second)
		c.crash(loseNothing, 1)
		c.breakBucket(nil)
		return sent
	}
	t.Run("a follower uploads them", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			sent := begin(c, 1, 2, 3)
			c.sleep(30 * time.Second)
			if deleted := c.undoTopic("t", "").Deleted; deleted.Partitions[0].State != view.UndoComplete {
				t.Errorf("the topic is %+v", deleted)
			}
			c.expectOffset("g", "t", 700)
			c.begin(1)
			c.expectWholeAgain("t", sent)
		})
	})
	t.Run("the only replica uploads them after its restart", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			sent := begin(c, 1)
			c.rejectsUndo(view.PathUndoTopic+"/t", "", http.StatusConflict, "brokers [1]")
			c.begin(1)
			if deleted := c.undoTopic("t", "").Deleted; deleted.Partitions[0].State != view.UndoComplete {
				t.Errorf("the topic is %+v", deleted)
			}
			c.expectWholeAgain("t", sent)
		})
	})
	t.Run("or the loss is named", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			sent := begin(c, 1)
			c.sleep(30 * time.Second)
			listed := c.deletedTopics()[0]
			deleted := c.undoTopic("t", `{"accept_loss":true}`).Deleted
			end := deleted.Partitions[0].End
			moved := []view.MovedOffset{{Group: "g", Committed: 700, Restored: end}}
			if end == 0 || end > 300 || deleted.Partitions[0].State != view.UndoUploading || !slices.Equal(deleted.Moved, moved) ||
				!slices.Equal(listed.Moved, moved) {
				t.Fatalf("the topic is %+v, and was listed as %+v", deleted, listed)
			}
			c.expectOffset("g", "t", end)
			c.begin(1)
			c.moveReplicas("t", 0, 1)
			c.awaitReplicas("t", 0, 1)
			c.expectWholeAgain("t", sent[:end])
		})
	})
	t.Run("a replica that lost power says that some may be missing", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			c.createOn([]int{1}, "t", tiered(nil))
			sent := c.batches("t", 0, 0, 50)
			c.crash(loseAllUnsynced, 1)
			c.deleteTopic("t")
			c.begin(1)
			if p := c.undoTopic("t", "").Deleted.Partitions[0]; p.State != view.UndoUnsure {
				t.Errorf("the partition is %+v", p)
			}
			c.expectWholeAgain("t", sent)
		})
	})
}

// Row 7: broker 3 has the old log, and learns of the deletion and the undo only afterwards.
func TestABrokerThatMissedAnUndoDiscardsItsOldLog(t *testing.T) {
	for _, as := range []string{"t", "renamed"} {
		t.Run(as, func(t *testing.T) {
			besideUndoController(t, func(c *cluster) {
				c.createOn([]int{3}, "t", tiered(nil))
				sent := c.batches("t", 0, 0, 300)
				c.sleep(time.Minute)
				c.crash(loseNothing, 3)
				c.sleep(30 * time.Second)
				c.deleteTopic("t")
				end := c.undoTopic("t", fmt.Sprintf(`{"as":%q,"accept_loss":true}`, as)).Deleted.Partitions[0].End
				if end == 0 || end == 300 {
					t.Fatalf("the bucket ends at offset %d", end)
				}
				c.moveReplicas(as, 0, 4, 3)
				c.begin(3)
				c.awaitReplicas(as, 0, 4, 3)
				c.moveReplicas(as, 0, 3)
				c.awaitReplicas(as, 0, 3)
				c.expectWholeAgain(as, sent[:end])
				if as != "t" {
					c.awaitNoLogs("t")
				}
			})
		})
	}
	t.Run("while it is in the new ISR", func(t *testing.T) {
		besideUndoController(t, func(c *cluster) {
			c.createOn([]int{1, 2, 3}, "t", tiered(nil))
			sent := c.batches("t", 0, 0, 300)
			for range 4 { // each broker gets its turn
				away := c.partition("t").Replicas[1]
				if away == 4 {
					away = c.partition("t").Replicas[2]
				}
				c.crash(loseNothing, int(away))
				c.deleteTopic("t")
				c.undoTopic("t", "")
				c.begin(int(away))
				c.expectWholeAgain("t", sent)
				sent = c.read("t", 0, 0)
				c.create(4, fmt.Sprint("shift", len(sent)))
			}
		})
	})
}

// Row 6.
func TestADeletedTopicIsCollectedAfterItsDueTimeOrADrop(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		prefixes := map[string]string{}
		for name, settings := range map[string]map[string]string{
			"old": {"firn.undo.ms": "180000"}, "young": nil, "kept": {"firn.remote.delete": "false"},
			"off": {"firn.undo.ms": "0"}, "app-repartition": nil,
		} {
			c.createOn([]int{1, 2, 3}, name, tiered(settings))
			record := &kgo.Record{Topic: name, Value: []byte("v")}
			if name == "old" {
				record.Timestamp = time.Now().Add(-100 * time.Hour)
			}
			c.produce(c.client(), record)
			prefixes[name] = c.historyOf(name)
			c.deleteTopic(name)
		}
		expect := func(after time.Duration, want string) {
			t.Helper()
			c.sleep(after)
			var names []string
			for _, topic := range c.deletedTopics() {
				if names = append(names, topic.Topic); len(c.objects(prefixes[topic.Topic])) == 0 {
					t.Errorf("%s is listed, and has no objects", topic.Topic)
				}
			}
			if got := strings.Join(names, " "); got != want {
				t.Fatalf("the list has %q, want %q", got, want)
			}
		}
		expect(55*time.Second, "kept old young")
		c.awaitNoLogs("young")
		expect(10*time.Second, "kept old")
		c.rejectsUndo(view.PathUndoTopic+"/young", "", http.StatusNotFound, "young")
		c.restart(4)
		expect(90*time.Second, "kept old")
		expect(time.Minute, "kept")
		c.undoTopic("kept", "")
		c.deleteTopic("kept")
		c.rejectsUndo(view.PathUndoDrop+"/kept", "", http.StatusOK, `"kept"`)
		expect(90*time.Second, "")
		for name, prefix := range prefixes {
			if left := c.objects(prefix); len(left) > 0 {
				t.Errorf("the bucket still has %v of %s", left, name)
			}
		}
	})
}

// Row 9.
func TestDeletedTopicsComeAlongInARestore(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1, 2, 3}, "t", tiered(map[string]string{"firn.remote.delete": "false"}))
		kept := c.batches("t", 0, 0, 500)
		c.standsAt("g", "t", 499)
		keptID := c.deleteTopic("t")
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		c.batches("t", 0, 0, 20)
		prefix := c.historyOf("t")
		c.deleteTopic("t")
		c.createOn([]int{1, 2, 3}, "t", tiered(nil))
		c.createOn([]int{1, 2, 3}, "gone", tiered(nil))
		c.deleteTopic("gone")
		c.sleep(20 * time.Second)
		c.crash(loseAllUnsynced, 1, 2, 3, 4)
		c.wipe(1, 2, 3, 4)

		c.rejectsRestore(4, firn.RestoreOptions{Topics: []string{"gone"}, DryRun: true}, "firn undo topic")
		reported := c.restore(4, firn.RestoreOptions{}).DeletedTopics
		if len(reported) != 3 || !slices.ContainsFunc(reported, func(topic firn.RestoredTopic) bool {
			return topic.ID == keptID && topic.Partitions[0].End == 500
		}) {
			t.Errorf("the restore reports the deleted topics %+v", reported)
		}
		c.begin(1, 2, 3, 4)
		if listed := c.deletedTopics(); len(listed) != 3 {
			t.Fatalf("the list has %+v", listed)
		}
		c.sleep(3 * time.Minute)
		if left := c.objects(prefix); len(left) > 0 {
			t.Errorf("the bucket still has %v", left)
		}
		if deleted := c.undoTopic("t", `{"as":"kept"}`).Deleted; deleted.TopicID != keptID || deleted.LeftMs != -1 {
			t.Errorf("the topic is %+v", deleted)
		}
		c.expectOffset("g", "kept", 499)
		c.expectWholeAgain("kept", kept)
		if p := c.partition("kept"); len(p.Replicas) != 3 {
			t.Errorf("the partition is %+v", p)
		}
	})
}
