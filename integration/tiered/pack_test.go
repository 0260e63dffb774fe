//go:build integration

package tiered

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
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
func responseOf[T any](s *testbed.Scenario, method, path string) (document T) {
	s.Helper()
	status, body := s.HTTP(method, path, "")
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

func formsOf(s *testbed.Scenario, topic string) string {
	s.Helper()
	return forms(responseOf[view.TierObjects](s, http.MethodGet, view.PathTier+"/"+topic))
}

// uploadMixed uploads four objects to topic t, of which the second and the fourth are packed.
func uploadMixed(s *testbed.Scenario, records func(object int) []*kgo.Record) (sent []*kgo.Record) {
	s.Helper()
	s.CreateTopic("t", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "100000000"}))
	for object := range 4 {
		s.AlterTopic("t", fmt.Sprint("firn.remote.pack=", object%2 == 1))
		sent = append(sent, sendPlain(s.Clients, records(object))...)
		responseOf[view.Done](s, http.MethodPost, view.PathHistory+"/t/seal")
		s.AwaitRemoteOnly("t")
	}
	testbed.ExpectEqual(s.T, "the objects", formsOf(s, "t"), "pzpz")
	return sent
}

const noMerges = "firn.tier.merge.bytes=0"

func TestPackMixedObjectsAreServedByDiskCache(t *testing.T) {
	settings := []string{
		"firn.tier.cache.bytes=104857600", "firn.tier.fetch.memory.bytes=8388608", "firn.tier.read.ahead.bytes=0", noMerges,
	}
	testbed.InScenario(t, 1, settings, func(s *testbed.Scenario) {
		sent := uploadMixed(s, func(object int) []*kgo.Record { return testbed.Numbered("t", 0, 100*object, 100, 50_000) })
		expectCached := func() {
			t.Helper()
			for range 3 { // the cache keeps what is downloaded again, which takes more than the memory holds
				testbed.ExpectSame(t, s.Read("t", 0, 0), sent)
				s.Sleep(time.Minute)
			}
			s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpGet), Then: objectstoretest.Refuse()})
			testbed.ExpectSame(t, s.Read("t", 0, 0), sent)
			s.Bucket.SetRules()
		}
		expectCached()
		cached := cachedChunks(s)
		responseOf[view.Packing](s, http.MethodPost, view.PathPack+"/t")
		s.WaitUntil("all objects are packed", func() bool { return formsOf(s, "t") == "zzzz" })
		s.Sleep(time.Minute)
		if cachedChunks(s) != cached/2 {
			t.Errorf("two of four objects were replaced, and %d of %d chunks are left", cachedChunks(s), cached)
		}
		expectCached()
	})
}

func TestPackMixedObjectsAreCompacted(t *testing.T) {
	for pack, form := range map[bool]string{true: "z", false: "p"} {
		testbed.InScenario(t, 1, []string{noMerges}, func(s *testbed.Scenario) {
			sent := uploadMixed(s, func(object int) []*kgo.Record { // each repeats half of the keys of the one before
				records := testbed.Numbered("t", 0, 100*object, 100, 15_000)
				for i, record := range records {
					record.Key = fmt.Appendf(nil, "key %d", 50*object+i)
				}
				return records
			})
			s.AlterTopic("t", "cleanup.policy=compact", fmt.Sprint("firn.remote.pack=", pack))
			s.CompactNow("t")
			testbed.ExpectEqual(t, "the objects", formsOf(s, "t"), form)
			superseded := func(record *kgo.Record) bool { return record.Offset < 300 && record.Offset%100 >= 50 }
			testbed.ExpectSame(t, s.ReadFrom("t", 0), slices.DeleteFunc(sent, superseded))
			testbed.ExpectEqual(t, "findings", len(s.Verify("depth=data").Findings), 0)
		})
	}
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

// Packing, storage class and topic deletion: the last uploads are packed. They get a class with a minimum time only if
// the objects are kept.
func TestPackAndStorageClassApplyToLastUploads(t *testing.T) {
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
			testbed.InScenario(t, 1, []string{noMerges}, func(s *testbed.Scenario) {
				bucket := &optionsBucket{}
				s.WrapBucket = func(inner objectstore.Bucket) objectstore.Bucket { bucket.Bucket = inner; return bucket }
				s.Restart()
				s.CreateTopic("t", 1, testbed.Tiered(map[string]string{test.setting: test.value}))
				sent := sendPlain(s.Clients, testbed.Numbered("t", 0, 0, 50, 100))
				if test.outage > 0 {
					s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Refuse()})
				}
				testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "t")).OrFail(t)
				s.Sleep(test.outage)
				s.Bucket.SetRules()
				s.Sleep(2 * time.Minute)
				responseOf[view.UndoneTopic](s, http.MethodPost, view.PathUndoTopic+"/t")
				testbed.ExpectEqual(t, "the objects", formsOf(s, "t"), test.form)
				testbed.ExpectSame(t, s.Read("t", 0, 0), sent)
				bucket.mu.Lock()
				defer bucket.mu.Unlock()
				testbed.ExpectEqual(t, "the options", slices.Compact(bucket.seen), []classOptions{{true, test.lifetime}})
			})
		})
	}
}

//suite:compat
func TestPackSecondRunFinishesPartitionsOfFailedLeader(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{noMerges}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 3, "remote.storage.enable=true", "internal.segment.bytes=20000", "local.retention.ms=1",
			"firn.remote.pack=false")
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
		c.Configure(1, "t", "firn.remote.pack=true")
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

//suite:race
func TestMergeJoinsSmallObjectsThatSurviveRestore(t *testing.T) {
	settings := slices.Concat(testbed.SmallInternalTopics, []string{
		"firn.tier.roll.ms=1000", "firn.tier.merge.bytes=0", "firn.tier.gc.grace.ms=1000",
		"firn.tier.checkpoint.interval.ms=1000",
	})
	for _, policy := range []string{"delete", "compact"} {
		testbed.InScenario(t, 81, settings, func(s *testbed.Scenario) {
			s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"cleanup.policy": policy, "min.cleanable.dirty.ratio": "1"}))
			var sent []*kgo.Record
			for range 10 {
				sent = append(sent, s.ProduceTimed("events", len(sent), 3)...)
				s.Sleep(3 * time.Second)
			}
			if objects := s.Objects(); len(objects) != 10 {
				s.Fatalf("%s: without merges the bucket has %q", policy, objects)
			}
			s.Must(s.AlterBrokers("firn.tier.merge.bytes", "1000000"))
			s.WaitUntil("all but the newest object are one", func() bool { return len(s.Objects()) == 2 })
			if got := metricTotal(s, "firn_tier_merged_objects_total"); got != 9 {
				s.Errorf("%s: %v objects are counted", policy, got)
			}
			s.ExpectTimes("events", sent)
			s.LoseDisks()
			s.Restore(firn.RestoreOptions{})
			testbed.ExpectSame(s.T, s.ReadTo("events", 0, 0, int64(len(sent))), sent)
		})
	}
}

// expectOldest checks that the leader skips the first 400 offsets of topic t for a window that ends at a timestamp,
// and not for one that includes it. It also verifies every object.
func expectOldest(s *testbed.Scenario, after string, oldest int64) {
	s.Helper()
	client := s.Client()
	defer client.Close()
	topics, err := records.FindTopics(s.Ctx(), kadm.NewClient(client), []string{"t"})
	s.Must(err)
	for _, until := range []int64{oldest, oldest + 1} {
		query := skip.Query{UntilMs: until, LateOffset: math.MaxInt64}
		_, skips, err := records.LeaderIndex{Client: client, Topic: topics["t"]}.ListOffset(s.Ctx(), 0, &query)
		if from, to := skips.Trim(0, 400); err != nil || (from == to) != (until == oldest) {
			s.Errorf("after %s, a window until %d skips %v: %v", after, until, skips, err)
		}
	}
	s.Must(s.Bucket.List(s.Ctx(), "", "", func(info objectstore.ObjectInfo) (err error) {
		if key, other := segment.ParseKey(info.Key); other == nil && key.Kind == segment.KindSegment {
			data := make([]byte, info.Size)
			if _, err = s.Bucket.Get(s.Ctx(), info.Key, 0, data); err == nil {
				_, err = segment.Verify(s.Ctx(), bytes.NewReader(data), info.Size)
			}
		}
		return err
	}))
}

func TestTimeBoundsSurviveRewritesAndARestore(t *testing.T) {
	testbed.InScenario(t, 1, []string{noMerges}, func(s *testbed.Scenario) {
		oldest := time.Now().Add(-time.Minute).UnixMilli()
		sent := uploadMixed(s, func(object int) []*kgo.Record {
			batch := testbed.Numbered("t", 0, 100*object, 100, 500)
			for i, record := range batch {
				record.Key, record.Timestamp = []byte{byte(object), byte(i)}, time.Now()
			}
			if object == 2 { // neither is the first of its batch, and compaction removes the older one
				batch[5].Timestamp, batch[7].Timestamp = time.UnixMilli(oldest), time.UnixMilli(oldest+9)
				batch[5].Key = batch[7].Key
			}
			return batch
		})
		expectOldest(s, "the upload", oldest)
		responseOf[view.Packing](s, http.MethodPost, view.PathPack+"/t")
		s.WaitUntil("all objects are packed", func() bool { return formsOf(s, "t") == "zzzz" })
		expectOldest(s, "packing", oldest)
		for range 6 { // a merge waits for enough objects
			sendPlain(s.Clients, []*kgo.Record{{Topic: "t", Key: []byte("more")}})
			responseOf[view.Done](s, http.MethodPost, view.PathHistory+"/t/seal")
			s.AwaitRemoteOnly("t")
		}
		s.Must(s.AlterBrokers("firn.tier.merge.bytes", "1000000"))
		s.WaitUntil("the objects are merged", func() bool { return len(formsOf(s, "t")) <= 2 })
		expectOldest(s, "a merge", oldest)
		s.AlterTopic("t", "cleanup.policy=compact")
		s.CompactNow("t")
		expectOldest(s, "compaction", oldest+9)
		s.Sleep(2 * time.Minute)
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		testbed.ExpectSame(t, s.ReadFrom("t", 0)[:399], slices.Delete(sent, 205, 206))
		expectOldest(s, "a restore", oldest+9)
	})
}
