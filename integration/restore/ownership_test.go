//go:build integration

package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/owner"
)

// withOwner runs a scenario on node 4 alone, with the default checkpoint interval. Topic t has a=1 in the bucket only.
func withOwner(t *testing.T, body func(c *testbed.Cluster)) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "1000"})
		upload(c, "a=1")
		c.Sleep(2 * time.Minute)
		body(c)
	})
}

// write appends a record to topic t.
func write(c *testbed.Cluster, word string) {
	c.Helper()
	client := c.Client()
	defer client.Close()
	c.Produce(client, testbed.Keyed(word))
}

func upload(c *testbed.Cluster, word string) {
	c.Helper()
	write(c, word)
	end := c.EndOf("t", 0)
	c.Within(3*time.Minute, "the record is uploaded", func() bool { return c.TierOfT().End == end })
}

// expectUnchanged returns a function that checks that the bucket has the same keys as now.
func expectUnchanged(c *testbed.Cluster) func() {
	before := c.Objects("")
	return func() {
		c.Helper()
		testbed.ExpectEqual(c.T, "the keys in the bucket", strings.Join(c.Objects(""), "\n"), strings.Join(before, "\n"))
	}
}

func startIsRejected(c *testbed.Cluster, words ...string) {
	c.Helper()
	c.Start(4)
	c.ExpectFailedStart(4, words...)
}

// restoreAlone loses the disks of node 4, and returns the records that a restore brings back.
func restoreAlone(c *testbed.Cluster) string {
	c.Helper()
	if c.Members[4].Process != nil {
		c.Crash(machine.LoseAllUnsynced, 4)
	}
	c.Wipe(4)
	c.Restore(4, firn.RestoreOptions{})
	c.Begin(4)
	return c.CommittedWords()
}

// outdatedDisks returns a snapshot of node 4, which then uploads b=2 and c=3, creates a topic and is lost.
func outdatedDisks(c *testbed.Cluster) *machine.Disks {
	c.Helper()
	snapshot := c.Members[4].Disks.Clone(machine.LoseNothing, c.Random)
	c.CreateOn([]int{4}, "later", nil)
	upload(c, "b=2")
	upload(c, "c=3")
	c.Sleep(10 * time.Minute)
	c.Crash(machine.LoseAllUnsynced, 4)
	c.Members[4].Disks = snapshot.Clone(machine.LoseNothing, c.Random)
	return snapshot
}

func TestOwnershipRejectsSingleNodeWithAnotherStore(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.Stop(4)
		for _, store := range []string{"", "", "s3://other", "s3://other"} {
			c.SetStore(store, 4)
			startIsRejected(c, "firn.object.store", "firn tier adopt")
		}
		if written := testbed.CountObjects(t, c.Members[4].Disks.Bucket, ""); written > 0 {
			t.Errorf("the wrong store has %d objects", written)
		}
		c.SetStore(testbed.SharedStore, 4)
		c.Begin(4)
		upload(c, "b=2")
		testbed.ExpectEqual(t, "the restored records", restoreAlone(c), "a=1 b=2")
	})
}

// The copy has the newest checkpoint, but not the segment that was uploaded after it.
func TestOwnershipAcceptsOnlyCompleteCopyOfStore(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.Restart(4)
		c.Sleep(time.Second)
		c.Members[4].Disks.Bucket = c.Bucket.Clone()
		upload(c, "b=2")
		c.Crash(machine.LoseNothing, 4) // a clean stop would write another checkpoint
		c.SetStore("s3://copy", 4)
		startIsRejected(c, "it lacks the remote segment", "firn tier copy")
		c.Members[4].Disks.Bucket = c.Bucket.Clone()
		c.Begin(4)
		upload(c, "c=3")
		c.ExpectCommittedWords("from the copy", "a=1 b=2 c=3")
	})
}

// Each start adds entries to the old metadata log, which so passes the index of the newest checkpoint.
func TestOwnershipRejectsOldDiskSnapshotOnEveryStart(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		outdatedDisks(c)
		unchanged := expectUnchanged(c)
		for range 40 {
			startIsRejected(c, "old disk snapshot", "firn restore")
		}
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.Begin(4)
		for i := range 40 {
			c.Create(4, fmt.Sprint("topic-", i))
		}
		c.Stop(4)
		c.BreakBucket(nil)
		startIsRejected(c, "old disk snapshot")
		unchanged()
		testbed.ExpectEqual(t, "the restored records", restoreAlone(c), "a=1 b=2 c=3")
	})
}

//suite:compat
func TestOwnershipStopsOldDiskSnapshotAfterOutage(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		outdatedDisks(c)
		unchanged := expectUnchanged(c)
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.Begin(4)
		for i := range 40 {
			c.Create(4, fmt.Sprint("topic-", i))
		}
		write(c, "x=9")
		c.BreakBucket(nil)
		c.Sleep(20 * time.Minute)
		testbed.ExpectWords(c.T, c.Findings(4), "critical bucket_ahead", "node 4", "firn restore")
		c.ExpectCommittedWords("on the stopped node", "a=1 x=9")
		unchanged()
	})
}

func TestOwnershipRewritesLostCheckpoint(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
		c.Restart(4)
		c.Sleep(time.Minute)
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.Objects(c.ClusterID().Hex()+"/meta/")...))
		c.Sleep(2 * time.Minute)
		if found := c.Findings(4); strings.Contains(found, "bucket_") {
			t.Errorf("health finds: %s", found)
		}
		_, warnings := logs.Take()
		testbed.ExpectWords(t, strings.Join(warnings, ""), "the latest checkpoint is missing")
		testbed.ExpectEqual(t, "the restored records", restoreAlone(c), "a=1")
	})
}

//suite:compat
func TestOwnershipOfEmptiedBucketKeepsLocalSegmentsUntilAdoption(t *testing.T) {
	testbed.BesideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn([]int{1, 2}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "300000"})
		upload(c, "a=1")
		c.Sleep(time.Minute)
		c.Must(c.Bucket.Delete(c.Ctx(), c.Objects("")...))
		c.Sleep(2 * time.Minute)
		write(c, "b=2")
		c.Sleep(30 * time.Minute)
		testbed.ExpectWords(c.T, c.Findings(1), "critical bucket_wrong", "firn.object.store", "firn tier adopt")
		c.ExpectCommittedWords("after local retention", "a=1 b=2")
		if status, body := c.HTTP(4, "POST", view.PathErase+"/t?format=text", "a"); status == 200 {
			c.Errorf("an erasure is accepted: %s", body)
		}
		if keys := c.Objects(""); len(keys) > 0 {
			c.Fatalf("the cluster has written %v", keys)
		}

		c.Stop(3)
		report := c.Adopt(3, restore.AdoptOptions{Execute: true})
		if want := []owner.Range{{Topic: "t", End: 1}}; report.Cause != owner.WrongStore ||
			!slices.Equal(report.Missing, want) {
			c.Errorf("the adoption reports %+v", report)
		}
		c.Begin(3)
		c.Within(10*time.Minute, "uploads continue", func() bool { return c.TierOfT().End == 2 })
		c.Sleep(2 * time.Minute)
		if found := c.Findings(1); strings.Contains(found, "bucket_") {
			c.Errorf("health finds: %s", found)
		}
	})
}

func TestOwnershipRejectsQuorumRecoveryWithWrongStore(t *testing.T) {
	testbed.WithOneVoter(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{4}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 100)
		c.Sleep(10 * time.Second)
		c.Crash(machine.LoseAllUnsynced, c.Running()...)
		c.Voters = []int{4}
		right := c.Bucket
		c.Bucket = objectstore.NewMemory()
		options := firn.RecoverOptions{Execute: true}
		options.Lost = append(options.Lost, 1)
		if _, err := c.Recover(4, options); err == nil || !strings.Contains(err.Error(), "firn.object.store") {
			c.Errorf("with an empty store: %v", err)
		}
		c.Bucket = right
		testbed.Try(c.Recover(4, options)).OrFail(c.T)
	})
}

// takeOverNode4 restores the cluster of node 4, which keeps running, on node 5.
func takeOverNode4(c *testbed.Cluster) {
	c.Helper()
	c.Voters = []int{5}
	c.Restore(5, firn.RestoreOptions{Force: true, Drill: new(false)})
	c.Begin(5)
}

//suite:compat
func TestOwnershipLossAllowsStartButNoBucketWrites(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		old := c.ClusterID()
		takeOverNode4(c)
		c.Stop(5) // it would delete the backup of its predecessor
		c.Voters = []int{4}
		c.Sleep(time.Minute)
		unchanged := expectUnchanged(c)
		write(c, "b=2")
		c.Sleep(time.Hour)
		c.Restart(4)
		write(c, "c=3")
		c.Sleep(time.Hour)
		successor := testbed.Try(checkpoint.Owner(c.Ctx(), c.Bucket, old)).OrFail(t)
		testbed.ExpectWords(t, c.Findings(4), "critical bucket_taken_over", successor.Hex())
		c.ExpectCommittedWords("on the old cluster", "a=1 b=2 c=3")
		unchanged()
	})
}

//suite:compat
func TestOwnershipLossUploadsNoErasedRecord(t *testing.T) {
	testbed.InCluster(t, 1, 0, nil, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", map[string]string{"retention.ms": "-1"})
		write(c, testbed.ErasedKey+"=1")
		c.Sleep(70 * time.Minute)
		write(c, testbed.ErasedKey+"=2") // its segment is sealed an hour later
		takeOverNode4(c)
		if status, body := c.HTTP(5, "POST", view.PathErase+"/t?format=text", testbed.ErasedKey); status != 200 {
			c.Fatal(status, body)
		}
		c.Within(30*time.Minute, "the erasure is done", func() bool {
			_, body := c.Get(5, view.PathErasures)
			return strings.Contains(body, `"state":"done"`)
		})
		c.Sleep(time.Hour)
		for _, data := range c.Bucket.AllVersions() {
			if testbed.HasErasedKey(c.Unpacked(data)) {
				c.Fatal("an hour after the erasure is done, an object in the bucket has the key")
			}
		}
	})
}

func TestOwnershipScratchDirectoryDeclaresStoreLost(t *testing.T) {
	testbed.InScenario(t, 155, []string{"firn.object.store=file:///mnt/bucket"}, func(s *testbed.Scenario) {
		s.Stop()
		s.WrapBucket = func(objectstore.Bucket) objectstore.Bucket { return nil } // the node opens the URL
		s.Start()
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		s.Stop()

		testbed.Must(t, s.Disks.Files.RemoveAll("/mnt/bucket"))
		testbed.Must(t, s.Disks.Files.MkdirAll("/mnt/bucket/.tmp"))
		s.Start()
		sent := s.ProduceTimed("events", 500, 500)
		s.AwaitRemoteOnly("events")
		testbed.ExpectSame(t, s.ReadTo("events", 0, 500, 1000), sent)
		if _, err := s.Disks.Files.Stat("/mnt/bucket/.tmp/replaced"); err == nil {
			t.Error("the declaration would cover a later loss too")
		}
	})
}

// No checkpoint is written between the snapshot and the crash.
func TestOwnershipRejectsSnapshotThatLacksOneUpload(t *testing.T) {
	withOwner(t, func(c *testbed.Cluster) {
		c.Restart(4)
		c.Sleep(time.Second)
		snapshot := c.Members[4].Disks.Clone(machine.LoseNothing, c.Random)
		upload(c, "b=2")
		c.Crash(machine.LoseAllUnsynced, 4)
		current, unchanged := c.Members[4].Disks, expectUnchanged(c)
		c.Members[4].Disks = snapshot
		for range 2 { // the first attempt ends with a clean shutdown
			startIsRejected(c, "old disk snapshot", "the local log ends at offset 1")
		}
		report := c.Adopt(4, restore.AdoptOptions{})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 2}}; !slices.Equal(report.Abandoned, want) {
			t.Errorf("the dry run reports %+v", report)
		}
		unchanged()
		c.Members[4].Disks = current
		c.Begin(4)
		c.ExpectCommittedWords("on the current disk", "a=1 b=2")
	})
}
