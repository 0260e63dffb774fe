//go:build integration

package tiered

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// withCorruptSegment writes 60 batches of one record to topic t without uploading them. It then corrupts the first
// batch on the first replica, and leaves the others stopped.
func withCorruptSegment(t *testing.T, replicas []int, body func(c *testbed.Cluster, sent []*kgo.Record)) {
	testbed.BesideController(t, []string{"firn.tier.checkpoint.interval.ms=2000"}, func(c *testbed.Cluster) {
		c.CreateOn(replicas, "t", testbed.Tiered(map[string]string{
			"remote.log.copy.disable": "true", "local.retention.ms": "-2", "min.insync.replicas": "1",
		}))
		client, sent := c.Client(), testbed.Numbered("t", 0, 0, 60, 1000)
		for _, record := range sent {
			c.Produce(client, record)
		}
		client.Close()
		c.Stop(replicas[1:]...)
		c.Stop(replicas[0])
		files, name := c.Members[replicas[0]].Disks.Files, c.FolderOf(replicas[0], "t", 0)+"/00000000000000000000.log"
		data := testbed.Try(vfs.ReadFile(files, name)).OrFail(t)
		data[70] ^= 1
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(replicas[0])
		c.Configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		body(c, sent)
	})
}

func TestCorruptSegmentOfOnlyReplicaIsReportedAndUploadsContinue(t *testing.T) {
	withCorruptSegment(t, []int{1}, func(c *testbed.Cluster, sent []*kgo.Record) {
		expectLoss := func(leader int, findings ...string) {
			t.Helper()
			c.Sleep(10 * time.Second)
			if code := c.FetchAt(leader, "", 0).ErrorCode; code != kerr.InvalidRecord.Code {
				t.Errorf("a fetch of the lost offset returns %v", kerr.ErrorForCode(code))
			}
			testbed.ExpectSame(t, c.ReadTo("t", 0, 1, 60), sent[1:])
			if said := c.ExpectHealth(4, findings...); !strings.Contains(said, "offsets 0 to 0 of t-0") {
				t.Errorf("health says %s", said)
			}
		}
		c.AwaitUploadOfT()
		expectLoss(1, "records_lost", "records_corrupt", "single_replicas")
		c.Crash(machine.LoseAllUnsynced, c.Running()...)
		c.Wipe(1, 2, 3, 4)
		report := c.Restore(4, firn.RestoreOptions{})
		if said := fmt.Sprint(report.Topics); !strings.Contains(said, "offsets [0, 1) are lost") {
			t.Errorf("the restore reports %s", said)
		}
		c.Begin(1, 2, 3, 4)
		expectLoss(c.LeaderOf("t", 0), "records_corrupt", "single_replicas")
	})
}

func TestCorruptSegmentIsKeptWhileAnotherReplicaIsDown(t *testing.T) {
	withCorruptSegment(t, []int{1, 2}, func(c *testbed.Cluster, sent []*kgo.Record) {
		c.Sleep(5 * time.Minute)
		if c.TierOfT().End != 0 {
			t.Fatalf("the partition is uploaded up to offset %d", c.TierOfT().End)
		}
		c.Begin(2)
		c.AwaitUploadOfT()
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 60), sent)
	})
}

// salvageKeeps reports whether a directory of t-0 on one of some brokers, or an object, contains a text.
func salvageKeeps(c *testbed.Cluster, text string, ids ...int) bool {
	for _, id := range ids {
		for _, folder := range c.FoldersNamed(id, "t") {
			if bytes.Contains(c.LogIn(id, folder), []byte(text)) {
				return true
			}
		}
	}
	for _, data := range c.Bucket.AllVersions() {
		if bytes.Contains(data, []byte(text)) {
			return true
		}
	}
	return false
}

func TestCorruptSegmentMakesLastUploadPreferIntactReplica(t *testing.T) {
	t.Run("active segment", func(t *testing.T) {
		lastUploadBesideIntactReplicas(t, map[string]string{"internal.segment.bytes": "1000000"})
	})
	t.Run("sealed segment", func(t *testing.T) {
		lastUploadBesideIntactReplicas(t, map[string]string{"remote.log.copy.disable": "true", "local.retention.ms": "-2"})
	})
}

func lastUploadBesideIntactReplicas(t *testing.T, settings map[string]string) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		t := c.T
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(settings))
		c.Configure(4, "t", "min.insync.replicas=1") // broker 1 is then the only one that can be elected
		sent := c.SalvageBatches(0, 30)
		c.Sleep(5 * time.Second)
		c.Stop(3)
		c.Stop(2)
		c.Stop(1)
		c.FlipByteOfT(1, 200)
		c.Begin(1, 2, 3)
		c.AwaitInSync("t")
		testbed.ExpectEqual(t, "leader", c.Partition("t").Leader, 1)
		c.DeleteTopic("t")
		c.Sleep(45 * time.Second)
		c.UndoTopic("t", "")
		c.AwaitInSync("t")
		c.Sleep(10 * time.Second)
		if code := c.FetchAt(c.LeaderOf("t", 0), "", 0).ErrorCode; code != 0 {
			t.Fatalf("two replicas had offset 0 intact, but after the undo its fetch returns %v", kerr.ErrorForCode(code))
		}
		testbed.ExpectSame(t, c.ReadTo("t", 0, 0, 30), sent)
	})
}

// The corruption is known when the parked log is opened, because its index has to be rebuilt.
func TestCorruptSegmentInLastUploadLosesNothingThatOtherReplicasHave(t *testing.T) {
	for _, position := range []int{200, testbed.InFirstLength} {
		for _, when := range []string{"stopped", "running"} {
			t.Run(fmt.Sprint(position, when), func(t *testing.T) {
				testbed.BesideUndoController(t, func(c *testbed.Cluster) {
					c.CreateOn([]int{1, 2, 3}, "t", testbed.SalvageTopic())
					c.SalvageBatches(0, 30)
					c.Sleep(5 * time.Second)
					c.Stop(3)
					c.Stop(2)
					c.Stop(1)
					c.FlipByteOfT(1, position)
					remove := func() {
						c.Must(c.Members[1].Disks.Files.RemoveAll(c.FolderOf(1, "t", 0) + "/00000000000000000000.index"))
					}
					if when == "stopped" {
						remove()
					}
					c.Begin(1, 2, 3)
					c.AwaitInSync("t")
					if when == "running" {
						remove()
					}
					c.DeleteTopic("t")
					c.Sleep(45 * time.Second)
					c.UndoTopic("t", "")
					c.AwaitInSync("t")
					c.Sleep(10 * time.Second)
					if code := c.FetchAt(c.LeaderOf("t", 0), "", 0).ErrorCode; code != 0 {
						c.Errorf("two replicas had offset 0 intact, but its fetch returns %v", kerr.ErrorForCode(code))
					}
				})
			})
		}
	}
}

func TestCorruptSegmentOfOnlyReplicaDoesNotBlockLastUpload(t *testing.T) {
	testbed.BesideUndoController(t, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.SalvageTopic())
		sent := c.SalvageBatches(0, 60)
		c.Stop(1)
		c.FlipByteOfT(1, 200)
		c.Begin(1)
		c.Sleep(5 * time.Second)
		c.DeleteTopic("t")
		c.Sleep(50 * time.Second)
		if p := c.DeletedTopics()[0].Partitions[0]; p.End != 60 {
			t.Fatalf("the last upload is stuck: %+v", p)
		}
		c.UndoTopic("t", "")
		c.Sleep(10 * time.Second)
		testbed.ExpectSame(t, c.ReadTo("t", 0, 1, 60), sent[1:])
	})
}

//suite:compat
func TestCorruptSegmentDeletesNoLocalSegmentThatBucketLacks(t *testing.T) {
	t.Run("the bucket is empty", func(t *testing.T) {
		corruptWithoutRemoteCopies(t, func(c *testbed.Cluster) []string { return c.Objects("") })
	})
	t.Run("one object is missing", func(t *testing.T) {
		corruptWithoutRemoteCopies(t, func(c *testbed.Cluster) []string { return c.Objects(c.PrefixOf("t") + "0/seg/")[:1] })
	})
}

func corruptWithoutRemoteCopies(t *testing.T, missing func(c *testbed.Cluster) []string) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2", "firn.remote.roll.ms": "2000"}))
		sent := c.SalvageBatches(0, 80)
		c.AwaitUploadOfT()
		c.Sleep(3 * time.Minute)
		c.Stop(1)
		files, folder := c.Members[1].Disks.Files, c.FolderOf(1, "t", 0)
		names := slices.DeleteFunc(testbed.Try(files.List(folder)).OrFail(t), func(name string) bool {
			return !strings.HasSuffix(name, ".log")
		})
		name := folder + "/" + names[2]
		data, at := testbed.Try(vfs.ReadFile(files, name)).OrFail(t), 0
		for range 5 {
			at += 12 + int(binary.BigEndian.Uint32(data[at+8:]))
		}
		offset := int64(binary.BigEndian.Uint64(data[at:]))
		header := slices.Clone(data[at:][:21])
		data[at+9] ^= 0xff
		testbed.Must(t, vfs.WriteFileAtomic(files, name, data))
		c.Begin(1)
		c.Sleep(30 * time.Second)
		c.Members[1].Bucket.SetRules(objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()}) // no repair
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), missing(c)...))
		c.Sleep(5 * time.Minute)
		if !salvageKeeps(c, "record 3", 1) {
			t.Fatal("setup: the records are not local")
		}
		if got := c.FetchAt(1, "", offset); got.ErrorCode == 0 && !bytes.HasPrefix(got.RecordBatches, header) {
			t.Fatal("the corrupt batch is served")
		}
		c.Sleep(time.Minute)
		if code := c.FetchAt(1, "", 0).ErrorCode; code != 0 || !salvageKeeps(c, "t-0 record 0", 1) {
			t.Errorf("offset %d is corrupt; the only copy of the intact segments below it is deleted: a fetch of 0 returns %v",
				offset, kerr.ErrorForCode(code))
		}
		if len(c.Segments()) > 0 { // each record has an intact copy, so both repairs succeed
			c.Members[1].Bucket.SetRules()
			c.Within(20*time.Minute, "the corrupt segment is dropped", func() bool {
				return c.OffsetAt("t", 0, testbed.EarliestLocal) > offset
			})
			testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
		}
	})
}

func TestCorruptSegmentKeepsItsBytesUnderLegalHold(t *testing.T) {
	testbed.BesideController(t, nil, func(c *testbed.Cluster) {
		c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{
			"remote.log.copy.disable": "true", "local.retention.ms": "-2", "firn.remote.pack": "false",
		}))
		c.Configure(4, "t", "firn.hold=true")
		c.SalvageBatches(0, 30)
		c.Stop(1)
		c.FlipByteOfT(1, 200)
		c.Begin(1)
		had := salvageKeeps(c, "t-0 record 0", 1)
		c.Configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		c.Sleep(5 * time.Minute)
		if !salvageKeeps(c, "t-0 record 0", 1) {
			t.Errorf("under a hold, the file with the corrupt batch (%v) is deleted and no copy is kept", had)
		}
	})
}
