//go:build integration

package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// writeToAll writes one record to each partition in every interval.
func writeToAll(c *testbed.Cluster, partitions int32, intervals int) {
	client := c.Client(kgo.DisableIdempotentWrite()) // its producer id takes a mutex, which stops fake time
	defer client.Close()
	for i := range intervals {
		due := time.After(interval)
		var records []*kgo.Record
		for partition := range partitions {
			records = append(records, testbed.Numbered("t", partition, i, 1, 10)...)
		}
		c.Produce(client, records...)
		<-due
	}
}

//suite:compat
func TestObjectsDoNotDependOnThePartitionsAndStopWhenIdle(t *testing.T) {
	for _, partitions := range []int32{6, 300} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			inCluster(t, 3, nil, func(c *testbed.Cluster) {
				create(c, "t", partitions)
				c.Sleep(2 * aPoint)
				points := len(objects(c, "points"))
				writeToAll(c, partitions, 4)
				c.Sleep(time.Minute)
				testbed.ExpectEqual(c.T, "points", len(objects(c, "points"))-points, 4)
				testbed.ExpectEqual(c.T, "objects", len(objects(c, "records")), 3*4)
			})
		})
	}
}

func TestObjectsAreDeletedOnceSegmentsHaveTheirRecords(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.roll.ms=-1"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		client := c.Client()
		for offset := range int64(3) {
			write(c, client, "t", 0, "a")
			c.CommitOffsets("g", "t", offset)
			c.Sleep(15 * time.Minute)
		}
		client.Close()
		testbed.ExpectEqual(c.T, "objects before the roll", len(objects(c, "records")), 3)
		c.Sleep(42 * time.Minute) // the rest of the hour, the grace period, and two sweeps
		if left := objects(c, ""); len(left) != 2 {
			c.Errorf("an idle cluster keeps %q, want a point and a snapshot", left)
		}
		failed := metric(c, "firn_backup_failed_rounds_total")
		c.Members[1].Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.KeyContains("/backup/"), Then: objectstoretest.Refuse()})
		c.Sleep(11 * time.Minute)
		if c.Members[1].Logged("old backup objects") || metric(c, "firn_backup_failed_rounds_total") > failed {
			c.Error("an idle cluster has sent requests for its backup")
		}
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", c.EndOf("t", 0), 3)
		c.ExpectOffset("g", "t", 2)
	})
}

func TestObjectsAreCopiedAgainIfTheBucketLosesThem(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		c.CommitOffsets("g", "t", 1)
		c.Sleep(aPoint)
		c.Must(c.Bucket.Delete(c.Ctx(), objects(c, "")...))
		c.Sleep(6 * time.Minute)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
		c.ExpectOffset("g", "t", 1)
	})
}

func TestObjectsOfAFormerControllerAreContinued(t *testing.T) {
	inCluster(t, 3, nil, func(c *testbed.Cluster) {
		create(c, "t", 3)
		var sent [3][]*kgo.Record
		for partition := range int32(3) {
			sent[partition] = c.ProduceBatches("t", partition, 0, 200)
		}
		c.Sleep(aPoint)
		c.Stop(c.Controller())
		before := metric(c, "firn_backup_bytes_total")
		sent[0] = append(sent[0], c.ProduceBatches("t", 0, 200, 1)...)
		c.Sleep(2 * aPoint)
		if copied := metric(c, "firn_backup_bytes_total") - before; copied > 500 {
			c.Errorf("%v bytes were copied for one record", copied)
		}
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		for partition := range int32(3) {
			testbed.ExpectSame(c.T, c.ReadAll("t", partition), sent[partition])
		}
	})
}

func TestObjectsAreDeletedWhenTheBackupIsDisabled(t *testing.T) {
	inCluster(t, 3, []string{"firn.tier.gc.grace.ms=60000"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		c.SetForAll("firn.backup.interval.ms", "0")
		c.Sleep(time.Second)
		testbed.ExpectEqual(c.T, "points", len(objects(c, "points")), 0)
		c.Sleep(2 * time.Minute)
		testbed.ExpectEqual(c.T, "objects", len(objects(c, "")), 0)
		c.SetForAll("firn.backup.interval.ms", "5000")
		write(c, c.Client(), "t", 0, "b")
		c.Sleep(aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
	})
}

// The restart makes the sweeper's grace period end after that of the topic.
//
//suite:compat
func TestObjectsOfAPredecessorAreDeletedAfterItsLastTopic(t *testing.T) {
	inCluster(t, 1, []string{"firn.tier.gc.grace.ms=900000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.undo.ms=0")
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{})
		testbed.Try(c.Admin().DeleteTopic(c.Ctx(), "t")).OrFail(c.T)
		c.Sleep(10 * time.Minute)
		c.Stop(1)
		c.Begin(1)
		c.Sleep(25 * time.Minute)
		testbed.ExpectEqual(c.T, "backup objects", len(objects(c, "records")), 0)
	})
}
