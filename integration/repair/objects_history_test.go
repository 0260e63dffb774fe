//go:build integration

package repair

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/tiering/segment"
)

func (c objectCluster) restoreNode() {
	c.Sleep(10 * time.Second)
	c.Crash(machine.LoseAllUnsynced, 4)
	c.Wipe(4)
	c.Restore(4, firn.RestoreOptions{})
	c.Begin(4)
}

func (c objectCluster) dropBelow(offset int64) {
	testbed.Must(c.T, c.DeleteBelow(offset))
	c.ExpectResponse(4, "POST "+view.PathUndoDrop+"/t", http.StatusOK)
	c.Eventually("the log start offset", func() any { return c.TierOfT().Start }, offset)
}

func (c objectCluster) erase(offsets string) {
	c.Member(4).Post(view.PathErase+"/t?format=offsets", offsets)
	c.Within(10*time.Minute, "the erasure is done", func() bool { return !c.Inspect(4).Image().Erasing(c.TopicT().ID) })
}

func (c objectCluster) objectsOf(kind segment.Kind) []string {
	return c.Objects(segment.KindPrefix(c.ClusterID(), kafka.TopicIDPartition{ID: c.TopicT().ID}, kind))
}

func TestObjectRepairCoversTheOffsetsThatARestoreSkips(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(1)
		c.restoreNode()
		sent = append(sent, c.upload(1)...)
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), c.objectsOf(segment.KindSegment)...))
		c.verify()
		c.expectNoDamage()
		c.evict()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestObjectRepairFillsAnAdoptedStoreFromInsideAManifest(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(7)
		c.Restart(4)
		sent = append(sent, c.upload(9)...)
		c.dropBelow(50)
		c.adoptEmptyStore()
		c.expectNoDamage()
		sent = append(sent, c.upload(6)...)
		c.Sleep(time.Minute)
		c.verify()
		c.ExpectHealth(4)
		c.restoreNode()
		testbed.ExpectSame(t, c.ReadTo("t", 0, 50, 440), sent[50:])
	})
}

func TestObjectRepairRebuildsTheManifestInWhichTheLogStarts(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(8)
		c.evict()
		c.dropBelow(20)
		c.Sleep(time.Minute) // garbage is collected
		key := c.objectsOf(segment.KindLeaf)[0]
		c.Stop(4)
		c.damage(key, "missing")
		c.Begin(4)
		sent = append(sent, c.upload(1)...)
		c.verify()
		c.expectNoDamage()
		c.evict()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent[20:])
		c.restoreNode()
		testbed.ExpectSame(t, c.ReadTo("t", 0, 20, 180), sent[20:])
		c.dropBelow(100)
		c.Sleep(time.Minute)
		c.verify()
		c.expectNoDamage()
	})
}

func TestObjectRepairRebuildsNoManifestFromAnErasedObject(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		c.upload(8)
		outdated := c.Segments()[1]
		data := c.object(outdated)
		c.dropBelow(20)
		c.erase("0:25")
		leaf := c.objectsOf(segment.KindLeaf)[0]
		c.Stop(4)
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), leaf, c.Segments()[0]))
		c.PutObject(outdated, data)
		c.Begin(4)
		c.verify()
		c.Sleep(10 * time.Second)
		c.Equal("the error at the erased offset", kafka.Errno(c.FetchAt(4, "", 25).ErrorCode), kafka.KafkaStorageError)
	})
}

func TestObjectRepairRejectsAReplicaWithAnAlteredHeader(t *testing.T) {
	withObjects(t, func(c objectCluster, _ []*kgo.Record) {
		intact := c.FetchAt(1, "", 0).RecordBatches
		name := fmt.Sprintf("%s/%020d.log", c.FolderOf(1, "t", 0), 0)
		file := testbed.Try(c.Member(1).Disks.Files.OpenReadWrite(name)).OrFail(t)
		defer file.Close()
		testbed.Try(file.WriteAt([]byte{1}, 13)).OrFail(t) // the leader epoch, which no checksum covers
		c.damage(c.Segments()[0], "missing")
		c.evict()
		c.Equal("the leader epoch of the first batch", binary.BigEndian.Uint32(c.Unpacked(c.object(c.Segments()[0]))[12:]),
			binary.BigEndian.Uint32(intact[12:]))
	})
}

func TestObjectRepairPrecedesAReassignment(t *testing.T) {
	for name, move := range map[string]struct {
		lost     int
		replicas []int32
	}{
		"the last copies leave":            {1, []int32{4}},
		"the new replica needs the object": {2, []int32{1, 2, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			withObjects(t, func(c objectCluster, sent []*kgo.Record) {
				c.damage(c.Segments()[move.lost], "missing")
				c.MoveReplicas("t", 0, move.replicas...)
				c.AwaitReplicas("t", 0, move.replicas...)
				c.verify()
				c.expectNoDamage()
				testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
			})
		})
	}
}

//suite:compat
func TestObjectRepairFollowsTheUndoOfADeletion(t *testing.T) {
	if defect.Expect(t, "deleting a topic removes its local segments without confirming their objects",
		`objects_damaged: .*no in-sync replica has all the records|^context deadline exceeded$`) {
		return
	}
	withObjects(t, func(c objectCluster, sent []*kgo.Record) {
		c.damage(c.Segments()[1], "missing")
		c.DeleteTopic("t")
		c.Sleep(10 * time.Second)
		c.UndoTopic("t", "")
		c.verify()
		c.expectNoDamage()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}

func TestObjectRepairContinuesAfterAnErasure(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(1)
		c.erase("0:5")
		sent = append(sent, c.upload(1)...)
		c.damage(c.Segments()[1], "missing")
		c.evict()
		testbed.ExpectSame(t, c.ReadAll("t", 0), slices.Delete(sent, 5, 6))
	})
}
