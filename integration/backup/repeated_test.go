//go:build integration

package backup

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// interruptAtTheEnd runs a restore that fails after its checkpoint, on a machine that is then lost.
func interruptAtTheEnd(c *testbed.Cluster, options firn.RestoreOptions) {
	cfg, deps := c.Members[1].Setup()
	deps.FS = vfs.NewFaulty(deps.FS, func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove && strings.HasSuffix(op.Name, "restore-unfinished.json") {
			return syscall.EIO
		}
		return nil
	})
	if _, err := firn.Restore(c.Ctx(), cfg, deps, options); err == nil {
		c.Fatal("the restore has not been interrupted")
	}
	c.Wipe(1)
}

func TestRepeatedRestoreKeepsTheOffsetsOfAnExactPoint(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "t", 0, "a b c")
		c.CommitOffsets("job", "t", 3)
		c.Sleep(10 * time.Minute)
		loseAllDisks(c)
		options := firn.RestoreOptions{RewindGroups: true}
		interruptAtTheEnd(c, options)
		restore(c, options)
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
		c.ExpectOffset("job", "t", 3)
	})
}

// splitTransaction leaves a bucket whose restore lacks the part of a transaction that is in t-0.
func splitTransaction(c *testbed.Cluster) {
	create(c, "t", 2)
	client := c.Client(kgo.TransactionalID("writer"))
	c.Must(client.BeginTransaction())
	write(c, client, "t", 0, "a")
	c.Sleep(aPoint)
	write(c, client, "t", 1, "b")
	c.Must(client.EndTransaction(c.Ctx(), kgo.TryCommit))
	c.Sleep(aPoint)
	loseAllDisks(c)
	records := objects(c, "records")
	late := records[len(records)-1]
	data := make([]byte, testbed.Try(c.Bucket.Stat(c.Ctx(), late)).OrFail(c.T).Size)
	testbed.Try(c.Bucket.Get(c.Ctx(), late, 0, data)).OrFail(c.T)
	c.Must(c.Bucket.Delete(c.Ctx(), late))
	cfg, deps := c.Members[1].Setup()
	deps.Bucket = objectstoretest.NewFaulty(c.Bucket, nil, refuseBackup())
	if _, err := firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{}); err == nil {
		c.Fatal("the restore has not been interrupted")
	}
	c.PutObject(late, data)
}

// loseRecord deletes the record of an interrupted restore, so that the next one chooses anew.
func loseRecord(c *testbed.Cluster) {
	keys := slices.DeleteFunc(c.Objects(""), func(key string) bool { return !strings.Contains(key, "/meta/restore/") })
	testbed.ExpectEqual(c.T, "records of restores", len(keys), 1)
	c.Must(c.Bucket.Delete(c.Ctx(), keys...))
}

func TestResumedRestoreKeepsItsPoint(t *testing.T) {
	for _, otherDirectories := range []bool{false, true} {
		inCluster(t, 1, nil, func(c *testbed.Cluster) {
			splitTransaction(c)
			if otherDirectories {
				c.Wipe(1)
			}
			expectExact(c, restore(c, firn.RestoreOptions{}))
			testbed.ExpectEqual(c.T, "records", committed(c, "t", 0)+committed(c, "t", 1), "")
		})
	}
}

func TestRepeatedRestoreNamesThePartitionsThatDiffer(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		splitTransaction(c)
		loseRecord(c)
		interruptAtTheEnd(c, firn.RestoreOptions{})
		report := restore(c, firn.RestoreOptions{})
		got := committed(c, "t", 0) + committed(c, "t", 1)
		if got == "b" && (report.Backup == nil || len(report.Backup.Inexact) == 0) {
			c.Errorf("the transaction is partial (%q), and the report has the verdict %+v", got, report.Backup)
		}
	})
}

// loseTwoGenerations loses a cluster and its successor. It returns the bucket, with the former's checkpoints archived.
func loseTwoGenerations(c *testbed.Cluster) objectstore.Bucket {
	c.Begin(1)
	create(c, "t", 1)
	write(c, c.Client(), "t", 0, "a b")
	c.Sleep(3 * time.Minute)
	first := c.ClusterID()
	loseAllDisks(c)
	restore(c, firn.RestoreOptions{})
	write(c, c.Client(), "t", 0, "c")
	c.Sleep(3 * time.Minute)
	loseAllDisks(c)
	root := testbed.Try(checkpoint.NewestKey(c.Ctx(), c.Bucket, first)).OrFail(c.T)
	return testbed.ArchivedBelow(c.Bucket, root[:strings.LastIndexByte(root, '/')+1])
}

func TestRepeatedRestoreNeedsNoCheckpointOfAPredecessor(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		archived := loseTwoGenerations(c)
		cfg, deps := c.NewHost("spare", c.Bucket).Setup()
		deps.Bucket = objectstoretest.NewFaulty(archived, nil, objectstoretest.Rule{
			When: objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/meta/")),
			Then: objectstoretest.Refuse(),
		})
		if _, err := firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{}); err == nil {
			c.Fatal("the restore has not been interrupted")
		}
		deps.Bucket = archived
		testbed.Try(firn.Restore(c.Ctx(), cfg, deps, firn.RestoreOptions{})).OrFail(c.T)
	})
}

func TestRepeatedRestoreWithTakeOverIsExact(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.Sleep(2 * time.Minute)
		write(c, c.Client(), "t", 0, "a b c")
		c.CommitOffsets("job", "t", 3)
		c.Sleep(10 * time.Minute)
		options := firn.RestoreOptions{Cluster: c.ClusterID(), RewindGroups: true}
		loseAllDisks(c)
		interruptAtTheEnd(c, options)
		c.RejectsRestore(1, options, "--take-over")
		options.TakeOver = testbed.Try(checkpoint.Owner(c.Ctx(), c.Bucket, options.Cluster)).OrFail(c.T)
		expectExact(c, restore(c, options))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b c")
		c.ExpectOffset("job", "t", 3)
	})
}

func TestRepeatedRestoreWithTakeOverNamesThePartitionsThatDiffer(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		options := firn.RestoreOptions{Cluster: c.ClusterID()}
		splitTransaction(c)
		loseRecord(c)
		interruptAtTheEnd(c, options)
		options.TakeOver = testbed.Try(checkpoint.Owner(c.Ctx(), c.Bucket, options.Cluster)).OrFail(c.T)
		c.Restore(1, firn.RestoreOptions{}) // even after a run that has restored the interrupted run's checkpoint
		c.Wipe(1)
		testbed.ExpectEqual(c.T, "named partitions", len(inexact(c, restore(c, options))), 1)
	})
}
