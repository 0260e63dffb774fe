//go:build integration

package integration

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
)

// withOwner runs a scenario on node 4 alone, with the default checkpoint interval. Topic t has a=1 in the bucket only.
func withOwner(t *testing.T, level int16, body func(c *cluster)) {
	inCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.beginAt(level, 4)
		c.createOn([]int{4}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "1000"})
		c.upload("a=1")
		c.sleep(2 * time.Minute)
		body(c)
	})
}

// atBothLevels runs a scenario without and with generations.
func atBothLevels(t *testing.T, body func(t *testing.T, c *cluster)) {
	for _, level := range []int16{command.Level8, command.Level9} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			withOwner(t, level, func(c *cluster) { body(c.t, c) })
		})
	}
}

// write appends a record to topic t.
func (c *cluster) write(word string) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	c.produce(client, keyed(word))
}

func (c *cluster) upload(word string) {
	c.t.Helper()
	c.write(word)
	end := c.endOf("t", 0)
	c.within(3*time.Minute, "the record is uploaded", func() bool { return c.tierOfT().End == end })
}

// expectUnchanged returns a function that checks that the bucket has the same keys as now.
func (c *cluster) expectUnchanged() func() {
	before := c.objects("")
	return func() {
		c.t.Helper()
		expectEqual(c.t, "the keys in the bucket", strings.Join(c.objects(""), "\n"), strings.Join(before, "\n"))
	}
}

func (c *cluster) startIsRejected(words ...string) {
	c.t.Helper()
	c.start(4)
	c.rejects(4, words...)
}

// restoreAlone loses the disks of node 4, and returns the records that a restore brings back.
func (c *cluster) restoreAlone() string {
	c.t.Helper()
	if c.members[4].run != nil {
		c.crash(loseAllUnsynced, 4)
	}
	c.wipe(4)
	c.restore(4, firn.RestoreOptions{})
	c.begin(4)
	return c.committedWords()
}

// outdatedDisks returns a snapshot of node 4, which then uploads b=2 and c=3, creates a topic and is lost.
func (c *cluster) outdatedDisks() *disks {
	c.t.Helper()
	snapshot := c.members[4].disks.Clone(loseNothing, c.random)
	c.createOn([]int{4}, "later", nil)
	c.upload("b=2")
	c.upload("c=3")
	c.sleep(10 * time.Minute)
	c.crash(loseAllUnsynced, 4)
	c.members[4].disks = snapshot.Clone(loseNothing, c.random)
	return snapshot
}

func (c *cluster) adopt(id int, options restore.AdoptOptions) *restore.AdoptReport {
	c.t.Helper()
	m := c.members[id]
	return try(restore.Adopt(c.context(), c.config(m), firn.Dependencies{
		Logger: slog.New(slog.DiscardHandler), FS: m.disks.Files, PebbleFS: m.disks.Metadata(),
		Network: c.network.Host(host(id)), Bucket: c.bucket,
	}, options)).orFail(c.t)
}

func TestASingleNodeDoesNotStartWithAnotherStore(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		c.stop(4)
		for _, store := range []string{"", "", "s3://other", "s3://other"} {
			c.give(store, 4)
			c.startIsRejected("firn.object.store", "firn tier adopt")
		}
		if written := objects(t, c.members[4].disks.Bucket, ""); written > 0 {
			t.Errorf("the wrong store has %d objects", written)
		}
		c.give(sharedStore, 4)
		c.begin(4)
		c.upload("b=2")
		expectEqual(t, "the restored records", c.restoreAlone(), "a=1 b=2")
	})
}

// The copy has the newest checkpoint, but not the segment that was uploaded after it.
func TestASingleNodeStartsWithACopyOfItsStoreOnlyIfThatIsComplete(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, c *cluster) {
		c.restart(4)
		c.sleep(time.Second)
		c.members[4].disks.Bucket = c.bucket.Clone()
		c.upload("b=2")
		c.stop(4)
		c.give("s3://copy", 4)
		c.startIsRejected("it lacks the remote segment", "firn tier copy")
		c.members[4].disks.Bucket = c.bucket.Clone()
		c.begin(4)
		c.upload("c=3")
		c.expectCommittedWords("from the copy", "a=1 b=2 c=3")
	})
}

// Each start adds entries to the old metadata log, which so passes the index of the newest checkpoint.
func TestAnOldDiskSnapshotDoesNotStartHoweverOftenItIsTried(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		c.outdatedDisks()
		unchanged := c.expectUnchanged()
		for range 40 {
			c.startIsRejected("old disk snapshot", "firn restore")
		}
		c.breakBucket(new(objectstore.Refuse()))
		c.begin(4)
		for i := range 40 {
			c.create(4, fmt.Sprint("topic-", i))
		}
		c.stop(4)
		c.breakBucket(nil)
		c.startIsRejected("old disk snapshot")
		unchanged()
		expectEqual(t, "the restored records", c.restoreAlone(), "a=1 b=2 c=3")
	})
}

func TestAnOldDiskSnapshotThatStartsDuringAnOutageStopsWhenTheBucketReturns(t *testing.T) {
	withOwner(t, command.Level9, func(c *cluster) {
		c.outdatedDisks()
		unchanged := c.expectUnchanged()
		c.breakBucket(new(objectstore.Refuse()))
		c.begin(4)
		for i := range 40 {
			c.create(4, fmt.Sprint("topic-", i))
		}
		c.write("x=9")
		c.breakBucket(nil)
		c.sleep(20 * time.Minute)
		expectWords(c.t, c.findings(4), "critical bucket_ahead", "node 4", "firn restore")
		c.expectCommittedWords("on the stopped node", "a=1 x=9")
		unchanged()
	})
}

func TestAnAdoptionLetsAnOldDiskSnapshotWinOnce(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		snapshot := c.outdatedDisks()
		unchanged, segments := c.expectUnchanged(), objects(t, c.bucket, segmentObject)
		report := c.adopt(4, restore.AdoptOptions{})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 3}}; report.Cause != owner.Ahead || report.Adopted ||
			!slices.Equal(report.Abandoned, want) || len(report.Missing) > 0 {
			t.Errorf("the dry run reports %+v", report)
		}
		unchanged()
		c.adopt(4, restore.AdoptOptions{Execute: true})
		if again := c.adopt(4, restore.AdoptOptions{Execute: true}); !again.Adopted || again.Cause != "" {
			t.Errorf("the second adoption reports %+v", again)
		}
		c.begin(4)
		c.upload("x=9") // c=3 would continue it
		c.sleep(5 * time.Minute)
		if found := c.findings(4); strings.Contains(found, "bucket_") || objects(t, c.bucket, segmentObject) != segments+1 {
			t.Errorf("%d segments have become %d, and health finds: %s", segments, objects(t, c.bucket, segmentObject), found)
		}
		c.crash(loseAllUnsynced, 4)
		c.members[4].disks = snapshot
		c.startIsRejected("old disk snapshot")
		expectEqual(t, "the restored records", c.restoreAlone(), "a=1 x=9")
	})
}

func TestALostCheckpointIsWrittenAgain(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		logs := c.keepLogs()
		c.restart(4)
		c.sleep(time.Minute)
		must(t, c.bucket.Delete(c.context(), c.objects(c.clusterID().Hex()+"/meta/")...))
		c.sleep(2 * time.Minute)
		if found := c.findings(4); strings.Contains(found, "bucket_") {
			t.Errorf("health finds: %s", found)
		}
		_, warnings := logs.take()
		expectWords(t, strings.Join(warnings, ""), "the latest checkpoint is missing")
		expectEqual(t, "the restored records", c.restoreAlone(), "a=1")
	})
}

func TestAClusterWithAnEmptiedBucketKeepsItsLocalSegmentsUntilAnOperatorAdoptsIt(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "300000"})
		c.upload("a=1")
		c.sleep(time.Minute)
		must(c.t, c.bucket.Delete(c.context(), c.objects("")...))
		c.sleep(2 * time.Minute)
		c.write("b=2")
		c.sleep(30 * time.Minute)
		expectWords(c.t, c.findings(1), "critical bucket_wrong", "firn.object.store", "firn tier adopt")
		c.expectCommittedWords("after local retention", "a=1 b=2")
		if status, body := c.send(4, "POST", view.PathErase+"/t?format=text", "a"); status == 200 {
			c.t.Errorf("an erasure is accepted: %s", body)
		}
		if keys := c.objects(""); len(keys) > 0 {
			c.t.Fatalf("the cluster has written %v", keys)
		}

		c.stop(3)
		report := c.adopt(3, restore.AdoptOptions{Execute: true})
		if want := []owner.Range{{Topic: "t", End: 1}}; report.Cause != owner.WrongStore ||
			!slices.Equal(report.Missing, want) {
			c.t.Errorf("the adoption reports %+v", report)
		}
		c.begin(3)
		c.within(10*time.Minute, "uploads continue", func() bool { return c.tierOfT().End == 2 })
		c.sleep(2 * time.Minute)
		if found := c.findings(1); strings.Contains(found, "bucket_") {
			c.t.Errorf("health finds: %s", found)
		}
	})
}

func TestAnAdoptionByAnOutdatedNodeOfAHealthyClusterChangesNothing(t *testing.T) {
	besideController(t, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.createOn([]int{1, 2}, "t", map[string]string{"retention.ms": "-1"})
		c.upload("a=1")
		c.stop(3)
		c.upload("b=2")
		c.sleep(2 * time.Minute)
		if report := c.adopt(3, restore.AdoptOptions{Execute: true}); report.Cause != owner.Ahead {
			c.t.Fatalf("the adoption reports %+v", report)
		}
		c.sleep(2 * time.Minute)
		c.begin(3)
		c.upload("c=3")
		if found := c.findings(1); strings.Contains(found, "bucket_") || objects(c.t, c.bucket, ".abandoned") > 0 {
			c.t.Errorf("segments are given up, or health finds: %s", found)
		}
	})
}

func TestAQuorumRecoveryRejectsAWrongStore(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.createOn([]int{4}, "t", tiered(nil))
		c.batches("t", 0, 0, 100)
		c.sleep(10 * time.Second)
		c.crash(loseAllUnsynced, c.running()...)
		c.voters = []int{4}
		right := c.bucket
		c.bucket = objectstore.NewMemory()
		options := firn.RecoverOptions{Execute: true}
		options.Lost = append(options.Lost, 1)
		if _, err := c.recover(4, options); err == nil || !strings.Contains(err.Error(), "firn.object.store") {
			c.t.Errorf("with an empty store: %v", err)
		}
		c.bucket = right
		try(c.recover(4, options)).orFail(c.t)
	})
}

// takeOverNode4 restores the cluster of node 4, which keeps running, on node 5.
func (c *cluster) takeOverNode4() {
	c.t.Helper()
	c.voters = []int{5}
	c.restore(5, firn.RestoreOptions{})
	c.begin(5)
}

func TestAClusterThatWasTakenOverStartsButWritesNothing(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		old := c.clusterID()
		c.takeOverNode4()
		c.voters = []int{4}
		c.sleep(time.Minute)
		unchanged := c.expectUnchanged()
		c.write("b=2")
		c.sleep(time.Hour)
		c.restart(4)
		c.write("c=3")
		c.sleep(time.Hour)
		successor := try(checkpoint.Owner(c.context(), c.bucket, old)).orFail(t)
		expectWords(t, c.findings(4), "critical bucket_taken_over", successor.Hex())
		c.expectCommittedWords("on the old cluster", "a=1 b=2 c=3")
		unchanged()
	})
}

func TestAClusterThatWasTakenOverUploadsNoErasedRecord(t *testing.T) {
	inCluster(t, 1, 0, nil, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(4)
		c.createOn([]int{4}, "t", map[string]string{"retention.ms": "-1"})
		c.write(erasedKey + "=1")
		c.sleep(70 * time.Minute)
		c.write(erasedKey + "=2") // its segment is sealed an hour later
		c.takeOverNode4()
		if status, body := c.send(5, "POST", view.PathErase+"/t?format=text", erasedKey); status != 200 {
			c.t.Fatal(status, body)
		}
		c.within(30*time.Minute, "the erasure is done", func() bool {
			_, body := c.get(5, view.PathErasures)
			return strings.Contains(body, `"state":"done"`)
		})
		c.sleep(time.Hour)
		for _, data := range c.bucket.AllVersions() {
			if hasErasedKey((&erasing{cluster: c}).unpacked(data)) {
				c.t.Fatal("an hour after the erasure is done, an object in the bucket has the key")
			}
		}
	})
}

func TestCreatingTheScratchFolderDeclaresADirectoryStoreLost(t *testing.T) {
	run(t, 155, []string{"firn.object.store=file:///mnt/bucket"}, func(s *scenario) {
		s.stop()
		s.wrapBucket = func(objectstore.Bucket) objectstore.Bucket { return nil } // the node opens the URL
		s.start()
		s.createTopic("events", 1, tiered(nil))
		s.produceTimed("events", 0, 500)
		s.sink("events")
		s.stop()

		must(t, s.disks.Files.RemoveAll("/mnt/bucket"))
		must(t, s.disks.Files.MkdirAll("/mnt/bucket/.tmp"))
		s.start()
		sent := s.produceTimed("events", 500, 500)
		s.sink("events")
		expectSame(t, s.readTo("events", 0, 500, 1000), sent)
		if _, err := s.disks.Files.Stat("/mnt/bucket/.tmp/replaced"); err == nil {
			t.Error("the declaration would cover a later loss too")
		}
	})
}

// No checkpoint is written between the snapshot and the crash.
func TestASnapshotThatLacksOnlyAnUploadDoesNotStart(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		c.restart(4)
		c.sleep(time.Second)
		snapshot := c.members[4].disks.Clone(loseNothing, c.random)
		c.upload("b=2")
		c.crash(loseAllUnsynced, 4)
		current, unchanged := c.members[4].disks, c.expectUnchanged()
		c.members[4].disks = snapshot
		for range 2 { // the first attempt ends with a clean shutdown
			c.startIsRejected("old disk snapshot", "the local log ends at offset 1")
		}
		report := c.adopt(4, restore.AdoptOptions{})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 2}}; !slices.Equal(report.Abandoned, want) {
			t.Errorf("the dry run reports %+v", report)
		}
		unchanged()
		c.members[4].disks = current
		c.begin(4)
		c.expectCommittedWords("on the current disk", "a=1 b=2")
	})
}

func TestAnAdoptionListsOffsetsThatTheOtherRunHasFilledDifferently(t *testing.T) {
	withOwner(t, command.Level9, func(c *cluster) {
		snapshot := c.members[4].disks.Clone(loseNothing, c.random)
		c.upload("b=2")
		c.sleep(2 * time.Minute)
		c.stop(4)
		first := c.members[4].disks
		c.members[4].disks = snapshot
		c.adopt(4, restore.AdoptOptions{Execute: true})
		c.begin(4)
		c.upload("x=9")
		c.stop(4)
		c.members[4].disks = first
		report := c.adopt(4, restore.AdoptOptions{})
		if want := []owner.Range{{Topic: "t", Start: 1, End: 2}}; !slices.Equal(report.Abandoned, want) {
			c.t.Errorf("the dry run reports %+v", report)
		}
	})
}
