//go:build integration

package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestRestoreBringsBackTheRecordsAndOffsetsOfTheLastPoint(t *testing.T) {
	onOneAndThree(t, nil, func(c *testbed.Cluster) {
		create(c, "large", 3)
		create(c, "small", 1, "internal.segment.bytes=20000")
		large := c.ProduceBatches("large", 2, 0, 50)
		small := c.ProduceBatches("small", 0, 0, 500)
		c.CommitOffsets("g", "small", 100)
		c.Sleep(aPoint)
		large = append(large, c.ProduceBatches("large", 2, 50, 50)...)
		small = append(small, c.ProduceBatches("small", 0, 500, 50)...)
		c.CommitOffsets("g", "small", 550)
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		c.ProduceBatches("large", 2, 100, 10)
		c.CommitOffsets("g", "small", 7)
		loseAllDisks(c)

		dry := c.Restore(1, firn.RestoreOptions{DryRun: true})
		if b := dry.Backup; b.Partitions != 2 || b.Bytes == 0 || b.ScratchBytes != b.Bytes || len(dry.Clamps) > 0 {
			c.Errorf("the dry run has the backup %+v and the clamps %v", b, dry.Clamps)
		}
		var done, total int64
		report := restore(c, firn.RestoreOptions{RewindGroups: true, Converted: func(d, t int64) { done, total = d, t }})
		expectExact(c, report)
		if done == 0 || total != dry.Backup.Bytes || len(report.Rewinds) > 0 {
			c.Errorf("the progress ends at %d of %d bytes, and the rewinds are %v", done, total, report.Rewinds)
		}
		testbed.ExpectEqual(c.T, "complete until", report.CompleteUntil, report.Backup.PointAt)
		testbed.ExpectSame(c.T, c.ReadAll("large", 2), large)
		testbed.ExpectSame(c.T, c.ReadAll("small", 0), small)
		c.ExpectOffset("g", "small", 550)
		if next := c.ProduceBatches("large", 2, 110, 1)[0].Offset; next < 110 {
			c.Errorf("a new record has the offset %d of a lost one", next)
		}
	})
}

func TestRestoreAbortsTheTransactionsThatWereOpen(t *testing.T) {
	onOneAndThree(t, nil, func(c *testbed.Cluster) {
		create(c, "t", 2)
		client := c.Client(kgo.TransactionalID("writer"))
		transact := func(word string) {
			c.Must(client.BeginTransaction())
			write(c, client, "t", 0, word)
			write(c, client, "t", 1, word)
		}
		transact("committed")
		c.Must(client.EndTransaction(c.Ctx(), kgo.TryCommit))
		transact("aborted")
		c.Sleep(aPoint)
		c.Must(client.EndTransaction(c.Ctx(), kgo.TryAbort))
		transact("open")
		write(c, c.Client(), "t", 0, "plain")
		c.Sleep(aPoint)
		onAllNodes(c, refuseBackup())
		c.Must(client.EndTransaction(c.Ctx(), kgo.TryCommit))
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "partition 0", committed(c, "t", 0), "committed plain")
		testbed.ExpectEqual(c.T, "partition 1", committed(c, "t", 1), "committed")
	})
}

func TestRestoreAfterACleanStopOfASingleNodeLacksNothing(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		client := c.Client(kgo.TransactionalID("writer"))
		c.Must(client.BeginTransaction())
		write(c, client, "t", 0, "a b")
		c.Must(client.EndTransaction(c.Ctx(), kgo.TryCommit))
		write(c, c.Client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), "t", 0, "c")
		c.CommitOffsets("g", "t", 2)
		c.Stop(1)
		c.Wipe(1)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
		c.ExpectOffset("g", "t", 2)
	})
}

func TestRestorePointOfAStopGivesUpAfterTenSeconds(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		c.BreakBucket(new(objectstoretest.Stall()))
		write(c, c.Client(), "t", 0, "b c")
		c.Sleep(aPoint)
		begun := time.Now()
		c.Stop(1)
		if took := time.Since(begun); took > 11*time.Second || !c.Members[1].Logged("t-0 [1, 3)") {
			c.Errorf("the node has stopped after %v, or without naming the offsets that the bucket lacks", took)
		}
	})
}

func TestRestoreContinuesAfterAnInterruption(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "internal.segment.bytes=20000")
		client := c.Client(kgo.TransactionalID("writer"))
		write(c, c.Client(), "t", 0, "before")
		c.Must(client.BeginTransaction())
		write(c, client, "t", 0, "open") // it keeps all segments from being uploaded
		sent := c.ProduceBatches("t", 0, 0, 600)
		c.Sleep(aPoint)
		loseAllDisks(c)
		for attempt := range 2 {
			cfg, deps := c.Members[1].Setup()
			deps.Bucket = objectstoretest.NewFaulty(c.Bucket, nil, objectstoretest.Rule{
				When: objectstoretest.Times(2, 1000, testbed.SegmentPuts()), Then: objectstoretest.Refuse(),
			})
			if _, err := firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{}); err == nil {
				c.Fatal("the restore has not been interrupted")
			}
			testbed.ExpectEqual(c.T, "segments", len(c.Segments()), attempt+1)
		}
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectSame(c.T, c.CommittedRecords("t")[1:], sent)
	})
}

func TestRestoreOfARestoredClusterIsExactAcrossTheGap(t *testing.T) {
	onOneAndThree(t, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		var sent []*kgo.Record
		for loss := range 3 {
			sent = append(sent, c.ProduceBatches("t", 0, 20*loss, 20)...)
			end := sent[len(sent)-1].Offset + 1
			c.CommitOffsets("g", "t", end)
			c.Sleep(2 * aPoint)
			loseAllDisks(c)
			expectExact(c, restore(c, firn.RestoreOptions{}))
			if len(c.Voters) == 3 {
				c.AwaitInSync("t")
			}
			testbed.ExpectSame(c.T, c.ReadAll("t", 0), sent)
			c.ExpectOffset("g", "t", end)
		}
	})
}

func TestRestoreOfOneTopicKeepsThePointForTheOthers(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.gc.grace.ms=60000"}, func(c *testbed.Cluster) {
		old := c.ClusterID()
		for _, topic := range []string{"first", "second"} {
			create(c, topic, 1)
			write(c, c.Client(), topic, 0, "a b c")
			c.CommitOffsets("g", topic, 2)
		}
		c.Sleep(aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{Topics: []string{"first"}}))
		c.Sleep(3 * time.Minute)
		if left := c.Objects(old.Hex() + "/backup/"); len(left) != 1 {
			c.Errorf("the lost cluster's backup still has %q, want only the record of the restore", left)
		}
		c.Stop(1)
		expectExact(c, restore(c, firn.RestoreOptions{Cluster: old, Topics: []string{"second"}}))
		testbed.ExpectEqual(c.T, "records", committed(c, "second", 0), "a b c")
		c.ExpectOffset("g", "second", 2)
	})
}

func TestRestoreNamesAnOfflinePartitionAndKeepsTheOthersCurrent(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.CreateOn([]int{3}, "alone", map[string]string{"remote.storage.enable": "true"})
		client := c.Client()
		write(c, client, "alone", 0, "a b")
		client.Close()
		c.Sleep(aPoint)
		c.Stop(3)
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "t", 0, "x y")
		c.Sleep(aPoint)
		loseAllDisks(c)
		report := restore(c, firn.RestoreOptions{})
		testbed.ExpectEqual(c.T, "named partitions", fmt.Sprint(inexact(c, report)), "[alone-0: it has no leader]")
		testbed.ExpectEqual(c.T, "records of t", committed(c, "t", 0), "x y")
		testbed.ExpectEqual(c.T, "records of the offline partition", committed(c, "alone", 0), "a b")
	})
}

func TestRestoreRejectsADamagedBackupUnlessThatIsAllowed(t *testing.T) {
	damages := map[string]func(c *testbed.Cluster, key string){
		"missing": func(c *testbed.Cluster, key string) { c.Must(c.Bucket.Delete(c.Ctx(), key)) },
		"corrupt": func(c *testbed.Cluster, key string) {
			data := make([]byte, testbed.Try(c.Bucket.Stat(c.Ctx(), key)).OrFail(c.T).Size)
			testbed.Try(c.Bucket.Get(c.Ctx(), key, 0, data)).OrFail(c.T)
			data[30] ^= 1
			c.PutObject(key, data)
		},
	}
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, nil, func(c *testbed.Cluster) {
				create(c, "t", 1)
				for _, word := range []string{"a", "b", "c"} {
					write(c, c.Client(), "t", 0, word)
					c.Sleep(aPoint)
				}
				loseAllDisks(c)
				points := objects(c, "points")
				c.Must(c.Bucket.Delete(c.Ctx(), points[:len(points)-1]...))
				damage(c, objects(c, "records")[1])
				c.RejectsRestore(1, firn.RestoreOptions{}, "--allow-damaged")
				report := restore(c, firn.RestoreOptions{AllowDamaged: true})
				testbed.ExpectWords(c.T, fmt.Sprint(inexact(c, report), report.Backup.Damaged), "t-0", "[1, 3)", "is "+name)
				testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a")
			})
		})
	}
}

func TestRestoreTakesAnOlderPointIfTheNewestLacksItsObjects(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		for _, word := range []string{"a", "b"} {
			write(c, c.Client(), "t", 0, word)
			c.Sleep(aPoint)
		}
		loseAllDisks(c)
		c.Must(c.Bucket.Delete(c.Ctx(), objects(c, "records")[1]))
		report := restore(c, firn.RestoreOptions{})
		expectExact(c, report)
		testbed.ExpectEqual(c.T, "passed points", report.Backup.PassedPoints, 1)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a")
	})
}

func TestRestoreCanSkipTheBackup(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		loseAllDisks(c)
		if report := restore(c, firn.RestoreOptions{SkipBackup: true}); report.Backup != nil || len(c.Segments()) > 0 {
			c.Errorf("the restore has used the backup: %+v", report.Backup)
		}
	})
}

// The markers reach one partition, and cannot reach the other, whose leader takes no connections from other brokers.
func TestRestoreCommitsATransactionWhoseMarkersWereOnTheirWay(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		client := c.Client(kgo.TransactionalID("writer"))
		c.Admin().FindTxnCoordinators(c.Ctx(), "writer") // it creates the topic
		c.Sleep(time.Second)
		near := int(c.Admin().FindTxnCoordinators(c.Ctx(), "writer")["writer"].NodeID)
		far := c.Others(near)[0]
		settings := map[string]string{"remote.storage.enable": "true", "min.insync.replicas": "1"}
		c.CreateOn([]int{near}, "near", settings)
		c.CreateOn([]int{far}, "far", settings)
		c.Must(client.BeginTransaction())
		write(c, client, "near", 0, "a")
		write(c, client, "far", 0, "b")
		c.Firewall.Block(testbed.Address(far), true)
		c.Must(client.EndTransaction(c.Ctx(), kgo.TryCommit))
		c.Sleep(aPoint)
		testbed.ExpectEqual(c.T, "ends", fmt.Sprint(c.EndOf("near", 0), c.EndOf("far", 0)), "2 1")
		loseAllDisks(c)
		c.Firewall.Block(testbed.Address(far), false)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "near", 0)+committed(c, "far", 0), "ab")
	})
}

func TestRestoreStartsInsideABatchWhoseFirstRecordsWereRemoved(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.undo.ms=0")
		sent := c.ProduceBatches("t", 0, 0, 60)
		c.Must(testbed.Try(c.Admin().DeleteRecords(c.Ctx(), testbed.At("t", 0, 30))).OrFail(c.T).Error())
		c.Sleep(3 * aPoint)
		sent = append(sent, c.ProduceBatches("t", 0, 60, 20)...)
		c.Sleep(aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectSame(c.T, c.ReadAll("t", 0), sent[30:])
	})
}

func TestRestoreFollowsTheLeaderOfAnUncleanElection(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{2, 3}, "t", map[string]string{
			"remote.storage.enable": "true", "min.insync.replicas": "1", "unclean.leader.election.enable": "true",
		})
		write(c, c.Client(), "t", 0, "a")
		c.Stop(3)
		write(c, c.Client(), "t", 0, "backed up")
		c.Sleep(2 * aPoint)
		c.Crash(machine.LoseNothing, 2)
		c.Begin(3)
		c.Within(time.Minute, "node 3 leads", func() bool { return c.LeaderOf("t", 0) == 3 })
		write(c, c.Client(), "t", 0, "b c d")
		c.Sleep(3 * aPoint)
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{})
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a backed up b c d")
	})
}

func TestRestoreConvertsMorePartitionsThanOnePassTakes(t *testing.T) {
	const partitions = 501
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", partitions)
		var records []*kgo.Record
		for i := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "t", Partition: i, Value: []byte("a")})
		}
		c.Produce(c.Client(), records...)
		c.Sleep(2 * aPoint)
		loseAllDisks(c)
		expectExact(c, c.Restore(1, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "segments", len(c.Segments()), partitions)
	})
}
