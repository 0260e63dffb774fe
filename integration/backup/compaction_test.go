//go:build integration

package backup

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Compaction passes the remote end only after uploads have failed for five minutes. A slow disk then delays the copy of
// a round, while a value of its sample is replaced. `make breakages` relies on this test's name.
func TestCompactionWaitsForTheCopyOfARound(t *testing.T) {
	inCluster(t, 1, []string{"log.cleaner.backoff.ms=500"}, func(c *testbed.Cluster) {
		var slow atomic.Bool
		c.Stop(1)
		c.Members[1].FailFile = func(op vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.Contains(op.Name, "/copied-first-0/") && slow.Swap(false) {
				time.Sleep(15 * time.Second)
			}
			return nil
		}
		c.Begin(1)
		create(c, "copied-first", 1)
		create(c, "t", 1, "cleanup.policy=compact", "internal.segment.bytes=1000", "min.cleanable.dirty.ratio=0.01")
		noSegments := objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()}
		onAllNodes(c, noSegments)
		client, padding := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat(".", 500)
		write(c, client, "t", 0, "a"+padding+" b"+padding)
		c.Sleep(6 * time.Minute)

		points := objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/backup/points/"))
		onAllNodes(c, noSegments, objectstoretest.Rule{When: objectstoretest.Times(2, 1000, points), Then: objectstoretest.Refuse()})
		write(c, client, "t", 0, "key=old")
		write(c, client, "copied-first", 0, "x")
		slow.Store(true)
		c.Sleep(aPoint)
		testbed.ExpectEqual(c.T, "the copy has begun", slow.Load(), false)
		write(c, client, "t", 0, "key=new c"+padding)
		c.Sleep(20 * time.Second)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(c.T, "records", strings.ReplaceAll(committed(c, "t", 0), padding, ""), "a b key=old")
	})
}

func TestCompactionThatARepairUploadsIsNamedByARestore(t *testing.T) {
	t.Run("the last object", func(t *testing.T) { repairFromCompacted(t, 1) })
	t.Run("an earlier object", func(t *testing.T) { repairFromCompacted(t, 2) })
}

// repairFromCompacted repairs the first of some objects from a replica whose compaction has overtaken both the uploads
// and the restore point.
func repairFromCompacted(t *testing.T, uploaded int) {
	inCluster(t, 1, []string{"log.cleaner.backoff.ms=5000"}, func(c *testbed.Cluster) {
		create(c, "t", 1, "cleanup.policy=compact", "internal.segment.bytes=1000", "min.cleanable.dirty.ratio=0.01")
		client, padding := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat(".", 500)
		write(c, client, "t", 0, "key=old")
		for _, key := range "abc"[:uploaded+1] {
			write(c, client, "t", 0, string(key)+padding)
		}
		c.Sleep(5 * aPoint)
		testbed.ExpectEqual(c.T, "objects", len(c.Segments()), uploaded)
		nextSegment := objectstoretest.KeyContains(fmt.Sprintf("/%020d", uploaded+1))
		onAllNodes(c, refuseBackup(), objectstoretest.Rule{
			When: objectstoretest.And(testbed.SegmentPuts(), nextSegment), Then: objectstoretest.Refuse(),
		})
		write(c, client, "t", 0, "key=new d"+padding)
		c.Sleep(8 * time.Minute)
		c.Must(c.Bucket.Delete(c.Ctx(), c.Segments()[0]))
		c.Member(1).Post(view.PathVerify+"?depth=listing", "")
		c.Within(time.Minute, "the repair", func() bool { return metric(c, "firn_tier_repaired_objects_total") == 1 })
		c.Sleep(2 * time.Minute) // for a checkpoint
		loseAllDisks(c)
		names := inexact(c, restore(c, firn.RestoreOptions{At: time.Now()})) // the point is stale
		testbed.ExpectEqual(c.T, "the key is restored", strings.Contains(committed(c, "t", 0), "key="), false)
		testbed.ExpectEqual(c.T, "inexact", names, []string{"t-0: it was compacted after the restore point"})
	})
}
