//go:build integration

package cleaner

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// A topic that is compacted and tiered is compacted in the bucket, too: every reader finds the last value of each key,
// wherever it begins, and what is superseded leaves the bucket.
//
//suite:compat
//suite:race
func TestCompactionRewritesRemoteSegments(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{
			"remote.storage.enable": "true", "local.retention.ms": "60000", "delete.retention.ms": "60000",
		}))
		random := rand.New(rand.NewPCG(8, 8))
		want := map[string]string{}
		for round := range 12 {
			client := s.Client()
			for i := range 60 {
				key, value := fmt.Sprintf("key %d", random.IntN(15)), fmt.Sprintf("%d of %d %s", i, round, strings.Repeat("x", 40))
				if random.IntN(5) == 0 {
					value = ""
				}
				put(s, client, "t", key, value)
				want[key] = value
			}
			client.Close()
			s.Sleep(10 * time.Minute)
			if round%4 == 3 {
				s.Crash(machine.LoseAllUnsynced)
				s.Revive()
			}
		}
		put(s, s.Client(), "t", "last", "1") // the end has to be a record that stays, or readers wait for it
		want["last"] = "1"
		s.Sleep(time.Hour) // the grace time is over, too
		end := s.OffsetAt("t", testbed.Latest)
		if local := s.OffsetAt("t", testbed.EarliestLocal); local < end/2 {
			t.Errorf("the local log begins at %d of %d: nothing was read from the bucket", local, end)
		}
		records := s.ReadFrom("t", 0)
		last, met := testbed.LastValues(records)
		for key, value := range want {
			if last[key] != value {
				t.Errorf("%s has %q instead of %q", key, last[key], value)
			}
			if met[key] > 6 { // what is not sealed, or not dirty enough, comes on top
				t.Errorf("%s is there %d times", key, met[key])
			}
		}
		if objects := len(s.Objects()); objects > 40 || len(records) > int(end)/3 {
			t.Errorf("%d objects and %d records are left of %d", objects, len(records), end)
		}
		for from := int64(0); from < end; from += 7 { // progress from everywhere
			if tail := s.ReadFrom("t", from); len(tail) == 0 || tail[len(tail)-1].Offset != end-1 {
				t.Fatalf("from %d on the end is not reached", from)
			}
		}
	})
}

// What transactions have aborted is gone, and what they have committed is there, after a log was compacted in the bucket.
//
// Transactions and tiered storage, compaction: remote reads list the aborted transactions, and compaction in the bucket
// keeps each key's committed value.
//
//suite:compat
func TestCompactionInBucketPreservesTransactions(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{"remote.storage.enable": "true", "local.retention.ms": "60000"}))
		want := map[string]string{}
		for round := range 20 {
			client := s.Client(kgo.TransactionalID(fmt.Sprint("id ", round%3)))
			testbed.Must(t, client.BeginTransaction())
			for i := range 10 {
				key, value := fmt.Sprintf("key %d", (round+i)%12), fmt.Sprintf("%d of %d %s", i, round, strings.Repeat("y", 60))
				put(s, client, "t", key, value)
				if round%3 != 1 {
					want[key] = value
				}
			}
			testbed.Must(t, client.EndTransaction(s.Ctx(), kgo.TransactionEndTry(round%3 != 1)))
			client.Close()
			s.Sleep(3 * time.Minute)
		}
		s.Sleep(time.Hour)
		committed := kgo.FetchIsolationLevel(kgo.ReadCommitted())
		last, _ := testbed.LastValues(s.ReadFrom("t", 0, committed))
		for key, value := range want {
			if last[key] != value {
				t.Errorf("%s has %q instead of %q", key, last[key], value)
			}
		}
		if len(last) != len(want) {
			t.Errorf("%d keys instead of %d", len(last), len(want))
		}
	})
}

// fewKeys writes records of ten keys, a hundred a batch, and returns the last value of each.
func fewKeys(s *testbed.Scenario, topic string, count int) map[string]string {
	s.Helper()
	client, last := s.Client(), map[string]string{}
	defer client.Close()
	var batch []*kgo.Record
	for i := range count {
		key, value := fmt.Sprint("key ", i%10), fmt.Sprintf("%d %s", i, strings.Repeat("x", 40))
		last[key] = value
		batch = append(batch, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: time.Now()})
		if len(batch) == 100 || i == count-1 {
			s.Produce(client, batch...)
			batch = nil
		}
	}
	return last
}

// expectCompacted reads a topic from its begin: the last value of each key is there, and little else.
func expectCompacted(s *testbed.Scenario, when string, want map[string]string, most int) {
	s.Helper()
	records := s.ReadFrom("t", 0)
	last, _ := testbed.LastValues(records)
	for key, value := range want {
		if last[key] != value {
			s.Errorf("%s: %s has %q instead of %q", when, key, last[key], value)
		}
	}
	if len(records) > most {
		s.Errorf("%s: a reader gets %d records of %d keys, want at most %d", when, len(records), len(want), most)
	}
}

// Where there is an object store a topic that says cleanup.policy=compact and nothing else is tiered. What readers see
// is compacted whichever copy they are served from: the local one, as long as it is there, also while the bucket is
// away, the bucket's, and what a restore makes of the bucket alone.
func TestCompactionCoversEveryCopyOfTieredTopic(t *testing.T) {
	const records = 8001
	testbed.InScenario(t, 740, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, map[string]string{
			"cleanup.policy": "compact", "internal.segment.bytes": "20000", "remote.storage.enable": "true",
		})
		want := fewKeys(s, "t", records)
		s.Sleep(10 * time.Minute)
		if start := s.OffsetAt("t", testbed.EarliestLocal); start != 0 {
			t.Errorf("the local log begins at %d: this is not about the local copy", start)
		}
		if end := s.OffsetAt("t", testbed.LatestTiered); end < records/2 {
			t.Errorf("only offsets up to %d are in the bucket", end)
		}
		expectCompacted(s, "from the local copy", want, 500) // what the active segment holds comes on top

		s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		expectCompacted(s, "while the bucket is away", want, 500)
		want = fewKeys(s, "t", records)
		s.Sleep(10 * time.Minute)
		expectCompacted(s, "after more was written without the bucket", want, 500)
		s.Restart()
		expectCompacted(s, "after a restart without the bucket", want, 500)
		s.Bucket.SetRules()
		s.Sleep(10 * time.Minute)
		expectCompacted(s, "once the bucket is back", want, 500)

		s.CompactNow("t") // which seals what was written last
		expectCompacted(s, "after a forced pass", want, 10)
		s.Sleep(time.Minute) // the bucket gets it, and its copy is cleaned, too
		s.AlterTopic("t", "local.retention.ms=1")
		s.AwaitRemoteOnly("t")
		if local := s.OffsetAt("t", testbed.EarliestLocal); local != 2*records {
			t.Errorf("the local log begins at %d of %d", local, 2*records)
		}
		expectCompacted(s, "from the bucket", want, 10)
		s.AwaitCheckpoint()
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		expectCompacted(s, "after a restore from the bucket alone", want, 10)
	})
}

// A log that nobody writes to has its tombstones for delete.retention.ms after the last pass, and then they go by
// themselves, from each copy; who asks for a pass gets those whose time has come.
//
//suite:compat
func TestCompactionRemovesTombstonesOfIdleLog(t *testing.T) {
	for name, more := range map[string]map[string]string{
		"local":  {},
		"tiered": {"remote.storage.enable": "true"},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.InScenario(t, 741, nil, func(s *testbed.Scenario) {
				more["delete.retention.ms"] = "3600000"
				s.CreateTopic("t", 1, testbed.Compacted(more))
				client := s.Client()
				for _, value := range []string{"1", ""} {
					for i := range 99 {
						put(s, client, "t", fmt.Sprint("gone ", i), value)
					}
				}
				put(s, client, "t", "stays", "1")
				s.CompactNow("t")
				s.Sleep(30 * time.Minute)
				s.Restart()
				if last, met := testbed.LastValues(s.ReadFrom("t", 0)); len(met) != 100 || last["gone 7"] != "" || met["gone 7"] != 1 {
					t.Errorf("within delete.retention.ms there are %d keys, and %d records of a deleted one", len(met), met["gone 7"])
				}
				s.Sleep(time.Hour)
				expectCompacted(s, "after it", map[string]string{"stays": "1"}, 1)
				if name == "tiered" {
					s.AlterTopic("t", "local.retention.ms=1")
					s.AwaitRemoteOnly("t")
					expectCompacted(s, "from the bucket", map[string]string{"stays": "1"}, 1)
				}
			})
		})
	}
}

// Records without keys go with the first pass, which one line of the log says, and a metric.
func TestCompactionCountsRemovedKeylessRecords(t *testing.T) {
	testbed.InScenario(t, 742, nil, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{"cleanup.policy": "delete"}))
		client := s.Client()
		for i := range 30 {
			s.Produce(client, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%d without a key", i)})
		}
		put(s, client, "t", "key", "1")
		s.AlterTopic("t", "cleanup.policy=compact")
		s.CompactNow("t")
		expectCompacted(s, "after the pass", map[string]string{"key": "1"}, 1)
		if _, page := s.Ask("GET", "/metrics"); !strings.Contains(page, "firn_compaction_records_without_key_total 30\n") {
			t.Error("they are not counted")
		}
	})
}

// A restore reads a checkpoint and rolls forward from there. What was deleted since, and whose tombstone has gone since,
// stays away although the checkpoint still names the segment that had it.
func TestCompactionKeepsKeysDeletedAfterRestore(t *testing.T) {
	settings := append([]string{"firn.tier.checkpoint.interval.ms=3600000"}, testbed.SmallInternalTopics...)
	testbed.InScenario(t, 743, settings, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{
			"remote.storage.enable": "true", "local.retention.ms": "1", "delete.retention.ms": "1000",
		}))
		client := s.Client()
		// Each of the keys has a segment that is full of others, so that none is merged with its neighbours.
		write := func(round int, value string) {
			for i := range 10 {
				put(s, client, "t", fmt.Sprint("gone ", i), value)
				for j := range 8 {
					put(s, client, "t", fmt.Sprintf("stays %d %d %d", round, i, j), strings.Repeat("x", 60))
				}
			}
			s.AwaitRemoteOnly("t")
		}
		write(1, "1")
		s.Sleep(2 * time.Hour) // a checkpoint has that
		write(2, "")
		s.Sleep(10 * time.Minute) // and none has what becomes of this
		deleted := func(when string) {
			last, _ := testbed.LastValues(s.ReadFrom("t", 0))
			for i := range 10 {
				if value := last[fmt.Sprint("gone ", i)]; value != "" {
					t.Errorf("%s key %d, which was deleted, has the value %q", when, i, value)
				}
			}
		}
		deleted("before the restore")
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		deleted("after the restore")
	})
}

// A pass that meets a store which does not take anything is broken off and tried again: nobody has to see to it.
func TestCompactionResumesAfterBucketOutage(t *testing.T) {
	testbed.InScenario(t, 730, nil, func(s *testbed.Scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{
			"remote.storage.enable": "true", "local.retention.ms": "1", "min.cleanable.dirty.ratio": "1",
		}))
		client := s.Client()
		for i := range 200 {
			put(s, client, "t", fmt.Sprint("key ", i%10), strings.Repeat(fmt.Sprint(i), 20))
		}
		client.Close()
		s.AwaitRemoteOnly("t")
		s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Refuse()})
		s.AlterTopic("t", "min.cleanable.dirty.ratio=0.01")
		s.Sleep(10 * time.Minute)
		if _, page := s.Ask("GET", "/metrics"); !strings.Contains(page, `firn_compaction_passes_total{result="failed"}`) ||
			strings.Contains(page, `firn_compaction_passes_total{result="failed"} 0`) {
			t.Error("no pass has met the store")
		}
		if left := len(s.ReadFrom("t", 0)); left != 200 {
			t.Errorf("%d records are left", left)
		}
		s.Bucket.SetRules()
		s.Sleep(10 * time.Minute)
		records := s.ReadFrom("t", 0)
		last, _ := testbed.LastValues(records)
		if len(records) > 40 || len(last) != 10 || last["key 9"] != strings.Repeat("199", 20) {
			t.Errorf("%d records are left, of %d keys", len(records), len(last))
		}
	})
}
