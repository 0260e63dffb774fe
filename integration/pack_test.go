//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// sendPlain produces records in uncompressed batches of ten.
func sendPlain(b *testbed.Clients, records []*kgo.Record) []*kgo.Record {
	b.Helper()
	client := b.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for batch := range slices.Chunk(records, 10) {
		b.Produce(client, batch...)
	}
	return records
}

// responseOf sends a request that must succeed, and decodes the response.
func responseOf[T any](s *scenario, method, path string) (document T) {
	s.Helper()
	status, body := s.send(method, path, "")
	if status != http.StatusOK {
		s.Fatalf("%s %s: %d %s", method, path, status, body)
	}
	s.Must(json.Unmarshal([]byte(body), &document))
	return document
}

// forms has a letter for each object: z if it is packed, and p if it is plain.
func forms(objects view.TierObjects) (letters string) {
	for _, entry := range objects.Entries {
		letters += map[bool]string{true: "z", false: "p"}[entry.Packed]
	}
	return letters
}

func (s *scenario) formsOf(topic string) string {
	s.Helper()
	return forms(responseOf[view.TierObjects](s, http.MethodGet, view.PathTier+"/"+topic))
}

// uploadMixed uploads four objects to topic t, of which the second and the fourth are packed.
func (s *scenario) uploadMixed(records func(object int) []*kgo.Record) (sent []*kgo.Record) {
	s.Helper()
	s.CreateTopic("t", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "100000000"}))
	for object := range 4 {
		s.alterTopic("t", fmt.Sprint("firn.remote.pack=", object%2 == 1))
		sent = append(sent, sendPlain(s.Clients, records(object))...)
		responseOf[view.Done](s, http.MethodPost, view.PathHistory+"/t/seal")
		s.sink("t")
	}
	testbed.ExpectEqual(s.T, "the objects", s.formsOf("t"), "pzpz")
	return sent
}

const noMerges = "firn.tier.merge.bytes=0"

func TestTheDiskCacheServesPlainAndPackedObjects(t *testing.T) {
	settings := []string{
		"firn.tier.cache.bytes=104857600", "firn.tier.fetch.memory.bytes=8388608", "firn.tier.read.ahead.bytes=0", noMerges,
	}
	run(t, 1, settings, func(s *scenario) {
		sent := s.uploadMixed(func(object int) []*kgo.Record { return testbed.Numbered("t", 0, 100*object, 100, 50_000) })
		expectCached := func() {
			t.Helper()
			for range 3 { // the cache keeps what is downloaded again, which takes more than the memory holds
				testbed.ExpectSame(t, s.Read("t", 0, 0), sent)
				s.Sleep(time.Minute)
			}
			s.bucket.SetRules(objectstore.Rule{When: objectstore.On(objectstore.OpGet), Then: objectstore.Refuse()})
			testbed.ExpectSame(t, s.Read("t", 0, 0), sent)
			s.bucket.SetRules()
		}
		expectCached()
		cached := s.cachedChunks()
		responseOf[view.Packing](s, http.MethodPost, view.PathPack+"/t")
		eventually(s.Clients, "all objects are packed", func() bool { return s.formsOf("t") == "zzzz" })
		if s.Sleep(time.Minute); s.cachedChunks() != cached/2 {
			t.Errorf("two of four objects were replaced, and %d of %d chunks are left", s.cachedChunks(), cached)
		}
		expectCached()
	})
}

func TestTheCleanerCompactsPlainAndPackedObjects(t *testing.T) {
	for pack, form := range map[bool]string{true: "z", false: "p"} {
		run(t, 1, []string{noMerges}, func(s *scenario) {
			sent := s.uploadMixed(func(object int) []*kgo.Record { // each repeats half of the keys of the one before
				records := testbed.Numbered("t", 0, 100*object, 100, 15_000)
				for i, record := range records {
					record.Key = fmt.Appendf(nil, "key %d", 50*object+i)
				}
				return records
			})
			s.alterTopic("t", "cleanup.policy=compact", fmt.Sprint("firn.remote.pack=", pack))
			s.compactNow("t")
			testbed.ExpectEqual(t, "the objects", s.formsOf("t"), form)
			superseded := func(record *kgo.Record) bool { return record.Offset < 300 && record.Offset%100 >= 50 }
			testbed.ExpectSame(t, s.everything("t", 0), slices.DeleteFunc(sent, superseded))
			testbed.ExpectEqual(t, "findings", len(s.verified("depth=data").Findings), 0)
		})
	}
}

func TestAPinGivesHiddenRecordsOnlyToClientsThatSkipThem(t *testing.T) {
	run(t, 1, []string{noMerges}, func(s *scenario) {
		sent := s.uploadMixed(func(object int) []*kgo.Record { return testbed.Numbered("t", 0, 100*object, 100, 100) })
		expectPin := func(formats string, from, wantStart int64, missing string) {
			t.Helper()
			var pin view.Pin
			status, body := s.send(http.MethodPost, view.PathPins+formats,
				fmt.Sprintf(`{"topic":"t","partitions":[{"partition":0,"from":%d}]}`, from))
			if missing != "" {
				if status != http.StatusConflict || !strings.Contains(body, missing+" data") || len(s.pins()) > 0 {
					t.Fatalf("%q from %d: %d %s, and the pins are %v", formats, from, status, body, s.pins())
				}
				return
			}
			if err := json.Unmarshal([]byte(body), &pin); err != nil || status != http.StatusOK {
				t.Fatalf("%q from %d: %d %s", formats, from, status, body)
			}
			testbed.ExpectEqual(t, "the records", testbed.Try(s.bulkRead(s.snapshotOf(pin), false)).OrFail(t), printedRecords(sent[wantStart:]))
			s.end(pin.ID)
		}
		const onlyPacked = "?formats=" + view.FormatPacked
		expectPin("", 0, 0, view.FormatPacked)
		expectPin(onlyPacked, 0, 0, "")
		s.deleteRecords("t", 100) // all of the first object, which the pin then leaves out
		expectPin(onlyPacked, 0, 100, "")
		s.deleteRecords("t", 150)
		expectPin(onlyPacked, 0, 0, view.FormatHidden)
		expectPin(onlyPacked, 170, 0, view.FormatHidden)
		expectPin(onlyPacked, 200, 200, "")
		expectPin(view.ReadsAllFormats, 0, 150, "")
		responseOf[view.Dropped](s, http.MethodPost, view.PathUndoDrop+"/t")
		s.Sleep(10 * time.Minute)
		expectPin(onlyPacked, 0, 150, "")
	})
}

// optionsBucket records the options of the segment objects that are written.
type optionsBucket struct {
	objectstore.Bucket
	mu   sync.Mutex // guards seen
	seen []classOptions
}

// classOptions are the PutOptions that decide the storage class.
type classOptions struct {
	Segment  bool
	Lifetime time.Duration
}

func (b *optionsBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions) error {
	if strings.HasSuffix(key, ".seg") {
		b.mu.Lock()
		b.seen = append(b.seen, classOptions{o.Segment, o.Lifetime})
		b.mu.Unlock()
	}
	return b.Bucket.Put(ctx, key, body, size, o)
}

func TestTheLastUploadsOfADeletedTopicArePackedAndGetTheStorageClass(t *testing.T) {
	for name, test := range map[string]struct {
		setting, value string
		outage         time.Duration
		form           string
		lifetime       time.Duration
	}{
		"by default":        {"firn.remote.pack", "true", 0, "z", 0},
		"with kept objects": {"firn.remote.delete", "false", 0, "z", objectstore.Forever},
		"without packing":   {"firn.remote.pack", "false", 0, "p", 0},
		"after an outage":   {"firn.remote.pack", "true", time.Minute, "p", 0},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, []string{noMerges}, func(s *scenario) {
				bucket := &optionsBucket{}
				s.wrapBucket = func(inner objectstore.Bucket) objectstore.Bucket { bucket.Bucket = inner; return bucket }
				s.restart()
				s.CreateTopic("t", 1, testbed.Tiered(map[string]string{test.setting: test.value}))
				sent := sendPlain(s.Clients, testbed.Numbered("t", 0, 0, 50, 100))
				if test.outage > 0 {
					s.bucket.SetRules(objectstore.Rule{When: objectstore.On(objectstore.OpPut), Then: objectstore.Refuse()})
				}
				testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "t")).OrFail(t)
				s.Sleep(test.outage)
				s.bucket.SetRules()
				s.Sleep(2 * time.Minute)
				responseOf[view.UndoneTopic](s, http.MethodPost, view.PathUndoTopic+"/t")
				testbed.ExpectEqual(t, "the objects", s.formsOf("t"), test.form)
				testbed.ExpectSame(t, s.Read("t", 0, 0), sent)
				bucket.mu.Lock()
				defer bucket.mu.Unlock()
				testbed.ExpectEqual(t, "the options", slices.Compact(bucket.seen), []classOptions{{true, test.lifetime}})
			})
		})
	}
}

func TestAVerificationAvoidsReadsOnlyInAStorageClass(t *testing.T) {
	for _, class := range []string{"", "GLACIER_IR"} {
		settings := []string{noMerges}
		if class != "" {
			settings = append(settings, "firn.object.store=s3://history?storage_class="+class)
		}
		run(t, 1, settings, func(s *scenario) {
			s.CreateTopic("other", 1, testbed.Tiered(nil))
			sendPlain(s.Clients, testbed.Numbered("other", 0, 0, 300, 100))
			s.uploadMixed(func(object int) []*kgo.Record { return testbed.Numbered("t", 0, 10*object, 10, 100) })
			want := view.Verification{Depth: "tails"}
			if class != "" {
				bytes := responseOf[view.TopicHistory](s, http.MethodGet, view.PathHistory+"/t").Summary.Use.RemoteBytes
				want = view.Verification{Depth: "listing", Avoided: &view.AvoidedReads{StorageClass: class, Objects: 4, Bytes: bytes}}
			}
			got := responseOf[view.Verification](s, http.MethodPost, view.PathVerify+"?topic=t&depth=tails&avoid_reads=true")
			testbed.ExpectEqual(t, "the verification", view.Verification{Depth: got.Depth, Avoided: got.Avoided}, want)
			s.Sleep(time.Minute)
			testbed.ExpectEqual(t, "the requested depth", s.verified("depth=tails").Depth, "tails")
		})
	}
}

func TestEachLeaderPacksItsPartitionsAndASecondRunFinishesThoseOfAFailedOne(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{noMerges}, func(c *testbed.Cluster) {
		c.BeginAt(2, 1, 2, 3)
		createReplicated(c, "t", 3, "remote.storage.enable=true", "internal.segment.bytes=20000", "local.retention.ms=1")
		var sent [3][]*kgo.Record
		for partition := range int32(3) {
			sent[partition] = sendPlain(c.Clients, testbed.Numbered("t", partition, 0, 1000, 100))
		}
		c.Sleep(5 * time.Minute)
		const path = view.PathPack + "/t"
		before := forms(testbed.GetJSON[view.TierObjects](c, 1, view.PathTier+"/t"))
		start := func(query string, want int) {
			t.Helper()
			if status, body := c.HTTP(1, http.MethodPost, path+query, ""); status != want {
				t.Fatalf("%d %s", status, body)
			}
		}
		finish := func() (run view.Packing) {
			t.Helper()
			c.Within(10*time.Minute, "the run ends", func() bool { run = testbed.GetJSON[view.Packing](c, 2, path); return !run.Running })
			return run
		}
		start("", http.StatusConflict)
		c.RaiseLevel(3)
		start("?rate=2000", http.StatusOK) // ten seconds for an object
		c.Sleep(25 * time.Second)
		c.Crash(machine.LoseAllUnsynced, 3)
		c.Sleep(10 * time.Minute)
		if run := finish(); !slices.Equal(run.Silent, []int32{3}) || run.Done < 2 || run.Partitions != 3 || run.Error != "" {
			t.Fatalf("with a failed leader: %+v", run)
		}
		c.Begin(3)
		start("", http.StatusOK)
		if run := finish(); run.Done != 3 || run.Error != "" || len(run.Silent) > 0 {
			t.Fatalf("the second run: %+v", run)
		}
		after := forms(testbed.GetJSON[view.TierObjects](c, 3, view.PathTier+"/t"))
		if len(before) < 15 || strings.Contains(before, "z") || after != strings.Repeat("z", len(before)) {
			t.Errorf("the objects were %s, and are %s", before, after)
		}
		for partition := range int32(3) {
			testbed.ExpectSame(t, c.Read("t", partition, 0), sent[partition])
		}
	})
}
