//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// keyed returns a record of topic t for KEY=VALUE, or for a word that is both. An empty value is a tombstone.
func keyed(text string) *kgo.Record {
	key, value, found := strings.Cut(text, "=")
	r := &kgo.Record{Topic: "t", Key: []byte(key)}
	if value != "" || !found {
		r.Value = []byte(text)
	}
	return r
}

// openInT begins a transaction with a batch for each word.
func (c *cluster) openInT(producer *kgo.Client, words string) {
	c.t.Helper()
	must(c.t, producer.BeginTransaction())
	for word := range strings.FieldsSeq(words) {
		c.produce(producer, keyed(word))
	}
}

// transactInT aborts one transaction and commits another.
func (c *cluster) transactInT(aborted, committed string) {
	c.t.Helper()
	producer := c.client(kgo.TransactionalID("p"))
	defer producer.Close()
	c.openInT(producer, aborted)
	must(c.t, producer.EndTransaction(c.context(), kgo.TryAbort))
	c.openInT(producer, committed)
	must(c.t, producer.EndTransaction(c.context(), kgo.TryCommit))
	c.sleep(time.Second)
}

func (c *cluster) committedWords() string {
	var words []string
	for _, r := range c.committedRecords("t") {
		if r.Value != nil {
			words = append(words, string(r.Value))
		}
	}
	return strings.Join(words, " ")
}

func (c *cluster) expectCommittedWords(when, want string) {
	c.t.Helper()
	expectEqual(c.t, "committed records "+when, c.committedWords(), want)
}

func (c *cluster) awaitUploadOfT() {
	c.t.Helper()
	end := c.endOf("t", 0)
	c.within(time.Minute, "the records are uploaded", func() bool { return c.tierOfT().End == end })
}

// withFastTier runs a scenario on topic t, whose replicas are the nodes 1 and 2 of four. Node 4 is the controller.
func withFastTier(t *testing.T, topic map[string]string, body func(c *cluster)) {
	besideController(t, []string{
		"firn.tier.gc.grace.ms=300000", "firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000",
	}, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", tiered(topic))
		c.configure(4, "t", "firn.remote.roll.ms=2000")
		body(c)
	})
}

func (c *cluster) restoreOnNode4() {
	c.t.Helper()
	c.crash(loseAllUnsynced, c.running()...)
	c.wipe(1, 2, 3, 4)
	c.restore(4, firn.RestoreOptions{})
	c.begin(1, 2, 3, 4)
}

func TestATransactionThatIsOpenDuringAReassignmentAndAnUndoOfRecordsCanBeAborted(t *testing.T) {
	withFastTier(t, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "2000"}, func(c *cluster) {
		c.transactInT("x1 x2", "a")
		c.awaitUploadOfT()
		producer := c.client(kgo.TransactionalID("p"), kgo.TransactionTimeout(5*time.Minute))
		c.openInT(producer, "x3 x4")
		c.produce(c.client(), keyed("b"))
		for _, start := range []int64{1, 6, 7} { // in an aborted transaction, in the open one, and above it
			must(t, c.deleteBelow(start))
		}
		c.moveReplicas("t", 0, 3, 4)
		c.within(time.Minute, "the new replicas lead", func() bool { return fmt.Sprint(c.partition("t").Replicas) == "[3 4]" })
		try(c.undoRecords()).orFail(t)
		stable := try(c.admin().ListCommittedOffsets(c.context(), "t")).orFail(t)["t"][0]
		expectEqual(t, "last stable offset", stable.Offset, 5)
		must(t, producer.EndTransaction(c.context(), kgo.TryAbort))
		c.transactInT("x5", "c")
		c.expectCommittedWords("on the new replicas", "a b c")
		c.awaitUploadOfT()
		c.awaitRows("web.t", 3)
		c.expectCommittedWords("in the bucket", "a b c")
	})
}

func TestAbortedRecordsStayInvisibleIfARestoreLosesTheirMarker(t *testing.T) {
	withFastTier(t, map[string]string{"internal.segment.bytes": "1000"}, func(c *cluster) {
		c.produce(c.client(), keyed("k=old"))
		producer := c.client(kgo.TransactionalID("p"))
		c.openInT(producer, "k=aborted")
		c.configure(4, "t", "firn.remote.roll.ms=3600000")
		for i := range 2 { // the marker is in the next segment
			c.produce(producer, keyed(fmt.Sprint(i, "=", strings.Repeat("x", 600))))
		}
		must(t, producer.EndTransaction(c.context(), kgo.TryAbort))
		c.sleep(20 * time.Second)
		c.restoreOnNode4()
		expectEqual(t, "restored end", c.endOf("t", 0), 3)
		c.configure(4, "t", "firn.remote.roll.ms=1000", "firn.undo.ms=0", "cleanup.policy=compact",
			"min.cleanable.dirty.ratio=0", "delete.retention.ms=1000")
		c.transactInT("k=again", "b=1 b=2")
		c.within(time.Minute, "the topic is compacted", func() bool { return !strings.Contains(c.committedWords(), "b=1") })
		c.expectCommittedWords("after the compaction", "k=old b=2")
	})
}

func TestNoUndoBringsBackAKeyWhoseTombstoneWasCompacted(t *testing.T) {
	withFastTier(t, map[string]string{
		"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "1000",
	}, func(c *cluster) {
		client := c.client()
		c.produce(client, keyed("gone=1"), keyed("kept=1"), keyed("new=1"))
		c.awaitUploadOfT()
		must(t, c.deleteBelow(3))
		c.produce(client, keyed("gone="), keyed("new=2"))
		c.within(2*time.Minute, "the tombstone is removed", func() bool { return len(c.committedRecords("t")) == 1 })
		try(c.undoRecords()).orFail(t)
		c.expectCommittedWords("after the undo of records", "kept=1 new=2")

		c.configure(4, "t", "remote.log.copy.disable=true", "local.retention.ms=-2")
		c.produce(client, keyed("kept="), keyed("last=1"))
		c.sleep(30 * time.Second)
		c.deleteTopic("t")
		c.undoTopic("t", "")
		c.configure(4, "t", "remote.log.copy.disable=false")
		c.within(2*time.Minute, "the topic is compacted", func() bool { return len(c.committedRecords("t")) == 2 })
		c.expectCommittedWords("after the undo of the topic", "new=2 last=1")
	})
}

func TestAnUndoOfRecordsListsAShareGroupAndDoesNotMoveIt(t *testing.T) {
	withFastTier(t, nil, func(c *cluster) {
		c.batches("t", 0, 0, 20)
		c.answers(c.client(), resetOfQueue("t", 0))
		must(t, c.deleteBelow(15))
		c.acceptQueued("t", 5).Close()
		shown := try(c.undoRecords()).orFail(t)
		expectEqual(t, "groups that skipped records", shown.Skipped, []hidden.Skip{{Group: "q", To: 15}})
		c.expectQueueAt("t", 20, 0)
		c.answers(c.client(), resetOfQueue("t", 0))
		c.acceptQueued("t", 20).Close()
	})
}

func TestATableAndAShareGroupGetTheNewRecordsAfterALossyUndo(t *testing.T) {
	withFastTier(t, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "2000"}, func(c *cluster) {
		c.batches("t", 0, 0, 20)
		c.awaitUploadOfT()
		for _, id := range c.running() {
			c.members[id].bucket.SetRules(objectstore.Rule{When: segmentPuts(), Then: objectstore.Refuse()})
		}
		c.batches("t", 0, 20, 20)
		c.answers(c.client(), resetOfQueue("t", 0))
		c.acceptQueued("t", 40).Close()
		c.awaitRows("web.t", 40)
		c.deleteTopic("t")
		c.undoTopic("t", `{"accept_loss":true}`)
		c.breakBucket(nil)
		ceiling := c.tierOfT().Ceiling
		c.batches("t", 0, 20, 30)
		expectEqual(t, "end", c.endOf("t", 0), ceiling+30)
		c.acceptQueued("t", 30).Close()
		c.awaitRows("web.t", 70)
	})
}

func TestATopicThatIsDeletedOrRestoredDuringAReassignmentKeepsItsRecordsAndReplicationFactor(t *testing.T) {
	withFastTier(t, nil, func(c *cluster) {
		sent := c.batches("t", 0, 0, 40)
		beginMove := func() {
			c.stop(3)
			c.moveReplicas("t", 0, 3, 4)
			c.sleep(10 * time.Second)
			expectEqual(t, "reassignments", len(c.underWay(4)), 1)
		}
		expectWhole := func() {
			c.sleep(20 * time.Second)
			expectSame(t, c.read("t", 0, 0), sent)
			p := c.partition("t")
			expectEqual(t, "replicas and ISR", []int{len(p.Replicas), len(p.ISR)}, []int{2, 2})
		}
		beginMove()
		sent = append(sent, c.batches("t", 0, 40, 20)...)
		c.deleteTopic("t")
		c.undoTopic("t", "")
		c.begin(3)
		expectWhole()
		beginMove()
		c.restoreOnNode4()
		expectWhole()
	})
}

func TestTheRegistryIgnoresAbortedSchemasAndFollowsAnUndoOfItsTopic(t *testing.T) {
	withFastTier(t, nil, func(c *cluster) {
		c.createOn([]int{1}, schemasTopic, map[string]string{"remote.storage.enable": "true", "cleanup.policy": "compact"})
		producer := c.client(kgo.TransactionalID("p"))
		for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			must(t, producer.BeginTransaction())
			c.produce(producer, &kgo.Record{
				Topic: schemasTopic, Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"s%d","version":1,"magic":1}`, i),
				Value: fmt.Appendf(nil, `{"id":%d,"schema":"\"int\""}`, i+1),
			})
			must(t, producer.EndTransaction(c.context(), end))
		}
		c.serveRegistry(3)
		c.restart(3)
		c.expectSubjects(3, "s0")
		c.registersAs(3, "b", 2)
		c.configure(4, schemasTopic, "firn.registry.managed=false")
		c.deleteTopic(schemasTopic)
		c.sleep(2 * time.Second)
		c.expectSubjects(3)
		c.undoTopic(schemasTopic, "")
		c.sleep(2 * time.Second)
		c.expectSubjects(3, "b", "s0")
		c.registersAs(3, "c", 3)
	})
}

func TestATopicThatComesBackUnderAnotherNameHasTheACLsOfThatName(t *testing.T) {
	underACLs(t, func(c *cluster) {
		c.settings = append(c.settings, "firn.http.security.listener=USERS")
		c.restart(1)
		c.httpLogin = "alice:of-a-test@"
		c.createTopic("t", 1, tiered(map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000"}))
		c.batches("t", 0, 0, 20)
		c.awaitRows("web.t", 20)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t", "ALLOW alice ALTER CLUSTER kafka-cluster"))
		c.deleteTopic("t")
		if status, body := c.send(1, "POST", view.PathUndoTopic+"/t", `{"as":"secret"}`); status != 200 {
			t.Fatal(status, body)
		}
		c.batches("secret", 0, 20, 20)
		c.awaitRows("web.t", 40)
		topic := try(c.admin().ListTopics(c.context(), "secret")).orFail(t)["secret"]
		alice, names := c.aliceAt(1), apitest.Names{Topic: "secret", TopicID: kafka.TopicID(topic.ID)}
		c.answers(alice.Broker(int(topic.Partitions[0].Leader)), names.Request(wire.KeyFetch), kafka.TopicAuthorizationFailed)

		const load = "GET /iceberg/v1/namespaces/web/tables/t"
		c.expectResponse(1, load, 404)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC secret"))
		c.expectResponse(1, load, 200)
	})
}

func TestDeadLettersNeedAnEnabledTopicButNoPermissionOnIt(t *testing.T) {
	underACLs(t, func(c *cluster) {
		c.createTopic("t", 1, nil)
		c.createTopic("dlq.t", 1, nil)
		c.configureWorkers("errors.deadletterqueue.topic.name", "dlq.t")
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t", "ALLOW alice READ GROUP workers"))
		alice := c.aliceAt(1, kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"))
		defer alice.Close()
		for letters := range int64(2) {
			c.batches("t", 0, int(letters), 1)
			alice.PollFetches(c.context()).Records()[0].Ack(kgo.AckReject)
			must(t, alice.FlushAcks(c.context()))
			c.sleep(3 * time.Second)
			expectEqual(t, "dead letters", c.endOf("dlq.t", 0), letters)
			c.configure(1, "dlq.t", "errors.deadletterqueue.group.enable=true")
			c.sleep(time.Second)
		}
		if _, err := kadm.NewClient(alice).ListEndOffsets(c.context(), "dlq.t"); err == nil {
			t.Error("alice can describe the dead-letter topic")
		}
	})
}
