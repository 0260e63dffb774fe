//go:build integration

package restore

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/node/transfer"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/objectstore/open"
	"github.com/firnlog/firn/tiering/owner"
)

// startError starts nodes, and returns the first error of a start.
func startError(c *testbed.Cluster, ids ...int) (err error) {
	c.Helper()
	c.Start(ids...)
	late := time.After(5 * time.Minute)
	for _, id := range ids {
		select {
		case <-c.Members[id].Process.Started:
			if err = c.Members[id].Process.Err; err != nil {
				c.Members[id].Process = nil
				return err
			}
		case <-late:
			c.Fatalf("node %d does not serve after five minutes", id)
		}
	}
	return nil
}

func withoutMerges(t *testing.T, settings []string, body func(c *testbed.Cluster)) {
	testbed.InCluster(t, 1, 0, append([]string{"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0"}, settings...), func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "1000"})
		body(c)
	})
}

func keysIn(c *testbed.Cluster, bucket *objectstore.Memory, part string) []string {
	return c.Keys(bucket, strings.Contains, part)
}

func TestAdoptStoreWithNewURL(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4, 1)
		c.CreateOn([]int{1, 4}, "t", map[string]string{"retention.ms": "-1"})
		upload(c, "a=1")
		c.Sleep(2 * time.Minute)
		c.Stop(1)
		c.Stop(4)
		c.Bucket = objectstore.NewMemory()
		for _, id := range []int{1, 4} {
			c.Members[id].Settings = []string{"firn.object.store=s3://new"}
		}
		if report := c.Adopt(4, restore.AdoptOptions{Execute: true}); !report.Adopted {
			t.Fatalf("%+v", report)
		}
		if err := startError(c, 4, 1); err != nil {
			t.Fatalf("after the adoption, the controller does not start: %v", err)
		}
		upload(c, "b=2")
	})
}

// copyWithFirn runs `firn tier copy` between directories that have the objects of two buckets.
func copyWithFirn(c *testbed.Cluster, from, to *objectstore.Memory) error {
	m := c.Members[4]
	open := func(url string, bucket *objectstore.Memory) *objectstore.Store {
		store := testbed.Try(open.Store(c.Ctx(), url, objectstore.Dependencies{
			Logger: slog.New(slog.DiscardHandler), FS: m.Disks.Files, Rand: rand.New(rand.NewPCG(1, 2)),
			Registerer: prometheus.NewRegistry(),
		})).OrFail(c.T)
		for _, key := range keysIn(c, bucket, "") {
			data := make([]byte, testbed.Try(bucket.Stat(c.Ctx(), key)).OrFail(c.T).Size)
			testbed.Try(bucket.Get(c.Ctx(), key, 0, data)).OrFail(c.T)
			c.Must(store.Put(c.Ctx(), key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
		}
		return store
	}
	a, b := open("file:///from", from), open("file:///to", to)
	defer a.Close()
	defer b.Close()
	source := testbed.Try(transfer.Open(m.Disks.Files, m.Config())).OrFail(c.T)
	defer source.Close()
	_, err := source.Copy(c.Ctx(), a, b, func(transfer.Report) {})
	return err
}

// The copy runs eight transfers at a time and leaves the checkpoints for last. It is interrupted when the small newest
// segment has arrived, and an older one has not.
func TestAdoptRejectsInterruptedCopyUntilFinished(t *testing.T) {
	withoutMerges(t, nil, func(c *testbed.Cluster) {
		upload(c, "a=1")
		upload(c, "b=2")
		c.Sleep(2 * time.Minute)
		c.Stop(4)
		partial := c.Bucket.Clone()
		testbed.Must(t, partial.Delete(c.Ctx(), append(keysIn(c, partial, "/meta/ckpt/"), keysIn(c, partial, ".seg")[0])...))
		c.Members[4].Disks.Bucket = partial
		c.SetStore("s3://copy", 4)
		startIsRejected(c, "firn tier copy")
		testbed.Must(t, copyWithFirn(c, c.Bucket, partial))
		c.Members[4].Disks.Bucket = c.Bucket.Clone()
		c.Begin(4)
		c.ExpectCommittedWords("from the finished copy", "a=1 b=2")
	})
}

// The node has moved with `firn tier copy`, an erasure has rewritten an older segment, and the new URL is forgotten.
func TestOwnershipRejectsFormerStoreAfterErasure(t *testing.T) {
	withoutMerges(t, nil, func(c *testbed.Cluster) {
		c.Produce(c.Client(), testbed.Keyed(testbed.ErasedKey+"=0"), testbed.Keyed("a=1"))
		c.AwaitUploadOfT()
		upload(c, "b=2")
		c.Sleep(2 * time.Minute)
		c.Stop(4)
		current := c.Bucket.Clone()
		c.Members[4].Disks.Bucket = current
		c.SetStore("s3://new", 4)
		c.Begin(4)
		if status, body := c.HTTP(4, "POST", view.PathErase+"/t?format=text", testbed.ErasedKey); status != 200 {
			t.Fatal(status, body)
		}
		c.Within(time.Hour, "the erasure is done", func() bool {
			c.Sleep(10 * time.Second)
			_, body := c.Get(4, view.PathErasures)
			return strings.Contains(body, `"state":"done"`)
		})
		c.Stop(4)
		c.SetStore(testbed.SharedStore, 4)
		startIsRejected(c, "firn.object.store")
		c.SetStore("s3://new", 4)
		if err := startError(c, 4); err != nil {
			t.Errorf("the right store is refused: %v", err)
		}
	})
}

// One broker of a running cluster is given a copy of the bucket, as the first step of a rolling change of the URL.
func TestOwnershipPreventsUploadsToOneBrokersCopy(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4, 1)
		c.CreateOn([]int{1}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "1000"})
		upload(c, "a=1")
		c.Sleep(3 * time.Minute)
		c.Stop(1)
		c.Sleep(3 * time.Minute)
		c.Members[1].Disks.Bucket = c.Bucket.Clone()
		c.SetStore("s3://copy", 1)
		c.Begin(1)
		write(c, "b=2")
		c.Sleep(5 * time.Minute)
		c.Stop(1)
		c.SetStore(testbed.SharedStore, 1)
		c.Begin(1)
		c.Sleep(10 * time.Minute)
		if end, found := c.TierOfT().End, testbed.CountObjects(t, c.Bucket, testbed.SegmentObject); int(end) != found {
			t.Errorf("the remote end is %d, the cluster's bucket has %d segments, local bytes %d, health: %q", end,
				found, c.LocalBytesOfT(1), c.Findings(1))
		}
	})
}

func TestOwnershipRewritesLostCheckpointAfterInterruptedRestore(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		m := c.Members[4]
		_, err := firn.Restore(c.Ctx(), m.Config(), firn.Dependencies{
			Logger: slog.New(slog.DiscardHandler), FS: m.Disks.Files, PebbleFS: m.Disks.Metadata(),
			Network: c.Network.Host(testbed.HostName(4)), Bucket: objectstoretest.NewFaulty(c.Bucket, nil, objectstoretest.Rule{
				When: objectstoretest.Times(1, 1000, objectstoretest.And(objectstoretest.On(objectstore.OpPut),
					objectstoretest.KeyContains("/meta/ckpt/"))), Then: objectstoretest.LoseAnswer(),
			}),
		}, firn.RestoreOptions{})
		if err == nil {
			t.Fatal("the restore was not interrupted")
		}
		c.Restore(4, firn.RestoreOptions{})
		c.Begin(4)
		upload(c, "b=2")
		c.Sleep(time.Hour)
		id := c.ClusterID().Hex()
		c.Stop(4)
		roots := c.Objects(id + "/meta/ckpt/")
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), roots[len(roots)-1]))
		if err := startError(c, 4); err != nil {
			t.Errorf("only the latest checkpoint is lost: %v", err)
		}
	})
}

func TestAdoptSurvivesLostResponse(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.Stop(4)
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Objects("")...))
		c.Adopt(4, restore.AdoptOptions{Execute: true})
		c.Start(4)
		c.Members[4].Bucket.SetRules(objectstoretest.Rule{
			When: objectstoretest.And(objectstoretest.On(objectstore.OpPut), objectstoretest.KeyContains("/meta/ckpt/")),
			Then: objectstoretest.LoseAnswer(),
		})
		c.Ready(4)
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseNothing, 4)
		if err := startError(c, 4); err != nil {
			t.Errorf("the adopted store is refused: %v", err)
		}
	})
}

func TestAdoptAcceptsCompleteCopyOfAdoptedStore(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.Stop(4)
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Objects("")...))
		c.Adopt(4, restore.AdoptOptions{Execute: true})
		c.Begin(4)
		c.Sleep(10 * time.Minute)
		c.Stop(4)
		c.Members[4].Disks.Bucket = c.Bucket.Clone()
		c.SetStore("s3://copy", 4)
		if err := startError(c, 4); err != nil {
			t.Errorf("a complete copy is refused: %v", err)
		}
	})
}

// Node 5 is down during the first recovery, and is the only survivor of the second loss.
func TestOwnershipAfterRecoveryFromSurvivorThatMissedEarlierRecovery(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.Begin(5)
		c.CreateOn([]int{4, 5}, "t", map[string]string{"retention.ms": "-1"})
		upload(c, "a=1")
		c.Stop(5)
		c.Stop(4)
		c.LoseTheVoter()
		upload(c, "b=2")
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		c.Voters, c.Brokers = []int{5}, []string{testbed.Address(5)}
		if _, err := c.Recover(5, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 4}}); err != nil {
			t.Fatalf("the recovery fails: %v", err)
		}
		c.Begin(5)
		c.ExpectCommittedWords("after the second recovery", "a=1 b=2")
	})
}

func TestOwnershipResumesUploadsDespiteLongCheckpointInterval(t *testing.T) {
	withoutMerges(t, []string{"firn.tier.checkpoint.interval.ms=3600000"}, func(c *testbed.Cluster) {
		upload(c, "a=1")
		c.Sleep(61 * time.Minute)
		roots := c.Objects(c.ClusterID().Hex() + "/meta/ckpt/")
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), roots[len(roots)-1]))
		c.Sleep(2 * time.Minute)
		write(c, "b=2")
		c.Sleep(30 * time.Minute)
		if end := c.TierOfT().End; end != 2 {
			t.Errorf("half an hour later the remote end is %d; health: %q", end, c.Findings(4))
		}
	})
}

func TestOwnershipAfterRecoveryWithTieringDisabled(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"remote.log.storage.system.enable=false"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		c.CreateOn([]int{1, 4}, "t", nil)
		write(c, "a=1")
		c.Sleep(2 * time.Minute)
		c.Stop(4)
		c.CreateOn([]int{1}, "later", nil)
		c.Sleep(2 * time.Minute)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		testbed.Try(c.Recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).OrFail(t)
		if err := startError(c, 4); err != nil {
			t.Fatalf("the recovered node does not start: %v", err)
		}
		c.Sleep(5 * time.Minute)
		if found := c.Findings(4); strings.Contains(found, "bucket_ahead") {
			t.Errorf("health: %s", found)
		}
	})
}

//suite:compat
func TestOwnershipLossEndsSlowUpload(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		slow := objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Over(objectstoretest.NewLink(1))}
		c.Members[4].Bucket.SetRules(slow)
		write(c, "b=2")
		c.Sleep(10 * time.Second)
		takeOverNode4(c) // which converts the backup to a segment
		segments := testbed.CountObjects(c.T, c.Bucket, testbed.SegmentObject)
		c.Sleep(time.Hour)
		if now := testbed.CountObjects(c.T, c.Bucket, testbed.SegmentObject); now != segments {
			c.Errorf("%d segments have become %d", segments, now)
		}
	})
}

func TestAdoptLetsOldDiskSnapshotWinOnce(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		snapshot := outdatedDisks(c)
		unchanged, segments := expectUnchanged(c), testbed.CountObjects(t, c.Bucket, testbed.SegmentObject)
		report := c.Adopt(4, restore.AdoptOptions{})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 3}}; report.Cause != owner.Ahead || report.Adopted ||
			!slices.Equal(report.Abandoned, want) || len(report.Missing) > 0 {
			t.Errorf("the dry run reports %+v", report)
		}
		unchanged()
		c.Adopt(4, restore.AdoptOptions{Execute: true})
		if again := c.Adopt(4, restore.AdoptOptions{Execute: true}); !again.Adopted || again.Cause != "" {
			t.Errorf("the second adoption reports %+v", again)
		}
		c.Begin(4)
		upload(c, "x=9") // c=3 would continue it
		c.Sleep(5 * time.Minute)
		if found := c.Findings(4); strings.Contains(found, "bucket_") || testbed.CountObjects(t, c.Bucket, testbed.SegmentObject) != segments+1 {
			t.Errorf("%d segments have become %d, and health finds: %s", segments, testbed.CountObjects(t, c.Bucket, testbed.SegmentObject), found)
		}
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Members[4].Disks = snapshot
		startIsRejected(c, "old disk snapshot")
		testbed.ExpectEqual(t, "the restored records", restoreAlone(c), "a=1 x=9")
	})
}

func TestAdoptByOutdatedNodeOfHealthyClusterChangesNothing(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"retention.ms": "-1"})
		upload(c, "a=1")
		c.Stop(3)
		upload(c, "b=2")
		c.Sleep(2 * time.Minute)
		if report := c.Adopt(3, restore.AdoptOptions{Execute: true}); report.Cause != owner.Ahead {
			c.Fatalf("the adoption reports %+v", report)
		}
		c.Sleep(2 * time.Minute)
		c.Begin(3)
		upload(c, "c=3")
		if found := c.Findings(1); strings.Contains(found, "bucket_") || testbed.CountObjects(c.T, c.Bucket, ".abandoned") > 0 {
			c.Errorf("segments are given up, or health finds: %s", found)
		}
	})
}

func TestAdoptListsOffsetsThatDifferInBucket(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		snapshot := c.Members[4].Disks.Clone(machine.LoseNothing, c.Random)
		upload(c, "b=2")
		c.Sleep(2 * time.Minute)
		c.Stop(4)
		first := c.Members[4].Disks
		c.Members[4].Disks = snapshot
		c.Adopt(4, restore.AdoptOptions{Execute: true})
		c.Begin(4)
		upload(c, "x=9")
		c.Stop(4)
		c.Members[4].Disks = first
		report := c.Adopt(4, restore.AdoptOptions{})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 2}}; !slices.Equal(report.Abandoned, want) {
			c.Errorf("the dry run reports %+v", report)
		}
	})
}

func TestAdoptRejectsTheDirectoriesOfAnUndoneRestore(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		d.undoneRestore()
		before := d.keys()
		config, deps := d.scratch.Setup()
		_, err := restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{Execute: true})
		d.Equal("keys", d.keys(), before)
		d.fails(err, "--take-back")
		d.upload("b", 2)
	})
}

func TestAdoptLeavesTheBucketOfARunningPredecessor(t *testing.T) {
	inDrill(t, nil, func(d *drill) {
		copied, before := objectstore.NewMemory(), d.keys()
		for _, key := range before {
			data := make([]byte, testbed.Try(d.bucket.Stat(d.Ctx(), key)).OrFail(d.T).Size)
			testbed.Try(d.bucket.Get(d.Ctx(), key, 0, data)).OrFail(d.T)
			testbed.Try(copied.PutIfAbsent(d.Ctx(), key, data)).OrFail(d.T)
		}
		clone := d.NewHost("clone", copied)
		_, _, err := d.restore(clone, firn.RestoreOptions{})
		d.fails(err, "is a copy")
		clone.RestoreWith(firn.RestoreOptions{Force: true})
		clone.Stop()

		config, deps := clone.Setup()
		deps.Bucket = d.bucket
		_, err = restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{Execute: true})
		d.fails(err, "is still running")
		d.Equal("keys", d.keys(), before)
		d.production.Stop()
		_, err = restore.Adopt(d.Ctx(), config, deps, restore.AdoptOptions{Execute: true})
		d.Must(err)
	})
}
