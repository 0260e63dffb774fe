//go:build integration

package backup

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	offline "github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// erasing is a cluster with a versioned bucket, in which the topics t and other share backup objects.
type erasing struct {
	*testbed.Cluster
	id kafka.UUID
}

func whileErasing(t *testing.T, nodes int, body func(e *erasing)) {
	t.Helper()
	settings := []string{
		"firn.backup.interval.ms=5000", "firn.tier.gc.grace.ms=30000", fmt.Sprint("default.replication.factor=", nodes),
	}
	testbed.InCluster(t, 1, nodes, settings, func(c *testbed.Cluster) {
		c.Bucket = objectstore.NewVersionedMemory()
		c.Begin(c.Voters...)
		create(c, "t", 1)
		create(c, "other", 1)
		client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
		write(c, client, "t", 0, "a")
		c.Produce(client, &kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: make([]byte, 5000)}) // it is packed
		write(c, client, "t", 0, "b")
		write(c, client, "other", 0, "x")
		c.Sleep(aPoint)
		e := &erasing{Cluster: c}
		testbed.ExpectWords(e.T, fmt.Sprint(e.copies()), "/backup/records/")
		body(e)
	})
}

// copies returns the keys of the objects and versions that have the erased key.
func (e *erasing) copies() (found []string) {
	for key, data := range e.Bucket.AllVersions() {
		parts := [][]byte{e.Unpacked(data)}
		if strings.Contains(key, "/backup/") {
			parts = testbed.Try(backup.Inspect(e.Ctx(), data)).OrFail(e.T).Data
		}
		if slices.ContainsFunc(parts, testbed.HasErasedKey) {
			found = append(found, key)
		}
	}
	return found
}

func (e *erasing) order() { e.orderIn("t") }

func (e *erasing) orderIn(topic string) {
	list, proof, err := keylist.Read(strings.NewReader(testbed.ErasedKey), keylist.Text, nil)
	e.Must(err)
	request := erase.Request{Topic: topic, List: list, Principal: "User:dpo", Digest: proof.Digest}
	e.id = testbed.Try(e.Inspect(1).Eraser().Start(e.Ctx(), request)).OrFail(e.T).ID
}

func (e *erasing) status() erase.Status {
	img := e.Inspect(1).Image()
	erasure, found := img.Erasure(e.id)
	if !found {
		e.Fatal("the metadata lacks the erasure")
	}
	return erase.Describe(img, erasure)
}

func (e *erasing) await(stage image.ErasureStage) {
	e.Helper()
	for begun := time.Now(); e.status().Stage < stage; time.Sleep(20 * time.Millisecond) {
		// An erasure in a deleted topic also waits for the upload deadline of five minutes.
		if s := e.status(); time.Since(begun) > 6*time.Minute {
			e.Fatalf("the erasure is %v instead of %v: %q", s.Stage, stage, s.Waiting)
		}
	}
}

func (e *erasing) expectNoCopy() {
	e.Helper()
	e.await(image.ErasureDone)
	if len(e.copies()) > 0 {
		e.Fatalf("the erasure is done, but the key is in %q", e.copies())
	}
}

// expectErased checks the bucket at the moment when the erasure is done, and that it still restores all other records.
func (e *erasing) expectErased() {
	e.Helper()
	e.expectNoCopy()
	e.loseAndRestore(firn.RestoreOptions{})
	testbed.ExpectEqual(e.T, "records of t", committed(e.Cluster, "t", 0), "a b")
	testbed.ExpectEqual(e.T, "records of the other topic", committed(e.Cluster, "other", 0), "x")
}

func (e *erasing) loseAndRestore(options firn.RestoreOptions) {
	e.Helper()
	loseAllDisks(e.Cluster)
	expectExact(e.Cluster, restore(e.Cluster, options))
}

func TestErasureLeavesNoCopyInTheBackup(t *testing.T) {
	whileErasing(t, 3, func(e *erasing) {
		e.order()
		e.expectErased()
	})
}

func TestErasureLeavesNoCopyInTheBackupsOfPredecessors(t *testing.T) {
	whileErasing(t, 1, func(e *erasing) {
		for range 2 {
			e.loseAndRestore(firn.RestoreOptions{})
			e.Sleep(aPoint)
		}
		testbed.ExpectWords(e.T, fmt.Sprint(e.copies()), "/backup/records/")
		e.order()
		e.expectErased()
	})
}

func TestErasureNamesAPartitionThatKeepsOldBackupObjects(t *testing.T) {
	whileErasing(t, 1, func(e *erasing) {
		onAllNodes(e.Cluster, objectstoretest.Rule{
			When: objectstoretest.And(testbed.SegmentPuts(), objectstoretest.KeyContains(e.PrefixOf("other"))),
			Then: objectstoretest.Refuse(),
		})
		e.order()
		e.Sleep(10 * time.Minute)
		testbed.ExpectEqual(e.T, "stage", e.status().Stage, image.ErasureCollecting)
		testbed.ExpectWords(e.T, fmt.Sprint(e.status().Waiting), "the upload of other-0")
		onAllNodes(e.Cluster)
		e.expectErased()
	})
}

// Erasure and restore, quorum recovery: the erasure continues, also under the old cluster's prefix. An order that no
// checkpoint has is lost, and has removed nothing.
func TestErasureContinuesAfterARestore(t *testing.T) {
	for _, stage := range []image.ErasureStage{image.ErasureRewriting, image.ErasureCollecting} {
		t.Run(stage.String(), func(t *testing.T) {
			whileErasing(t, 1, func(e *erasing) {
				if stage == image.ErasureRewriting {
					onAllNodes(e.Cluster, objectstoretest.Rule{When: testbed.SegmentPuts(), Then: objectstoretest.Refuse()})
				}
				e.order()
				e.await(stage)
				e.Sleep(10 * time.Second)
				testbed.ExpectEqual(e.T, "stage", e.status().Stage, stage)
				onAllNodes(e.Cluster)
				e.loseAndRestore(firn.RestoreOptions{})
				e.expectErased()
			})
		})
	}
}

// The discarded objects have metadata log indexes that the adopting cluster has not reached yet.
func TestErasureLeavesNoVersionOfADiscardedBackup(t *testing.T) {
	t.Run("the backup stays off", func(t *testing.T) { eraseAfterAdoption(t, "0") })
	t.Run("the backup is enabled again", func(t *testing.T) { eraseAfterAdoption(t, "5000") })
}

func eraseAfterAdoption(t *testing.T, intervalMs string) {
	whileErasing(t, 1, func(e *erasing) {
		e.SetForAll("firn.backup.interval.ms", "0")
		e.Sleep(2 * time.Minute)
		e.Stop(1)
		snapshot := e.Members[1].Disks.Clone(machine.LoseNothing, e.Random)
		e.Begin(1)
		for i := range 100 {
			e.Configure(1, "other", fmt.Sprint("retention.bytes=", 1<<30+i))
		}
		e.SetForAll("firn.backup.interval.ms", "5000")
		e.Sleep(aPoint)
		e.Stop(1)
		testbed.ExpectWords(e.T, fmt.Sprint(e.copies()), "/backup/records/")

		e.Members[1].Disks = snapshot
		e.Adopt(1, offline.AdoptOptions{Execute: true})
		e.Begin(1)
		e.SetForAll("firn.tier.roll.ms", "60000")
		e.Sleep(3 * time.Minute) // after these uploads, the new backup has no object that the erasure would wait for
		e.SetForAll("firn.backup.interval.ms", intervalMs)
		e.Sleep(aPoint)
		e.order()
		e.expectNoCopy()
	})
}

func TestErasureLeavesNoCopyInAPredecessorWithoutTieredTopics(t *testing.T) {
	restoreNoTopic := func(e *erasing) {
		for _, topic := range []string{"t", "other"} {
			e.Configure(1, topic, "firn.undo.ms=0")
			testbed.Try(e.Admin().DeleteTopic(e.Ctx(), topic)).OrFail(e.T)
		}
		e.Sleep(aPoint)
		loseAllDisks(e.Cluster)
		restore(e.Cluster, firn.RestoreOptions{})
		testbed.ExpectWords(e.T, fmt.Sprint(e.copies()), "/backup/records/")
	}
	t.Run("ordered before the restore", func(t *testing.T) {
		whileErasing(t, 1, func(e *erasing) {
			e.order()
			restoreNoTopic(e)
			e.expectNoCopy()
		})
	})
	t.Run("ordered for a new topic of that name", func(t *testing.T) {
		whileErasing(t, 1, func(e *erasing) {
			restoreNoTopic(e)
			create(e.Cluster, "t", 1)
			e.order()
			e.expectNoCopy()
		})
	})
}
