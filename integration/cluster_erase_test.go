//go:build integration

package integration

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"reflect"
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
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestErasureLeavesNoCopyAndKeepsAllOtherRecords(t *testing.T) {
	whileErasing(t, map[string]string{"local.retention.ms": "1"}, func(e *erasing) {
		for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
			e.write(40, kgo.ProducerBatchCompression(codec))
		}
		files, stray := e.members[2].disks.Files, firstDirectory+"/t-0.0123-stray"
		must(t, vfs.MkdirAllDurable(files, stray))
		must(t, vfs.WriteFileAtomic(files, path.Join(stray, "00000000000000000000.log"), e.logOf(2, "t", 0)))
		e.configure(4, "t", "file.delete.delay.ms=3600000")
		e.moveReplicas("t", 0, 1, 2, 4)
		first := e.segmentKeys()[0]
		intact := e.object(first)
		for _, data := range [][]byte{append([]byte("damage"), intact[6:]...), intact} { // the second download is cached
			e.putObject(first, data)
			e.fetchAt(1, "", 0)
			e.sleep(5 * time.Second)
		}
		e.everything("t", 0)
		for _, kind := range []string{".seg", "-stray/", "-delete/", ".chunk"} {
			if found := fmt.Sprint(e.copies()); !strings.Contains(found, kind) {
				t.Errorf("the search finds no %s before the erasure: %s", kind, found)
			}
		}
		e.order()
		receipt, stored := e.expectErased(), &erase.Receipt{}
		e.expectKept("t")
		must(t, json.Unmarshal(e.object(erase.ReceiptKey(e.progress().Erasure)), stored))
		if !reflect.DeepEqual(receipt, stored) || receipt.Records != 14 || len(receipt.Brokers) != 4 || receipt.EndOffsets[0] != 560 {
			t.Errorf("the receipt is %+v, and %+v in the bucket", receipt, stored)
		}
		e.restart(4)
		if again := e.progress().Receipt; !reflect.DeepEqual(receipt, again) {
			t.Errorf("after a restart, the receipt is %+v", again)
		}
	}, "firn.tier.cache.bytes=104857600")
}

func TestErasureKeepsLaterRecordsAndOverridesTheUploadLag(t *testing.T) {
	whileErasing(t, map[string]string{"remote.copy.lag.ms": "-1", "remote.copy.lag.bytes": "-1"}, func(e *erasing) {
		uploading := e.holdUp(1, segmentPuts(), 2*time.Second)
		e.order()
		uploading()
		later := &kgo.Record{Topic: "t", Key: []byte(erasedKey), Value: []byte("later"), Timestamp: e.kept[0].Timestamp}
		e.produce(e.client(), later) // into the followers' active segments, which then end above the remote end
		e.kept = append(e.kept, later)
		e.awaitStage(image.ErasureDone)
		e.expectKept("t")
		if size := e.localBytesOfT(2); size != 0 {
			t.Errorf("a follower still has %d bytes", size)
		}
	})
}

func TestErasureWaitsForABrokerThatIsDown(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.stop(2, 3)
		e.order()
		e.expectBlocked("waiting for broker 3")
		e.begin(2)
		if hasErasedKey(e.fetchAt(2, "rack", 0).RecordBatches) {
			t.Error("the broker serves its old copy")
		}
		e.moveReplicas("t", 0, 1, 2)
		e.awaitReplicas("t", 0, 1, 2)
		must(t, unregister(e.client(), 3))
		if receipt := e.expectErased(); !strings.Contains(fmt.Sprint(receipt.Unreached), "disks of broker 3") {
			t.Errorf("the receipt names %q", receipt.Unreached)
		}
		e.begin(3)
		e.sleep(2 * time.Second)
		e.expectErased()
		e.expectKept("t")
	})
}

func TestErasureHidesALocalSegmentThatCannotBeDeletedYet(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		uploading := e.holdUp(1, segmentPuts(), 2*time.Second)
		e.order()
		uploading()
		open := e.client(kgo.TransactionalID("open"))
		must(t, open.BeginTransaction())
		e.produce(open, &kgo.Record{Topic: "t", Timestamp: e.kept[0].Timestamp}) // it cannot be uploaded
		e.awaitStage(image.ErasureDropping)
		e.stop(1)
		e.sleep(time.Second)
		if !hasErasedKey(e.logOf(e.leaderOf("t", 0), "t", 0)) {
			t.Fatal("the new leader has deleted a segment that the bucket lacks")
		}
		read := e.everything("t", 0)
		expectSame(t, read[:len(read)-1], e.kept)
		e.begin(1)
		must(t, open.EndTransaction(e.context(), kgo.TryAbort))
		e.expectErased()
	})
}

func TestErasureContinuesAfterARestore(t *testing.T) {
	for _, stage := range []image.ErasureStage{image.ErasureRewriting, image.ErasureCollecting, image.ErasureDone} {
		t.Run(stage.String(), func(t *testing.T) {
			whileErasing(t, nil, func(e *erasing) {
				options := firn.RestoreOptions{}
				if stage == image.ErasureRewriting {
					e.holdUp(1, objectstore.KeyContains("/erasing/"), time.Minute)
					options.Topics = []string{"t"}
				}
				e.order()
				e.awaitStage(stage)
				e.sleep(time.Second)
				e.loseAndRestore(options)
				if receipt := e.expectErased(); receipt.Records != 10 {
					t.Errorf("the receipt is %+v", receipt)
				}
				e.expectKept("t")
			})
		})
	}
}

func TestErasureByOffsetSparesTheRecordsThatReuseLostOffsets(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.configure(4, "t", "remote.log.copy.disable=true")
		end := e.tierOfT().End
		must(t, e.tryOrder(e.request(keylist.Offsets, fmt.Sprintf("0:3\n0:%d\n7:4\n", end+1))))
		e.expectBlocked("remote.log.copy.disable")
		e.configure(4, "t", "firn.hold=true")
		e.sleep(time.Minute)
		e.loseAndRestore(firn.RestoreOptions{})
		all := slices.SortedFunc(slices.Values(slices.Concat(e.kept, e.doomed)), func(a, b *kgo.Record) int { return int(a.Offset - b.Offset) })
		e.configure(4, "t", "remote.log.copy.disable=false")
		e.kept = slices.Concat(all[:3], all[4:end], e.batches("t", 0, 1000, 400))
		e.sleep(3 * time.Second)
		e.configure(4, "t", "firn.hold=false")
		e.awaitStage(image.ErasureDone)
		e.expectKept("t")
	})
}

func TestErasureSurvivesAQuorumRecovery(t *testing.T) {
	inCluster(t, 1, 0, []string{"firn.tier.gc.grace.ms=3000"}, func(c *cluster) {
		c.voters, c.brokers = []int{1}, []string{address(1)}
		c.begin(1, 4)
		c.createOn([]int{1, 4}, "t", tiered(map[string]string{"local.retention.ms": "-2"}))
		e := &erasing{cluster: c}
		e.write(400)
		c.stop(4)
		e.id = try(c.inspect(1).Eraser().Start(c.context(), e.request(keylist.Text, erasedKey))).orFail(t).ID
		c.sleep(5 * time.Second)
		c.crash(loseAllUnsynced, 1)
		c.voters, c.brokers = []int{4}, []string{address(4)}
		try(c.recover(4, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{1}})).orFail(t)
		c.begin(4)
		e.expectErased()
		e.expectKept("t")
	})
}

func TestErasureNamesWhatBlocksIt(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.configure(4, "t", "firn.hold=true")
		if err := e.tryOrder(e.request(keylist.Text, erasedKey)); !errors.Is(err, kafka.PolicyViolation) {
			t.Fatalf("an erasure under a hold: %v", err)
		}
		e.configure(4, "t", "firn.hold=false")
		metadata := e.inspect(4).Hidden().Metadata
		pin := command.Pin{ID: kafka.UUID{1}, TopicID: e.topicT().ID, Ranges: []command.PartitionRange{{To: 400}}, DeadlineMs: 3_600_000}
		try(metadata.Propose(e.context(), command.PinSnapshot{Pin: pin})).orFail(t)
		key := e.segmentKeys()[0]
		intact := e.object(key)
		e.putObject(key, append([]byte("damage"), intact[6:]...))
		if found := e.dryRun(keylist.Text, erasedKey).Obstacles; len(found) != 1 {
			t.Errorf("the dry run names %q", found)
		}
		e.order()
		e.expectBlocked(key)
		if e.localBytesOfT(1) < 40_000 {
			t.Fatal("the intact local copy is gone")
		}
		off := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("false")}, {Name: "remote.log.delete.on.disable", Value: new("true")}}
		if err := try(e.admin().AlterTopicConfigs(e.context(), off, "t")).orFail(t)[0].Err; !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("disabling tiered storage: %v", err)
		}
		e.configure(4, "t", "firn.hold=true")
		e.putObject(key, intact)
		before := e.progress().Records
		if e.expectBlocked("legal hold"); e.progress().Records != before {
			t.Error("records were erased under the hold")
		}
		e.configure(4, "t", "firn.hold=false")
		e.expectBlocked("pin ")
		e.bucket.SetLocked(true)
		try(metadata.Propose(e.context(), command.Unpin{ID: pin.ID})).orFail(t)
		e.expectBlocked("Object Lock")
		e.members[4].bucket.SetRules(objectstore.Rule{When: objectstore.On(objectstore.OpDelete), Then: objectstore.Refuse()})
		e.bucket.SetLocked(false)
		e.sleep(time.Minute)
		e.expectBlocked("delete old object versions")
		e.members[4].bucket.SetRules()
		e.expectErased()
		e.expectKept("t")
	})
}

func TestErasureRacesWithOtherRewritesAndANewLeader(t *testing.T) {
	for name, rival := range map[string]func(e *erasing){
		"merge": func(e *erasing) {
			e.configure(4, "t", "internal.segment.bytes=1000000")
			change := []kadm.AlterConfig{{Name: "firn.tier.merge.bytes", Value: new("1048576")}}
			must(e.t, try(e.admin().AlterBrokerConfigs(e.context(), change)).orFail(e.t)[0].Err)
		},
		"cleaner": func(e *erasing) { e.configure(4, "t", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0") },
		"leader":  func(e *erasing) { e.moveReplicas("t", 0, 2, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			whileErasing(t, map[string]string{"internal.segment.bytes": "3000", "firn.undo.ms": "0"}, func(e *erasing) {
				second := func() command.Item {
					_, items, err := e.inspect(4).Items(kafka.TopicIDPartition{ID: e.topicT().ID})
					must(t, err)
					return items[min(1, len(items)-1)]
				}
				before := second()
				rewriting := e.holdUp(1, objectstore.And(segmentPuts(), objectstore.KeyContains(fmt.Sprintf("/%020d-", 20))), 50*time.Second)
				e.order()
				rewriting()
				rival(e)
				e.within(45*time.Second, "the rival replaces the object", func() bool { return second() != before })
				e.expectErased()
				e.expectKept("t")
			}, "log.cleaner.backoff.ms=1000")
		})
	}
}

func TestErasureRemovesAbortedAndHiddenRecords(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		client := e.client(kgo.TransactionalID("aborts"))
		must(t, client.BeginTransaction())
		e.produce(client, &kgo.Record{Topic: "t", Key: []byte(erasedKey)}, &kgo.Record{Topic: "t", Key: []byte("aborted")})
		must(t, e.deleteBelow(390))
		if got := e.dryRun(keylist.Text, erasedKey); got.Records != 11 {
			t.Errorf("the dry run returns %+v", got)
		}
		e.order()
		if e.sleep(5 * time.Second); !strings.Contains(fmt.Sprint(e.progress().Waiting), "open transaction") {
			t.Errorf("the erasure waits for %q", e.progress().Waiting)
		}
		must(t, client.EndTransaction(e.context(), kgo.TryAbort))
		e.expectErased()
		try(e.undoRecords()).orFail(t)
		e.expectKept("t")
	})
}

func TestErasureWaitsForDeletedTopics(t *testing.T) {
	drop := func(e *erasing) {
		e.expectBlocked("firn undo drop t")
		if status, body := e.send(4, http.MethodPost, view.PathUndoDrop+"/t", fmt.Sprintf(`{"topic_id":%q}`, e.deletedTopics()[0].TopicID)); status != http.StatusOK {
			e.t.Fatalf("undo drop: %d %s", status, body)
		}
		e.expectErased()
	}
	interrupt := func(e *erasing) {
		e.holdUp(1, objectstore.KeyContains("/erasing/"), 5*time.Second)
		e.order()
		e.deleteTopic("t")
	}
	for name, scenario := range map[string]func(e *erasing){
		"same name": func(e *erasing) {
			e.deleteTopic("t")
			e.createOn([]int{1, 2, 3}, "t", tiered(nil))
			e.order()
			drop(e)
		},
		"dropped meanwhile": func(e *erasing) { interrupt(e); drop(e) },
		"brought back": func(e *erasing) {
			interrupt(e)
			e.expectBlocked("can still be brought back")
			e.undoTopic("t", `{"as":"other"}`)
			e.expectErased()
			e.expectKept("other")
		},
	} {
		t.Run(name, func(t *testing.T) { whileErasing(t, nil, scenario, "firn.tier.upload.deadline.ms=10000") })
	}
}

func TestErasureKeepsOnlyTheEmptyBatchesThatAreNeeded(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		idempotent, plain := e.client(), e.client(kgo.DisableIdempotentWrite())
		for _, client := range []*kgo.Client{idempotent, idempotent, plain, plain} { // each fills an object
			e.produce(client, &kgo.Record{Topic: "t", Key: []byte(erasedKey), Value: make([]byte, 15_000)})
		}
		e.order()
		e.expectErased()
		var empty []int64
		for _, key := range e.segmentKeys() {
			for batch, rest, err := record.Next(e.unpacked(e.object(key))); err == nil; batch, rest, err = record.Next(rest) {
				if batch.Count() == 0 {
					empty = append(empty, batch.BaseOffset())
				}
			}
		}
		if !slices.Equal(empty, []int64{401, 403}) {
			t.Errorf("the empty batches are at %v", empty)
		}
		e.stop(1)
		next := numbered("t", 0, 404, 1, 10)
		e.produce(idempotent, next...)
		e.kept = append(e.kept, next...)
		e.expectKept("t")
	})
}

func TestErasureDryRunCountsAndRejects(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		before, encoded := e.segmentKeys(), hex.EncodeToString([]byte(erasedKey))
		for _, c := range []struct {
			format             keylist.Format
			file               string
			records, unmatched int64
		}{
			{keylist.Text, erasedKey + "\r\nkey 399\r\nnobody\r\n", 11, 1},
			{keylist.Hex, encoded, 10, 0},
			{keylist.Text, encoded, 0, 1},
			{keylist.Offsets, "0:0\n0:200\n0:399\n0:400\n1:0", 3, 2},
		} {
			got := e.dryRun(c.format, c.file)
			if got.Records != c.records || got.Unmatched != c.unmatched || len(got.Notes) != 1 || !strings.Contains(got.Notes[0], "holes") {
				t.Errorf("%s %q: %+v", c.format, c.file, got)
			}
		}
		e.configure(4, "t", "cleanup.policy=compact")
		if got := e.dryRun(keylist.Text, erasedKey); !strings.Contains(fmt.Sprint(got.Notes), "tombstone") {
			t.Errorf("the notes on a compacted topic are %q", got.Notes)
		}
		e.createTopic("local", 1, map[string]string{"remote.storage.enable": "false"})
		e.createTopic("_schemas", 1, tiered(nil))
		e.coordinatorOf("g")
		request := e.request(keylist.Text, erasedKey)
		for topic, words := range map[string]string{
			"local": "remote.storage.enable", "_schemas": "internal", kafka.GroupMetadataTopic: "internal", "none": "does not exist",
		} {
			request.Topic = topic
			if err := e.tryOrder(request); !strings.Contains(fmt.Sprint(err), words) {
				t.Errorf("an erasure of %s: %v", topic, err)
			}
		}
		if !slices.Equal(before, e.segmentKeys()) || len(e.inspect(4).Image().Erasures) > 0 {
			t.Error("the topic has changed")
		}
	})
}

func TestErasureByOffsetWarnsOfOlderValuesInACompactedTopic(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.configure(4, "t", "cleanup.policy=compact")
		for _, route := range []string{view.PathErasureDryRun, view.PathErase} {
			if _, body := e.send(4, http.MethodPost, route+"/t?format=offsets", "0:385"); !strings.Contains(body, "older value") {
				t.Errorf("%s: %s", route, body)
			}
		}
	})
}

func TestErasureResumesWithItsFileAfterTheKeyListIsLost(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		post := func(query, body string, want int) string {
			t.Helper()
			status, response := e.send(4, http.MethodPost, view.PathErase+"/t?"+query, body)
			if status != want {
				t.Fatalf("%s: %d %s", query, status, response)
			}
			return response
		}
		e.members[1].bucket.SetRules(objectstore.Rule{When: objectstore.KeyContains("/erasing/"), Then: objectstore.Refuse()})
		var order view.Erasure
		file := hex.EncodeToString([]byte(erasedKey))
		must(t, json.Unmarshal([]byte(post("format=hex", file, http.StatusOK)), &order))
		e.id = e.inspect(4).Image().Erasures[0].ID
		must(t, e.bucket.Delete(e.context(), e.progress().KeyList))
		e.members[1].bucket.SetRules()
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
