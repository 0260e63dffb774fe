//go:build integration

package backup

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// setAside returns the values of the records that are set aside, in all object versions.
func setAside(c *testbed.Cluster) string {
	c.Helper()
	var values []string
	all := maps.Collect(c.Bucket.AllVersions())
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if !strings.Contains(key, "-aside_") {
			continue
		}
		testbed.ExpectEqual(c.T, "firn log dump knows the name", backup.IsObjectName(key), true)
		for data := testbed.Try(backup.Inspect(c.Ctx(), all[key])).OrFail(c.T).Data[0]; len(data) > 0; {
			batch, rest, err := record.Next(data)
			c.Must(err)
			var records record.Iterator
			for c.Must(records.Reset(batch)); records.Next(); {
				values = append(values, string(records.Record().Value))
			}
			data = rest
		}
	}
	return strings.Join(values, " ")
}

// returnWithoutStore makes the only replica of t return without the words, while nobody can reach the store.
func returnWithoutStore(c *testbed.Cluster, id int, words string) {
	c.Helper()
	write(c, c.Client(), "t", 0, "a b")
	goBack := snapshot(c, id)
	write(c, c.Client(), "t", 0, words)
	goBack()
	beginInOutage(c, id)
}

// beginInOutage makes the store unreachable for all nodes, and starts one.
func beginInOutage(c *testbed.Cluster, id int) {
	c.Helper()
	onAllNodes(c, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
	c.BucketFault = new(objectstoretest.Refuse())
	c.Begin(id)
	c.BucketFault = nil
}

func endOutage(c *testbed.Cluster) {
	onAllNodes(c)
	c.Sleep(time.Minute)
}

func TestBackupIsSetAsideIfTheStoreIsUnreachableAtTheStart(t *testing.T) {
	withOnlyReplica(t, []string{"firn.tier.gc.grace.ms=30000"}, func(c *testbed.Cluster, id int) {
		returnWithoutStore(c, id, "c d e")
		write(c, c.Client(), "t", 0, "v w x y z")
		endOutage(c)
		testbed.ExpectWords(c.T, healthText(c), "backup_set_aside", "3 records", "the offsets [2, 5) of t-0")
		controller := c.Controller()
		c.Stop(controller)
		c.Begin(controller)
		c.Sleep(3 * time.Minute)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "c d e")
		testbed.ExpectWords(c.T, healthText(c), "backup_set_aside")
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records after a restore", committed(c, "t", 0), "a b v w x y z")
	})
}

func TestDivergedLogTakesNothingFromItsBackup(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		returnWithoutStore(c, id, "c d e")
		write(c, c.Client(), "t", 0, "x")
		c.Crash(machine.LoseNothing, id)
		onAllNodes(c)
		c.Begin(id)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b x")
		c.Sleep(time.Minute)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "c d e")
	})
}

func TestBackupIsSetAsideAfterUploadsHavePassedIt(t *testing.T) {
	withOnlyReplica(t, nil, func(c *testbed.Cluster, id int) {
		returnWithoutStore(c, id, "c d")
		write(c, c.Client(), "t", 0, "x y z")
		onAllNodes(c, refuseBackup())
		c.Configure(1, "t", "firn.remote.roll.ms=1000")
		c.Sleep(3 * time.Minute)
		testbed.ExpectEqual(c.T, "remote end", remoteEndOfT(c), 5)
		endOutage(c)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "c d")
	})
}

// afterSettingAside runs a scenario on a single node with a versioned bucket, which has set aside the record c.
func afterSettingAside(t *testing.T, body func(c *testbed.Cluster)) {
	t.Helper()
	settings := []string{"firn.backup.interval.ms=5000", "firn.tier.gc.grace.ms=30000"}
	testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
		c.Bucket = objectstore.NewVersionedMemory()
		c.Begin(1)
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a b")
		goBack := snapshot(c, 1)
		c.Produce(c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())),
			&kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: []byte("c")})
		goBack()
		beginInOutage(c, 1)
		endOutage(c)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "c")
		body(c)
	})
}

func TestRecordsThatAreSetAsideExpireWithRetention(t *testing.T) {
	afterSettingAside(t, func(c *testbed.Cluster) {
		c.Configure(1, "t", "retention.ms=600000")
		c.Sleep(8 * time.Minute)
		testbed.ExpectEqual(c.T, "set aside before the retention ends", setAside(c), "c")
		c.Sleep(3 * time.Minute)
		expectNothingSetAside(c)
	})
}

func TestHoldKeepsRecordsThatAreSetAside(t *testing.T) {
	afterSettingAside(t, func(c *testbed.Cluster) {
		c.Configure(1, "t", "retention.ms=600000")
		c.Configure(1, "t", "firn.hold=true")
		c.Sleep(15 * time.Minute)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "c")
	})
}

func TestErasureDeletesRecordsThatAreSetAside(t *testing.T) {
	afterSettingAside(t, func(c *testbed.Cluster) {
		e := &erasing{Cluster: c}
		testbed.ExpectWords(c.T, fmt.Sprint(e.copies()), "-aside_")
		e.order()
		e.expectNoCopy()
		expectNothingSetAside(c)
	})
}

func TestErasureOfAnotherTopicLeavesRecordsThatAreSetAside(t *testing.T) {
	afterSettingAside(t, func(c *testbed.Cluster) {
		create(c, "other", 1)
		write(c, c.Client(), "other", 0, "x")
		e := &erasing{Cluster: c}
		e.orderIn("other")
		e.await(image.ErasureDone)
		testbed.ExpectEqual(c.T, "set aside", setAside(c), "c")
	})
}
