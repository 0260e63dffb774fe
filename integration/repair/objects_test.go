//go:build integration

package repair

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

// withObjects runs a scenario in which topic t has 300 records in three objects, and on the disks of brokers 1 to 3.
func withObjects(t *testing.T, body func(c objectCluster, sent []*kgo.Record)) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, sent []*kgo.Record) { body(objectCluster{c}, sent) })
}

type objectCluster struct{ *testbed.Cluster }

func (c objectCluster) object(key string) []byte {
	data := make([]byte, testbed.Try(c.Bucket.Stat(c.Ctx(), key)).OrFail(c.T).Size)
	testbed.Try(c.Bucket.Get(c.Ctx(), key, 0, data)).OrFail(c.T)
	return data
}

func (c objectCluster) tail(key string) *segment.Tail {
	return testbed.Try(segment.ReadTail(c.Ctx(), c.Bucket, key, int64(len(c.object(key))), 0)).OrFail(c.T)
}

// damage returns the intact object.
func (c objectCluster) damage(key, how string) []byte {
	intact := c.object(key)
	testbed.Must(c.T, c.Bucket.Delete(c.Ctx(), key))
	switch data := bytes.Clone(intact); how {
	case "corrupt":
		data[70] ^= 1
		c.PutObject(key, data)
	case "short":
		c.PutObject(key, data[:len(data)/2])
	}
	return intact
}

func (c objectCluster) verify() {
	c.Member(4).Post(view.PathVerify+"?depth=data", "")
	c.Sleep(time.Second)
}

func (c objectCluster) localStart(id int) int64 {
	replica, _ := c.Inspect(id).Replica(kafka.TopicIDPartition{ID: c.TopicT().ID})
	return replica.LocalStart
}

func (c objectCluster) awaitLocalStart(want int64, ids ...int) {
	c.Helper()
	for _, id := range ids {
		c.Eventually(fmt.Sprint("the local start on broker ", id), func() any { return c.localStart(id) }, want)
	}
}

// evict has local retention delete all records, so that only the bucket can serve them.
func (c objectCluster) evict() {
	c.Helper()
	c.Configure(4, "t", "local.retention.ms=1")
	for _, id := range c.Partition("t").Replicas {
		c.awaitLocalStart(c.EndOf("t", 0), int(id))
	}
}

func (c objectCluster) expectNoDamage() {
	c.Helper()
	if findings := c.Findings(4); strings.Contains(findings, "objects_") {
		c.Errorf("health reports %s", findings)
	}
}

// inject applies a fault to the matching requests of all nodes, also after a restart.
func (c objectCluster) inject(when objectstoretest.Predicate, fault objectstoretest.Fault) (end func()) {
	rules := []objectstoretest.Rule{{When: when, Then: fault}}
	for _, m := range c.Members {
		equip := m.Equip
		m.Equip = func(d *firn.Dependencies) { equip(d); m.Bucket.SetRules(rules...) }
		m.Bucket.SetRules(rules...)
	}
	return func() {
		rules = nil
		for _, m := range c.Members {
			m.Bucket.SetRules()
		}
	}
}

func TestObjectRepairPrecedesLocalRetention(t *testing.T) {
	for _, how := range []string{"missing", "short"} {
		t.Run(how, func(t *testing.T) {
			withObjects(t, func(c objectCluster, sent []*kgo.Record) {
				c.damage(c.Segments()[1], how)
				c.evict()
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
				c.expectNoDamage()
				c.ExpectResponse(1, "GET /metrics", http.StatusOK, "firn_tier_repaired_objects_total 1")
			})
		})
	}
}

func TestObjectCorruptionKeepsTheSegmentOnAllReplicasThroughARestart(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.inject(testbed.SegmentPuts(), objectstoretest.Refuse())
		key := c.Segments()[0]
		c.damage(key, "corrupt")
		c.verify()
		testbed.ExpectWords(t, c.Findings(4), "1 object of topic t", "offsets 0 to 99 of t-0")
		c.Within(5*time.Minute, "the upload fails", func() bool { return strings.Contains(c.Findings(4), "repair has failed") })
		c.Configure(4, "t", "local.retention.ms=1")
		c.Stop(1, 2, 3)
		c.Stop(4)
		// No node can confirm the damage again, so none tells the others.
		allow := c.inject(objectstoretest.And(objectstoretest.On(objectstore.OpGet), objectstoretest.KeyContains(key)), objectstoretest.Refuse())
		c.Begin(1, 2, 3, 4)
		c.Sleep(20 * time.Second)
		c.awaitLocalStart(0, 1, 2, 3)
		allow()
		c.evict()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		c.expectNoDamage()
	})
}

func TestObjectRepairReadsAFollower(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.Configure(4, "t", "min.insync.replicas=1")
		c.Stop(2, 3) // they get the next two objects in one segment
		sent = append(sent, c.upload(2)...)
		c.Begin(2, 3)
		c.AwaitInSync("t")
		c.Member(1).Settings = []string{"log.local.retention.ms=1"}
		c.Restart(1)
		c.AwaitInSync("t")
		testbed.Must(t, c.Elect(kadm.ElectPreferredReplica, "t"))
		c.awaitLocalStart(340, 1)
		c.Sleep(time.Second)
		c.damage(c.Segments()[0], "corrupt")
		producers := c.tail(c.Segments()[3]).ProducerSnapshot
		c.damage(c.Segments()[3], "missing")
		c.FetchAt(1, "", 0)
		c.FetchAt(1, "", 300)
		c.Sleep(time.Second)
		c.Equal("the producers", c.tail(c.Segments()[4]).ProducerSnapshot, producers) // the corrupt object awaits deletion
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		c.verify()
		c.expectNoDamage()
	})
}

func TestObjectWithoutACopyIsNamedByHealthUntilItIsRestored(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.evict()
		key := c.Segments()[1]
		intact := c.damage(key, "corrupt")
		if response := c.FetchAt(1, "", 100); response.ErrorCode == 0 || len(response.RecordBatches) > 0 {
			t.Errorf("the response is %+v", response)
		}
		c.Sleep(100 * time.Millisecond)
		testbed.ExpectWords(t, c.Findings(4), "1 object of topic t", "offsets 100 to 199 of t-0", "no in-sync replica")
		c.PutObject(key, intact)
		c.verify()
		c.expectNoDamage()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestObjectRepairKeepsAbortedTransactionsAndProducers(t *testing.T) {
	withObjects(t, func(c objectCluster, _ []*kgo.Record) {
		producer := c.Client(kgo.TransactionalID("job"))
		for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			testbed.Must(t, producer.BeginTransaction())
			c.Produce(producer, testbed.Keyed(fmt.Sprint(outcome)))
			c.Sleep(5 * time.Second) // the marker goes into the next object
			testbed.Must(t, producer.EndTransaction(c.Ctx(), outcome))
		}
		c.Sleep(time.Second)
		c.AwaitUploadOfT()
		tails := func() (all []string) {
			for _, key := range c.Segments() {
				tail := c.tail(key)
				all = append(all, fmt.Sprint(tail.Contents, tail.AbortedTransactions, tail.LeaderEpochs, string(tail.ProducerSnapshot),
					tail.LastAppendedAt))
			}
			return all
		}
		before, committed := tails(), c.CommittedRecords("t")
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Segments()...))
		c.evict()
		testbed.ExpectEqual(t, "the tails", tails(), before)
		testbed.ExpectSame(t, c.CommittedRecords("t"), committed)
	})
}

func TestObjectConfirmationDelaysRetentionOnlyUntilTheDiskIsShort(t *testing.T) {
	for _, fault := range []objectstoretest.Fault{objectstoretest.Refuse(), objectstoretest.Stall()} {
		withObjects(t, func(c objectCluster, _ []*kgo.Record) {
			c.CreateOn([]int{1}, "local", map[string]string{"remote.storage.enable": "false", "retention.ms": "5000"})
			end := c.inject(objectstoretest.On(objectstore.OpStat), fault)
			c.Configure(4, "t", "local.retention.ms=1")
			c.ProduceBatches("local", 0, 0, 20)
			c.Sleep(10 * time.Second)
			c.Equal("the start of another topic", c.OffsetAt("local", 0, testbed.Earliest), 20)
			c.Member(2).Disks.Files.SetFreeBytes(c.Member(2).Config().Log.ReserveBytes * 3 / 2)
			c.awaitLocalStart(300, 2)
			c.Sleep(5 * time.Second)
			c.awaitLocalStart(0, 1, 3)
			c.expectNoDamage()
			end()
			c.awaitLocalStart(300, 1, 3)
		})
	}
}

func TestObjectRepairLeavesOutErasedAndDeletedRecords(t *testing.T) {
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		testbed.Must(t, c.DeleteBelow(40))
		c.ExpectResponse(4, "POST "+view.PathUndoDrop+"/t", http.StatusOK)
		c.Eventually("the log start offset", func() any { return c.TierOfT().Start }, 40)
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Segments()[:2]...)) // the erasure reads only the second
		c.Member(4).Post(view.PathErase+"/t?format=offsets", "0:150")
		c.Within(10*time.Minute, "the erasure is done", func() bool { return !c.Inspect(4).Image().Erasing(c.TopicT().ID) })
		testbed.ExpectSame(t, c.ReadAll("t", 0), slices.Concat(sent[40:150], sent[151:]))
		first := c.Segments()[0]
		c.Equal("the records of the first object", c.tail(first).RecordCount, 60)
	})
}

// withSealedObjects runs a scenario on node 4 alone, with a manifest that is sealed early.
func withSealedObjects(t *testing.T, topic map[string]string, body func(c objectCluster)) {
	settings := []string{"firn.tier.roll.ms=1000", "firn.tier.merge.bytes=0", "firn.tier.checkpoint.interval.ms=2000",
		"firn.tier.gc.grace.ms=10000", "log.cleaner.backoff.ms=1000"}
	testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		equip := c.Member(4).Equip
		c.Member(4).Equip = func(d *firn.Dependencies) {
			equip(d)
			d.Thresholds.Manifest = thresholds.Manifest{Head: 3, Leaf: 2, Node: 2}
		}
		c.Begin(4)
		settings := map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"}
		maps.Copy(settings, topic)
		c.CreateOn([]int{4}, "t", settings)
		body(objectCluster{c})
	})
}

// upload adds objects of 20 records each.
func (c objectCluster) upload(objects int) (sent []*kgo.Record) {
	for range objects {
		sent = append(sent, c.ProduceBatches("t", 0, int(c.EndOf("t", 0)), 20)...)
		c.AwaitUploadOfT()
	}
	return sent
}

func (c objectCluster) adoptEmptyStore() {
	c.Sleep(10 * time.Second)
	c.Stop(4)
	testbed.Must(c.T, c.Bucket.Delete(c.Ctx(), c.Objects("")...))
	c.Adopt(4, restore.AdoptOptions{Execute: true})
	c.Begin(4)
	c.Sleep(20 * time.Second)
}

func TestObjectRepairFillsAnAdoptedStore(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(8)
		c.adoptEmptyStore()
		c.expectNoDamage()
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		c.Restore(4, firn.RestoreOptions{})
		c.Begin(4)
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 160), sent)
	})
}

func TestObjectRepairAfterAnAdoptionSavesWhatIsStillLocal(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		c.upload(1)
		c.evict()
		c.Configure(4, "t", "local.retention.ms=-2")
		sent := c.upload(7)
		c.adoptEmptyStore()
		testbed.ExpectWords(t, c.Findings(4), "(offsets 0 to 19 of t-0)")
		c.evict()
		testbed.ExpectSame(t, c.Read("t", 0, 20), sent)
		c.Equal("the error at a lost offset", kafka.Errno(c.FetchAt(4, "", 0).ErrorCode), kafka.KafkaStorageError)
		testbed.Must(t, c.DeleteBelow(20))
		c.ExpectResponse(4, "POST "+view.PathUndoDrop+"/t", http.StatusOK)
		c.Sleep(5 * time.Second)
		c.expectNoDamage()
	})
}

func TestObjectRepairRebuildsAManifestFromWhatItListed(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(8)
		c.evict()
		for _, kind := range []segment.Kind{segment.KindNode, segment.KindLeaf} {
			c.Sleep(time.Minute) // garbage is collected
			keys := c.Objects(segment.KindPrefix(c.ClusterID(), kafka.TopicIDPartition{ID: c.TopicT().ID}, kind))
			c.Stop(4)
			c.damage(keys[0], "corrupt")
			c.Begin(4)
			testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
			c.verify()
			c.expectNoDamage()
		}
	})
}

func TestObjectRepairReplacesAMergedObject(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(20)
		c.SetForAll("firn.tier.merge.bytes", "1048576")
		c.Within(time.Hour, "objects are merged", func() bool { return c.TierOfT().Segments < 20 })
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Segments()...))
		c.evict()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestObjectRepairLetsCompactionContinue(t *testing.T) {
	withSealedObjects(t, map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}, func(c objectCluster) {
		write := func(records ...string) {
			for _, text := range records {
				c.Produce(c.Client(), testbed.Keyed(text))
			}
			c.AwaitUploadOfT()
			c.Eventually("the compacted offset", func() any { return c.TierOfT().Cleaned.Offset }, c.TierOfT().End)
		}
		write("a=1", "b=2", "a=3")
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Segments()...))
		write("b=4")
		c.evict()
		var values []string
		for _, record := range c.ReadAll("t", 0) {
			values = append(values, string(record.Value))
		}
		c.Equal("the values", values, "[a=3 b=4]")
	})
}
