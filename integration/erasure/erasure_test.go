//go:build integration

package erasure

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Erasure and remote.copy.lag.*: the lag does not apply until it is done.
func TestErasureKeepsLaterRecordsAndOverridesTheUploadLag(t *testing.T) {
	whileErasing(t, map[string]string{"remote.copy.lag.ms": "-1", "remote.copy.lag.bytes": "-1"}, func(e *erasing) {
		uploading := e.HoldUp(1, testbed.SegmentPuts(), 2*time.Second)
		e.order()
		uploading()
		later := &kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: []byte("later"), Timestamp: e.kept[0].Timestamp}
		e.Produce(e.Client(), later) // into the followers' active segments, which then end above the remote end
		e.kept = append(e.kept, later)
		e.awaitStage(image.ErasureDone)
		e.expectKept("t")
		if size := e.LocalBytesOfT(2); size != 0 {
			t.Errorf("a follower still has %d bytes", size)
		}
	})
}

// Erasure and broker that is down: it waits. After unregistration, the receipt names the broker's disks.
func TestErasureWaitsForABrokerThatIsDown(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.Stop(2, 3)
		e.order()
		e.expectBlocked("waiting for broker 3")
		e.Begin(2)
		if testbed.HasErasedKey(e.FetchAt(2, "rack", 0).RecordBatches) {
			t.Error("the broker serves its old copy")
		}
		e.MoveReplicas("t", 0, 1, 2)
		e.AwaitReplicas("t", 0, 1, 2)
		testbed.Must(t, testbed.Unregister(e.Client(), 3))
		if receipt := e.expectErased(); !strings.Contains(fmt.Sprint(receipt.Unreached), "disks of broker 3") {
			t.Errorf("the receipt names %q", receipt.Unreached)
		}
		e.Begin(3)
		e.Sleep(2 * time.Second)
		e.expectErased()
		e.expectKept("t")
	})
}

// Erasure and leader change, open transaction: a local segment stays until the bucket has all of it, but its erased
// records are not served.
func TestErasureHidesALocalSegmentThatCannotBeDeletedYet(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		uploading := e.HoldUp(1, testbed.SegmentPuts(), 2*time.Second)
		e.order()
		uploading()
		open := e.Client(kgo.TransactionalID("open"))
		testbed.Must(t, open.BeginTransaction())
		e.Produce(open, &kgo.Record{Topic: "t", Timestamp: e.kept[0].Timestamp}) // it cannot be uploaded
		e.awaitStage(image.ErasureDropping)
		e.Stop(1)
		e.Sleep(time.Second)
		if !testbed.HasErasedKey(e.LogOf(e.LeaderOf("t", 0), "t", 0)) {
			t.Fatal("the new leader has deleted a segment that the bucket lacks")
		}
		read := e.ReadAll("t", 0)
		testbed.ExpectSame(t, read[:len(read)-1], e.kept)
		e.Begin(1)
		testbed.Must(t, open.EndTransaction(e.Ctx(), kgo.TryAbort))
		e.expectErased()
	})
}

func TestErasureContinuesAfterARestore(t *testing.T) {
	for _, stage := range []image.ErasureStage{image.ErasureRewriting, image.ErasureCollecting, image.ErasureDone} {
		t.Run(stage.String(), func(t *testing.T) {
			whileErasing(t, nil, func(e *erasing) {
				options := firn.RestoreOptions{}
				if stage == image.ErasureRewriting {
					e.HoldUp(1, objectstoretest.KeyContains("/erasing/"), time.Minute)
					options.Topics = []string{"t"}
				}
				e.order()
				e.awaitStage(stage)
				e.Sleep(time.Second)
				e.loseAndRestore(options)
				if receipt := e.expectErased(); receipt.Records != 10 {
					t.Errorf("the receipt is %+v", receipt)
				}
				e.expectKept("t")
			})
		})
	}
}

// Erasure and lost records: new records at the same offsets stay.
func TestErasureByOffsetSparesTheRecordsThatReuseLostOffsets(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.Configure(4, "t", "remote.log.copy.disable=true")
		end := e.TierOfT().End
		testbed.Must(t, e.tryOrder(e.request(keylist.Offsets, fmt.Sprintf("0:3\n0:%d\n", end+1))))
		e.expectBlocked("remote.log.copy.disable")
		e.Configure(4, "t", "firn.hold=true")
		e.Sleep(time.Minute)
		e.loseAndRestore(firn.RestoreOptions{})
		all := slices.SortedFunc(slices.Values(slices.Concat(e.kept, e.doomed)), func(a, b *kgo.Record) int { return int(a.Offset - b.Offset) })
		e.Configure(4, "t", "remote.log.copy.disable=false")
		e.kept = slices.Concat(all[:3], all[4:end], e.ProduceBatches("t", 0, 1000, 400))
		e.Sleep(3 * time.Second)
		e.Configure(4, "t", "firn.hold=false")
		e.awaitStage(image.ErasureDone)
		e.expectKept("t")
	})
}

func TestErasureSurvivesAQuorumRecovery(t *testing.T) {
	testbed.InCluster(t, 1, 0, []string{"firn.tier.gc.grace.ms=3000"}, func(c *testbed.Cluster) {
		c.Voters, c.Brokers = []int{1}, []string{testbed.Address(1)}
		c.Begin(1, 4)
		c.CreateOn([]int{1, 4}, "t", testbed.Tiered(map[string]string{"local.retention.ms": "-2"}))
		e := &erasing{Cluster: c}
		e.write(400)
		c.Stop(4)
		e.id = testbed.Try(c.Inspect(1).Eraser().Start(c.Ctx(), e.request(keylist.Text, testbed.ErasedKey))).OrFail(t).ID
		c.Sleep(5 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 1)
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		testbed.Try(c.Recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).OrFail(t)
		c.Begin(4)
		e.expectErased()
		e.expectKept("t")
	})
}

// Erasure and legal hold, pin, Object Lock, corrupt object: it waits, and its status names the cause. Tiered storage
// cannot be disabled meanwhile.
func TestErasureNamesWhatBlocksIt(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.Configure(4, "t", "firn.hold=true")
		if err := e.tryOrder(e.request(keylist.Text, testbed.ErasedKey)); !errors.Is(err, kafka.PolicyViolation) {
			t.Fatalf("an erasure under a hold: %v", err)
		}
		e.Configure(4, "t", "firn.hold=false")
		metadata := e.Inspect(4).Hidden().Metadata
		pin := command.Pin{ID: kafka.UUID{1}, TopicID: e.TopicT().ID, Ranges: []command.PartitionRange{{To: 400}}, DeadlineMs: 3_600_000}
		testbed.Try(metadata.Propose(e.Ctx(), command.PinSnapshot{Pin: pin})).OrFail(t)
		key := e.segmentKeys()[0]
		intact := e.object(key)
		leader := e.Members[e.LeaderOf("t", 0)].Bucket
		repairs := objectstoretest.And(testbed.SegmentPuts(), objectstoretest.KeyContains(key[:strings.LastIndex(key, "-")]))
		leader.SetRules(objectstoretest.Rule{When: repairs, Then: objectstoretest.Refuse()})
		e.PutObject(key, append([]byte("damage"), intact[6:]...))
		if found := e.dryRun(keylist.Text, testbed.ErasedKey).Obstacles; len(found) != 1 {
			t.Errorf("the dry run names %q", found)
		}
		e.order()
		e.expectBlocked(key)
		if e.LocalBytesOfT(1) < 40_000 {
			t.Fatal("the intact local copy is gone")
		}
		off := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("false")}, {Name: "remote.log.delete.on.disable", Value: new("true")}}
		if err := testbed.Try(e.Admin().AlterTopicConfigs(e.Ctx(), off, "t")).OrFail(t)[0].Err; !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("disabling tiered storage: %v", err)
		}
		e.Configure(4, "t", "firn.hold=true")
		e.PutObject(key, intact)
		leader.SetRules()
		before := e.progress().Records
		e.expectBlocked("legal hold")
		if e.progress().Records != before {
			t.Error("records were erased under the hold")
		}
		e.Configure(4, "t", "firn.hold=false")
		e.expectBlocked("pin ")
		e.Bucket.SetLocked(true)
		testbed.Try(metadata.Propose(e.Ctx(), command.Unpin{ID: pin.ID})).OrFail(t)
		e.expectBlocked("Object Lock")
		e.Members[4].Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpDelete), Then: objectstoretest.Refuse()})
		e.Bucket.SetLocked(false)
		e.Sleep(time.Minute)
		e.expectBlocked("delete old object versions")
		e.Members[4].Bucket.SetRules()
		e.expectErased()
		e.expectKept("t")
	})
}

// Erasure and merge, compaction, leader change: the rewrite that commits second is rejected, and reads again.
func TestErasureRacesWithOtherRewritesAndANewLeader(t *testing.T) {
	for name, rival := range map[string]func(e *erasing){
		"merge": func(e *erasing) {
			e.Configure(4, "t", "internal.segment.bytes=1000000")
			change := []kadm.AlterConfig{{Name: "firn.tier.merge.bytes", Value: new("1048576")}}
			e.Must(testbed.Try(e.Admin().AlterBrokerConfigs(e.Ctx(), change)).OrFail(e.T)[0].Err)
		},
		"cleaner": func(e *erasing) { e.Configure(4, "t", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0") },
		"leader":  func(e *erasing) { e.MoveReplicas("t", 0, 2, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			whileErasing(t, map[string]string{"internal.segment.bytes": "3000", "firn.undo.ms": "0"}, func(e *erasing) {
				second := func() command.Item {
					_, items, err := e.Inspect(4).Items(kafka.TopicIDPartition{ID: e.TopicT().ID})
					testbed.Must(t, err)
					return items[min(1, len(items)-1)]
				}
				before := second()
				rewriting := e.HoldUp(1, objectstoretest.And(testbed.SegmentPuts(), objectstoretest.KeyContains(fmt.Sprintf("/%020d-", 20))), 50*time.Second)
				e.order()
				rewriting()
				rival(e)
				e.Within(45*time.Second, "the rival replaces the object", func() bool { return second() != before })
				e.expectErased()
				e.expectKept("t")
			}, "log.cleaner.backoff.ms=1000")
		})
	}
}

// Erasure and hidden records, aborted transactions: they are erased too, and an undo brings back only the others.
func TestErasureRemovesAbortedAndHiddenRecords(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		client := e.Client(kgo.TransactionalID("aborts"))
		testbed.Must(t, client.BeginTransaction())
		e.Produce(client, &kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey)}, &kgo.Record{Topic: "t", Key: []byte("aborted")})
		testbed.Must(t, e.DeleteBelow(390))
		if got := e.dryRun(keylist.Text, testbed.ErasedKey); got.Records != 11 {
			t.Errorf("the dry run returns %+v", got)
		}
		e.order()
		e.Sleep(5 * time.Second)
		if !strings.Contains(fmt.Sprint(e.progress().Waiting), "open transaction") {
			t.Errorf("the erasure waits for %q", e.progress().Waiting)
		}
		testbed.Must(t, client.EndTransaction(e.Ctx(), kgo.TryAbort))
		e.expectErased()
		testbed.Try(e.UndoRecords()).OrFail(t)
		e.expectKept("t")
	})
}

// Erasure and deleted topic: it waits until the topic, and earlier ones of its name, are dropped or brought back. An
// earlier one that is brought back is not erased, and the receipt names it.
func TestErasureWaitsForDeletedTopics(t *testing.T) {
	drop := func(e *erasing) {
		e.expectBlocked("firn undo drop t")
		if status, body := e.HTTP(4, http.MethodPost, view.PathUndoDrop+"/t", fmt.Sprintf(`{"topic_id":%q}`, e.DeletedTopics()[0].TopicID)); status != http.StatusOK {
			e.Fatalf("undo drop: %d %s", status, body)
		}
		e.expectErased()
	}
	interrupt := func(e *erasing) {
		e.HoldUp(1, objectstoretest.KeyContains("/erasing/"), 5*time.Second)
		e.order()
		e.DeleteTopic("t")
	}
	for name, scenario := range map[string]func(e *erasing){
		"same name": func(e *erasing) {
			e.DeleteTopic("t")
			e.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
			e.order()
			drop(e)
		},
		"dropped meanwhile": func(e *erasing) { interrupt(e); drop(e) },
		"brought back": func(e *erasing) {
			interrupt(e)
			e.expectBlocked("can still be brought back")
			e.UndoTopic("t", `{"as":"other"}`)
			e.expectErased()
			e.expectKept("other")
		},
	} {
		t.Run(name, func(t *testing.T) { whileErasing(t, nil, scenario, "firn.tier.upload.deadline.ms=10000") })
	}
}

func TestErasureKeepsOnlyTheEmptyBatchesThatAreNeeded(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		idempotent, plain := e.Client(), e.Client(kgo.DisableIdempotentWrite())
		for _, client := range []*kgo.Client{idempotent, idempotent, plain, plain} { // each fills an object
			e.Produce(client, &kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: make([]byte, 15_000)})
		}
		e.order()
		e.expectErased()
		var empty []int64
		for _, key := range e.segmentKeys() {
			for batch, rest, err := record.Next(e.Unpacked(e.object(key))); err == nil; batch, rest, err = record.Next(rest) {
				if batch.Count() == 0 {
					empty = append(empty, batch.BaseOffset())
				}
			}
		}
		if !slices.Equal(empty, []int64{401, 403}) {
			t.Errorf("the empty batches are at %v", empty)
		}
		e.Stop(1)
		next := testbed.Numbered("t", 0, 404, 1, 10)
		e.Produce(idempotent, next...)
		e.kept = append(e.kept, next...)
		e.expectKept("t")
	})
}

func TestErasureDryRunCountsAndRejects(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		before, encoded := e.segmentKeys(), hex.EncodeToString([]byte(testbed.ErasedKey))
		for _, c := range []struct {
			format             keylist.Format
			file               string
			records, unmatched int64
		}{
			{keylist.Text, testbed.ErasedKey + "\r\nkey 399\r\nnobody\r\n", 11, 1},
			{keylist.Hex, encoded, 10, 0},
			{keylist.Text, encoded, 0, 1},
			{keylist.Offsets, "0:0\n0:200\n0:399\n0:400\n1:0", 3, 2},
		} {
			got := e.dryRun(c.format, c.file)
			if got.Records != c.records || got.Unmatched != c.unmatched || len(got.Notes) != 1 || !strings.Contains(got.Notes[0], "holes") {
				t.Errorf("%s %q: %+v", c.format, c.file, got)
			}
		}
		e.Configure(4, "t", "cleanup.policy=compact")
		if got := e.dryRun(keylist.Text, testbed.ErasedKey); !strings.Contains(fmt.Sprint(got.Notes), "tombstone") {
			t.Errorf("the notes on a compacted topic are %q", got.Notes)
		}
		e.CreateTopic("local", 1, map[string]string{"remote.storage.enable": "false"})
		e.CreateTopic("_schemas", 1, testbed.Tiered(nil))
		e.CoordinatorOf("g")
		request := e.request(keylist.Text, testbed.ErasedKey)
		for topic, words := range map[string]string{
			"local": "remote.storage.enable", "_schemas": "internal", kafka.GroupMetadataTopic: "internal", "none": "does not exist",
		} {
			request.Topic = topic
			if err := e.tryOrder(request); !strings.Contains(fmt.Sprint(err), words) {
				t.Errorf("an erasure of %s: %v", topic, err)
			}
		}
		if !slices.Equal(before, e.segmentKeys()) || len(e.Inspect(4).Image().Erasures) > 0 {
			t.Error("the topic has changed")
		}
	})
}

// Erasure and lost key list: it waits. --resume accepts only the file and encoding of the order.
func TestErasureResumesWithItsFileAfterTheKeyListIsLost(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		post := func(query, body string, want int) string {
			t.Helper()
			status, response := e.HTTP(4, http.MethodPost, view.PathErase+"/t?"+query, body)
			if status != want {
				t.Fatalf("%s: %d %s", query, status, response)
			}
			return response
		}
		e.Members[1].Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.KeyContains("/erasing/"), Then: objectstoretest.Refuse()})
		var order view.Erasure
		file := hex.EncodeToString([]byte(testbed.ErasedKey))
		testbed.Must(t, json.Unmarshal([]byte(post("format=hex", file, http.StatusOK)), &order))
		e.id = e.Inspect(4).Image().Erasures[0].ID
		testbed.Must(t, e.Bucket.Delete(e.Ctx(), e.progress().KeyList))
		e.Members[1].Bucket.SetRules()
		e.expectBlocked("--resume")
		post("resume=true&format=hex", order.Salt+"\n00", http.StatusConflict)
		post("resume=true&format=text", order.Salt+"\n"+file, http.StatusBadRequest)
		post("resume=true&format=hex", file, http.StatusBadRequest)
		e.expectBlocked("--resume")
		for range 2 { // once it is done, no list is stored
			post("resume=true&format=hex", order.Salt+"\n"+file, http.StatusOK)
			e.expectErased()
		}
		e.expectKept("t")
	})
}
