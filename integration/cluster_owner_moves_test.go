//go:build integration

package integration

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/restore"
	"github.com/firnlog/firn/node/transfer"
	"github.com/firnlog/firn/tiering/objectstore"
)

// startError starts nodes, and returns the first error of a start.
func (c *cluster) startError(ids ...int) (err error) {
	c.t.Helper()
	c.start(ids...)
	late := time.After(5 * time.Minute)
	for _, id := range ids {
		select {
		case <-c.members[id].run.started:
			if err = c.members[id].run.err; err != nil {
				c.members[id].run = nil
				return err
			}
		case <-late:
			c.t.Fatalf("node %d does not serve after five minutes", id)
		}
	}
	return nil
}

func withoutMerges(t *testing.T, settings []string, body func(c *cluster)) {
	inCluster(t, 1, 0, append([]string{"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0"}, settings...), func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(4)
		c.createOn([]int{4}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "1000"})
		body(c)
	})
}

func keysIn(c *cluster, bucket *objectstore.Memory, part string) (keys []string) {
	must(c.t, bucket.List(c.context(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.Contains(object.Key, part) {
			keys = append(keys, object.Key)
		}
		return nil
	}))
	return keys
}

func TestAClusterAdoptsAStoreWithANewURL(t *testing.T) {
	inCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(4, 1)
		c.createOn([]int{1, 4}, "t", map[string]string{"retention.ms": "-1"})
		c.upload("a=1")
		c.sleep(2 * time.Minute)
		c.stop(1)
		c.stop(4)
		c.bucket = objectstore.NewMemory()
		for _, id := range []int{1, 4} {
			c.members[id].settings = []string{"firn.object.store=s3://new"}
		}
		if report := c.adopt(4, restore.AdoptOptions{Execute: true}); !report.Adopted {
			t.Fatalf("%+v", report)
		}
		if err := c.startError(4, 1); err != nil {
			t.Fatalf("after the adoption, the controller does not start: %v", err)
		}
		c.upload("b=2")
	})
}

// copyWithFirn runs `firn tier copy` between directories that have the objects of two buckets.
func (c *cluster) copyWithFirn(from, to *objectstore.Memory) error {
	m := c.members[4]
	open := func(url string, bucket *objectstore.Memory) *objectstore.Store {
		store := try(objectstore.Open(c.context(), url, objectstore.Dependencies{
			Logger: slog.New(slog.DiscardHandler), FS: m.disks.Files, Rand: rand.New(rand.NewPCG(1, 2)),
			Registerer: prometheus.NewRegistry(),
		})).orFail(c.t)
		for _, key := range keysIn(c, bucket, "") {
			data := make([]byte, try(bucket.Stat(c.context(), key)).orFail(c.t).Size)
			try(bucket.Get(c.context(), key, 0, data)).orFail(c.t)
			must(c.t, store.Put(c.context(), key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
		}
		return store
	}
	a, b := open("file:///from", from), open("file:///to", to)
	defer a.Close()
	defer b.Close()
	source := try(transfer.Open(m.disks.Files, c.config(m))).orFail(c.t)
	defer source.Close()
	_, err := source.Copy(c.context(), a, b, func(transfer.Report) {})
	return err
}

// The copy runs eight transfers at a time and leaves the checkpoints for last. It is interrupted when the small newest
// segment has arrived, and an older one has not.
func TestAnInterruptedCopyIsRefusedAndCanBeFinished(t *testing.T) {
	withoutMerges(t, nil, func(c *cluster) {
		c.upload("a=1")
		c.upload("b=2")
		c.sleep(2 * time.Minute)
		c.stop(4)
		partial := c.bucket.Clone()
		must(t, partial.Delete(c.context(), append(keysIn(c, partial, "/meta/ckpt/"), keysIn(c, partial, ".seg")[0])...))
		c.members[4].disks.Bucket = partial
		c.give("s3://copy", 4)
		c.startIsRejected("firn tier copy")
		must(t, c.copyWithFirn(c.bucket, partial))
		c.members[4].disks.Bucket = c.bucket.Clone()
		c.begin(4)
		c.expectCommittedWords("from the finished copy", "a=1 b=2")
	})
}

// The node has moved with `firn tier copy`, an erasure has rewritten an older segment, and the new URL is forgotten.
func TestTheFormerStoreIsRefusedAfterAnErasure(t *testing.T) {
	withoutMerges(t, nil, func(c *cluster) {
		c.produce(c.client(), keyed(erasedKey+"=0"), keyed("a=1"))
		c.awaitUploadOfT()
		c.upload("b=2")
		c.sleep(2 * time.Minute)
		c.stop(4)
		current := c.bucket.Clone()
		c.members[4].disks.Bucket = current
		c.give("s3://new", 4)
		c.begin(4)
		if status, body := c.send(4, "POST", view.PathErase+"/t?format=text", erasedKey); status != 200 {
			t.Fatal(status, body)
		}
		c.within(time.Hour, "the erasure is done", func() bool {
			c.sleep(10 * time.Second)
			_, body := c.get(4, view.PathErasures)
			return strings.Contains(body, `"state":"done"`)
		})
		c.stop(4)
		c.give(sharedStore, 4)
		c.startIsRejected("firn.object.store")
		c.give("s3://new", 4)
		if err := c.startError(4); err != nil {
			t.Errorf("the right store is refused: %v", err)
		}
	})
}

// One broker of a running cluster is given a copy of the bucket, as the first step of a rolling change of the URL.
func TestOneBrokerWithACopyUploadsNothingThere(t *testing.T) {
	inCluster(t, 1, 0, []string{"firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0"}, func(c *cluster) {
		c.voters, c.brokers = []int{4}, []string{address(4)}
		c.begin(4, 1)
		c.createOn([]int{1}, "t", map[string]string{"retention.ms": "-1", "local.retention.ms": "1000"})
		c.upload("a=1")
		c.sleep(3 * time.Minute)
		c.stop(1)
		c.sleep(3 * time.Minute)
		c.members[1].disks.Bucket = c.bucket.Clone()
		c.give("s3://copy", 1)
		c.begin(1)
		c.write("b=2")
		c.sleep(5 * time.Minute)
		c.stop(1)
		c.give(sharedStore, 1)
		c.begin(1)
		c.sleep(10 * time.Minute)
		if end, found := c.tierOfT().End, objects(t, c.bucket, segmentObject); int(end) != found {
			t.Errorf("the remote end is %d, the cluster's bucket has %d segments, local bytes %d, health: %q", end,
				found, c.localBytesOfT(1), c.findings(1))
		}
	})
}

func TestALostCheckpointAfterAnInterruptedRestoreIsWrittenAgain(t *testing.T) {
	atBothLevels(t, func(t *testing.T, c *cluster) {
		c.crash(loseAllUnsynced, 4)
		c.wipe(4)
		m := c.members[4]
		_, err := firn.Restore(c.context(), c.config(m), firn.Dependencies{
			Logger: slog.New(slog.DiscardHandler), FS: m.disks.Files, PebbleFS: m.disks.Metadata(),
			Network: c.network.Host(host(4)), Bucket: objectstore.NewFaulty(c.bucket, nil, objectstore.Rule{
				When: objectstore.Times(1, 1000, objectstore.And(objectstore.On(objectstore.OpPut),
					objectstore.KeyContains("/meta/ckpt/"))), Then: objectstore.LoseAnswer(),
			}),
		}, firn.RestoreOptions{})
		if err == nil {
			t.Fatal("the restore was not interrupted")
		}
		c.restore(4, firn.RestoreOptions{})
		c.begin(4)
		c.upload("b=2")
		c.sleep(time.Hour)
		id := c.clusterID().Hex()
		c.stop(4)
		roots := c.objects(id + "/meta/ckpt/")
		must(t, c.bucket.Delete(c.context(), roots[len(roots)-1]))
		if err := c.startError(4); err != nil {
			t.Errorf("only the latest checkpoint is lost: %v", err)
		}
	})
}

func TestAnAdoptionSurvivesALostResponse(t *testing.T) {
	withOwner(t, command.Level9, func(c *cluster) {
		c.stop(4)
		must(t, c.bucket.Delete(c.context(), c.objects("")...))
		c.adopt(4, restore.AdoptOptions{Execute: true})
		c.start(4)
		c.members[4].bucket.SetRules(objectstore.Rule{
			When: objectstore.And(objectstore.On(objectstore.OpPut), objectstore.KeyContains("/meta/ckpt/")),
			Then: objectstore.LoseAnswer(),
		})
		c.ready(4)
		c.sleep(10 * time.Second)
		c.crash(loseNothing, 4)
		if err := c.startError(4); err != nil {
			t.Errorf("the adopted store is refused: %v", err)
		}
	})
}

func TestACompleteCopyOfAnAdoptedStoreIsAccepted(t *testing.T) {
	withOwner(t, command.Level9, func(c *cluster) {
		c.stop(4)
		must(t, c.bucket.Delete(c.context(), c.objects("")...))
		c.adopt(4, restore.AdoptOptions{Execute: true})
		c.begin(4)
		c.sleep(10 * time.Minute)
		c.stop(4)
		c.members[4].disks.Bucket = c.bucket.Clone()
		c.give("s3://copy", 4)
		if err := c.startError(4); err != nil {
			t.Errorf("a complete copy is refused: %v", err)
		}
	})
}

// Node 5 is down during the first recovery, and is the only survivor of the second loss.
func TestARecoveryFromASurvivorThatMissedAnEarlierRecovery(t *testing.T) {
	withOneVoter(t, func(c *cluster) {
		c.begin(5)
		c.createOn([]int{4, 5}, "t", map[string]string{"retention.ms": "-1"})
		c.upload("a=1")
		c.stop(5)
		c.stop(4)
		c.loseTheVoter()
		c.upload("b=2")
		c.sleep(10 * time.Second)
		c.crash(loseAllUnsynced, 4)
		c.wipe(4)
		c.voters, c.brokers = []int{5}, []string{address(5)}
		if _, err := c.recover(5, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1, 4}}); err != nil {
			t.Fatalf("the recovery fails: %v", err)
		}
		c.begin(5)
		c.expectCommittedWords("after the second recovery", "a=1 b=2")
	})
}

func TestUploadsContinueSoonWithALongCheckpointInterval(t *testing.T) {
	withoutMerges(t, []string{"firn.tier.checkpoint.interval.ms=3600000"}, func(c *cluster) {
		c.upload("a=1")
		c.sleep(61 * time.Minute)
		roots := c.objects(c.clusterID().Hex() + "/meta/ckpt/")
		must(t, c.bucket.Delete(c.context(), roots[len(roots)-1]))
		c.sleep(2 * time.Minute)
		c.write("b=2")
		c.sleep(30 * time.Minute)
		if end := c.tierOfT().End; end != 2 {
			t.Errorf("half an hour later the remote end is %d; health: %q", end, c.findings(4))
		}
	})
}

func TestARecoveryWithTieredStorageSwitchedOff(t *testing.T) {
	inCluster(t, 1, 0, []string{"remote.log.storage.system.enable=false"}, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		c.createOn([]int{1, 4}, "t", nil)
		c.write("a=1")
		c.sleep(2 * time.Minute)
		c.stop(4)
		c.createOn([]int{1}, "later", nil)
		c.sleep(2 * time.Minute)
		c.crash(loseAllUnsynced, 1)
		c.wipe(1)
		c.voters, c.brokers = []int{4}, []string{address(4)}
		try(c.recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).orFail(t)
		if err := c.startError(4); err != nil {
			t.Fatalf("the recovered node does not start: %v", err)
		}
		c.sleep(5 * time.Minute)
		if found := c.findings(4); strings.Contains(found, "bucket_ahead") {
			t.Errorf("health: %s", found)
		}
	})
}

func TestASlowUploadEndsWhenTheClusterIsTakenOver(t *testing.T) {
	withOwner(t, command.Level9, func(c *cluster) {
		slow := objectstore.Rule{When: segmentPuts(), Then: objectstore.Over(objectstore.NewLink(1))}
		c.members[4].bucket.SetRules(slow)
		c.write("b=2")
		c.sleep(10 * time.Second)
		segments := objects(c.t, c.bucket, segmentObject)
		c.takeOverNode4()
		c.sleep(time.Hour)
		if now := objects(c.t, c.bucket, segmentObject); now != segments {
			c.t.Errorf("%d segments have become %d", segments, now)
		}
	})
}
