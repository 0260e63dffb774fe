//go:build integration

package integration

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
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// salvageBatches produces batches of one record to t-0.
func (c *cluster) salvageBatches(first, count int) []*kgo.Record {
	client, sent := c.client(), numbered("t", 0, first, count, 1000)
	defer client.Close()
	for _, record := range sent {
		c.produce(client, record)
	}
	return sent
}

// salvageKeeps reports whether a directory of t-0 on one of some brokers, or an object, contains a text.
func (c *cluster) salvageKeeps(text string, ids ...int) bool {
	for _, id := range ids {
		for _, folder := range c.foldersNamed(id, "t") {
			if bytes.Contains(c.logIn(id, folder), []byte(text)) {
				return true
			}
		}
	}
	for _, data := range c.bucket.AllVersions() {
		if bytes.Contains(data, []byte(text)) {
			return true
		}
	}
	return false
}

func TestTheLastUploadOfADeletedTopicPrefersAnIntactReplica(t *testing.T) {
	t.Run("active segment", func(t *testing.T) {
		lastUploadBesideIntactReplicas(t, map[string]string{"internal.segment.bytes": "1000000"})
	})
	t.Run("sealed segment", func(t *testing.T) {
		lastUploadBesideIntactReplicas(t, map[string]string{"remote.log.copy.disable": "true", "local.retention.ms": "-2"})
	})
}

func lastUploadBesideIntactReplicas(t *testing.T, settings map[string]string) {
	besideUndoController(t, func(c *cluster) {
		t := c.t
		c.createOn([]int{1, 2, 3}, "t", tiered(settings))
		sent := c.salvageBatches(0, 30)
		c.sleep(5 * time.Second)
		c.stop(3)
		c.stop(2)
		c.stop(1)
		c.flipByteOfT(1, 200)
		c.begin(1, 2, 3)
		c.inSync("t")
		expectEqual(t, "leader", c.partition("t").Leader, 1)
		c.deleteTopic("t")
		c.sleep(45 * time.Second)
		c.undoTopic("t", "")
		c.inSync("t")
		c.sleep(10 * time.Second)
		if code := c.fetchAt(c.leaderOf("t", 0), "", 0).ErrorCode; code != 0 {
			t.Fatalf("two replicas had offset 0 intact, but after the undo its fetch returns %v", kerr.ErrorForCode(code))
		}
		expectSame(t, c.readTo("t", 0, 0, 30), sent)
	})
}

// The corruption is known when the parked log is opened, because its index has to be rebuilt.
func TestTheLastUploadGivesUpNothingThatOtherReplicasHave(t *testing.T) {
	for _, position := range []int{200, inFirstLength} {
		for _, when := range []string{"stopped", "running"} {
			t.Run(fmt.Sprint(position, when), func(t *testing.T) {
				besideUndoController(t, func(c *cluster) {
					c.createOn([]int{1, 2, 3}, "t", salvageTopic())
					c.salvageBatches(0, 30)
					c.sleep(5 * time.Second)
					c.stop(3)
					c.stop(2)
					c.stop(1)
					c.flipByteOfT(1, position)
					remove := func() {
						must(c.t, c.members[1].disks.Files.RemoveAll(c.folderOf(1, "t", 0)+"/00000000000000000000.index"))
					}
					if when == "stopped" {
						remove()
					}
					c.begin(1, 2, 3)
					c.inSync("t")
					if when == "running" {
						remove()
					}
					c.deleteTopic("t")
					c.sleep(45 * time.Second)
					c.undoTopic("t", "")
					c.inSync("t")
					c.sleep(10 * time.Second)
					if code := c.fetchAt(c.leaderOf("t", 0), "", 0).ErrorCode; code != 0 {
						c.t.Errorf("two replicas had offset 0 intact, but its fetch returns %v", kerr.ErrorForCode(code))
					}
				})
			})
		}
	}
}

func TestTheLastUploadOfTheOnlyReplicaPassesACorruptSegment(t *testing.T) {
	besideUndoController(t, func(c *cluster) {
		c.createOn([]int{1}, "t", salvageTopic())
		sent := c.salvageBatches(0, 60)
		c.stop(1)
		c.flipByteOfT(1, 200)
		c.begin(1)
		c.sleep(5 * time.Second)
		c.deleteTopic("t")
		c.sleep(50 * time.Second)
		if p := c.deletedTopics()[0].Partitions[0]; p.End != 60 {
			t.Fatalf("the last upload is stuck: %+v", p)
		}
		c.undoTopic("t", "")
		c.sleep(10 * time.Second)
		expectSame(t, c.readTo("t", 0, 1, 60), sent[1:])
	})
}

func TestACorruptSegmentDeletesNoLocalSegmentThatTheBucketLacks(t *testing.T) {
	t.Run("the bucket is empty", func(t *testing.T) {
		corruptWithoutRemoteCopies(t, func(c *cluster) []string { return c.objects("") })
	})
	t.Run("one object is missing", func(t *testing.T) {
		corruptWithoutRemoteCopies(t, func(c *cluster) []string { return c.objects(c.historyOf("t") + "0/seg/")[:1] })
	})
}

func corruptWithoutRemoteCopies(t *testing.T, missing func(c *cluster) []string) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{"local.retention.ms": "-2", "firn.remote.roll.ms": "2000"}))
		c.salvageBatches(0, 80)
		c.awaitUploadOfT()
		c.sleep(3 * time.Minute)
		c.stop(1)
		files, folder := c.members[1].disks.Files, c.folderOf(1, "t", 0)
		names := slices.DeleteFunc(try(files.List(folder)).orFail(t), func(name string) bool {
			return !strings.HasSuffix(name, ".log")
		})
		name := folder + "/" + names[2]
		data, at := try(vfs.ReadFile(files, name)).orFail(t), 0
		for range 5 {
			at += 12 + int(binary.BigEndian.Uint32(data[at+8:]))
		}
		offset := int64(binary.BigEndian.Uint64(data[at:]))
		data[at+9] ^= 0xff
		must(t, vfs.WriteFileAtomic(files, name, data))
		c.begin(1)
		c.sleep(30 * time.Second)
		must(t, c.bucket.Delete(c.context(), missing(c)...))
		c.sleep(5 * time.Minute)
		if !c.salvageKeeps("record 3", 1) {
			t.Fatal("setup: the records are not local")
		}
		if c.fetchAt(1, "", offset).ErrorCode == 0 {
			t.Fatal("the corrupt batch is served")
		}
		c.sleep(time.Minute)
		if code := c.fetchAt(1, "", 0).ErrorCode; code != 0 || !c.salvageKeeps("t-0 record 0", 1) {
			t.Errorf("offset %d is corrupt; the only copy of the intact segments below it is deleted: a fetch of 0 returns %v",
				offset, kerr.ErrorForCode(code))
		}
	})
}

func TestAHoldKeepsTheBytesOfACorruptBatch(t *testing.T) {
	besideController(t, nil, func(c *cluster) {
		c.createOn([]int{1}, "t", tiered(map[string]string{
			"remote.log.copy.disable": "true", "local.retention.ms": "-2", "firn.remote.pack": "false",
		}))
		c.configure(4, "t", "firn.hold=true")
		c.salvageBatches(0, 30)
		c.stop(1)
		c.flipByteOfT(1, 200)
		c.begin(1)
		had := c.salvageKeeps("t-0 record 0", 1)
		c.configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		c.sleep(5 * time.Minute)
		if !c.salvageKeeps("t-0 record 0", 1) {
			t.Errorf("under a hold, the file with the corrupt batch (%v) is deleted and no copy is kept", had)
		}
	})
}

func TestLostOffsetsOutlastRewritesAndARestoreUntilTheyAreErased(t *testing.T) {
	settings := []string{
		"firn.tier.checkpoint.interval.ms=2000", "log.cleaner.backoff.ms=1000", "firn.tier.gc.grace.ms=3000",
	}
	for _, policy := range []string{"delete", "compact"} {
		t.Run(policy, func(t *testing.T) {
			besideController(t, settings, func(c *cluster) {
				c.createOn([]int{1}, "t", tiered(map[string]string{
					"remote.log.copy.disable": "true", "local.retention.ms": "-2",
					"cleanup.policy": policy, "firn.undo.ms": "0", "internal.segment.bytes": "1500",
				}))
				sent := c.salvageBatches(0, 2)[1:]
				c.stop(1)
				c.flipByteOfT(1, 200)
				c.begin(1)
				c.configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
				c.awaitUploadOfT()
				for i := range 11 {
					sent = append(sent, c.salvageBatches(2+i, 1)...)
					c.awaitUploadOfT()
				}
				c.sleep(20 * time.Minute)
				check := func(findings ...string) {
					if code := c.fetchAt(c.leaderOf("t", 0), "", 0).ErrorCode; code != kerr.InvalidRecord.Code {
						t.Errorf("a fetch of the lost offset returns %v", kerr.ErrorForCode(code))
					}
					expectSame(t, c.readTo("t", 0, 1, 13), sent)
					c.expectHealth(4, findings...)
				}
				check("records_lost", "records_corrupt", "single_replicas")
				c.crash(loseAllUnsynced, c.running()...)
				c.wipe(1, 2, 3, 4)
				c.restore(4, firn.RestoreOptions{})
				c.begin(1, 2, 3, 4)
				c.sleep(10 * time.Second)
				check("records_corrupt", "single_replicas")
				c.eraseLostOffsets(0)
				expectSame(t, c.everything("t", 0), sent)
				c.expectHealth(4, "single_replicas")
			})
		})
	}
}

func TestAShutdownDoesNotWaitForASlowCompaction(t *testing.T) {
	inCluster(t, 1, 0, []string{"log.cleaner.backoff.ms=1000", "firn.tier.merge.bytes=0"}, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(4)
		c.createOn([]int{4}, "t", tiered(map[string]string{"firn.remote.pack": "false", "firn.remote.roll.ms": "2000"}))
		c.salvageBatches(0, 1)
		c.salvageBatches(0, 16)
		c.awaitUploadOfT()
		c.sleep(10 * time.Second)
		c.slowUploads(4, 10)
		c.configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact")
		c.sleep(time.Minute)
		begun := time.Now()
		err := c.endRun(c.members[4], 3*time.Hour)
		if took := time.Since(begun); err != nil || took > time.Minute {
			t.Errorf("the shutdown takes %v: %v", took, err)
		}
	})
}

// eraseLostOffsets erases offsets of t-0, and checks that the dry run and the receipt count each of them.
func (c *cluster) eraseLostOffsets(offsets ...int) {
	c.t.Helper()
	e, file := &erasing{cluster: c}, ""
	for _, offset := range offsets {
		file += fmt.Sprintf("0:%d\n", offset)
	}
	found := e.dryRun(keylist.Offsets, file)
	if found.Records != int64(len(offsets)) || found.Unmatched != 0 {
		c.t.Errorf("the dry run finds %+v", found)
	}
	must(c.t, e.tryOrder(e.request(keylist.Offsets, file)))
	expectEqual(c.t, "erased records", e.awaitStage(image.ErasureDone).Receipt.Records, int64(len(offsets)))
}

func TestAnErasureTurnsOnlyTheListedLostOffsetsIntoAGap(t *testing.T) {
	besideController(t, []string{"firn.tier.checkpoint.interval.ms=2000", "firn.tier.gc.grace.ms=3000"}, func(c *cluster) {
		c.createOn([]int{1}, "t", salvageTopic())
		client := c.client(kgo.ProducerLinger(time.Second))
		c.produce(client, numbered("t", 0, 0, 5, 100)...)
		client.Close()
		sent := c.salvageBatches(5, 30)
		c.stop(1)
		c.flipByteOfT(1, inFirstRecord)
		c.begin(1)
		c.configure(4, "t", "remote.log.copy.disable=false", "firn.remote.roll.ms=2000")
		c.awaitUploadOfT()
		expectEqual(t, "directories with the corrupt file", len(c.lostFolders(1)), 1)
		c.eraseLostOffsets(0, 1, 3)
		expectEqual(t, "directories with the corrupt file", len(c.lostFolders(1)), 0)
		expectEqual(t, "the error of a fetch", c.fetchAt(1, "", 0).ErrorCode, kerr.InvalidRecord.Code)
		if said := c.expectHealth(4, "records_corrupt", "single_replicas"); !strings.Contains(said, "offsets 2 to 2") ||
			!strings.Contains(said, "firn erase t --offsets") {
			t.Errorf("health says %s", said)
		}
		c.eraseLostOffsets(2, 4)
		expectSame(t, c.everything("t", 0), sent)
		c.expectHealth(4, "single_replicas")
	})
}

// salvageTopic returns the settings of a topic that uploads nothing yet, and keeps its local segments.
func salvageTopic() map[string]string {
	return tiered(map[string]string{"remote.log.copy.disable": "true", "local.retention.ms": "-2"})
}
