//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// fewKeys writes records of ten keys, a hundred a batch, and returns the last value of each.
func (s *scenario) fewKeys(topic string, count int) map[string]string {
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
func (s *scenario) expectCompacted(when string, want map[string]string, most int) {
	s.Helper()
	records := s.everything("t", 0)
	last, _ := values(records)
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
func TestEachCopyOfATieredTopicIsCompacted(t *testing.T) {
	const records = 8001
	run(t, 740, fewJournals, func(s *scenario) {
		s.CreateTopic("t", 1, map[string]string{
			"cleanup.policy": "compact", "internal.segment.bytes": "20000", "remote.storage.enable": "true",
		})
		want := s.fewKeys("t", records)
		s.Sleep(10 * time.Minute)
		if start := s.offsetAt("t", testbed.EarliestLocal); start != 0 {
			t.Errorf("the local log begins at %d: this is not about the local copy", start)
		}
		if end := s.offsetAt("t", testbed.LatestTiered); end < records/2 {
			t.Errorf("only offsets up to %d are in the bucket", end)
		}
		s.expectCompacted("from the local copy", want, 500) // what the active segment holds comes on top

		s.bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
		s.expectCompacted("while the bucket is away", want, 500)
		want = s.fewKeys("t", records)
		s.Sleep(10 * time.Minute)
		s.expectCompacted("after more was written without the bucket", want, 500)
		s.restart()
		s.expectCompacted("after a restart without the bucket", want, 500)
		s.bucket.SetRules()
		s.Sleep(10 * time.Minute)
		s.expectCompacted("once the bucket is back", want, 500)

		s.compactNow("t") // which seals what was written last
		s.expectCompacted("after a forced pass", want, 10)
		s.Sleep(time.Minute) // the bucket gets it, and its copy is cleaned, too
		s.alterTopic("t", "local.retention.ms=1")
		s.sink("t")
		if local := s.offsetAt("t", testbed.EarliestLocal); local != 2*records {
			t.Errorf("the local log begins at %d of %d", local, 2*records)
		}
		s.expectCompacted("from the bucket", want, 10)
		s.checkpointed()
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		s.expectCompacted("after a restore from the bucket alone", want, 10)
	})
}

// A log that nobody writes to has its tombstones for delete.retention.ms after the last pass, and then they go by
// themselves, from each copy; who asks for a pass gets those whose time has come.
func TestTombstonesOfALogAtRestGo(t *testing.T) {
	for name, more := range map[string]map[string]string{
		"local":  {},
		"tiered": {"remote.storage.enable": "true"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 741, nil, func(s *scenario) {
				more["delete.retention.ms"] = "3600000"
				s.CreateTopic("t", 1, testbed.Compacted(more))
				client := s.Client()
				for _, value := range []string{"1", ""} {
					for i := range 99 {
						s.put(client, "t", fmt.Sprint("gone ", i), value)
					}
				}
				s.put(client, "t", "stays", "1")
				s.compactNow("t")
				s.Sleep(30 * time.Minute)
				s.restart()
				if last, met := values(s.everything("t", 0)); len(met) != 100 || last["gone 7"] != "" || met["gone 7"] != 1 {
					t.Errorf("within delete.retention.ms there are %d keys, and %d records of a deleted one", len(met), met["gone 7"])
				}
				s.Sleep(time.Hour)
				s.expectCompacted("after it", map[string]string{"stays": "1"}, 1)
				if name == "tiered" {
					s.alterTopic("t", "local.retention.ms=1")
					s.sink("t")
					s.expectCompacted("from the bucket", map[string]string{"stays": "1"}, 1)
				}
			})
		})
	}
}

// Records without keys go with the first pass, which one line of the log says, and a metric.
func TestRecordsWithoutKeysThatGoAreCounted(t *testing.T) {
	run(t, 742, nil, func(s *scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{"cleanup.policy": "delete"}))
		client := s.Client()
		for i := range 30 {
			s.Produce(client, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, "%d without a key", i)})
		}
		s.put(client, "t", "key", "1")
		s.alterTopic("t", "cleanup.policy=compact")
		s.compactNow("t")
		s.expectCompacted("after the pass", map[string]string{"key": "1"}, 1)
		if _, page := s.ask("GET", "/metrics"); !strings.Contains(page, "firn_compaction_records_without_key_total 30\n") {
			t.Error("they are not counted")
		}
	})
}

// A restore reads a checkpoint and rolls forward from there. What was deleted since, and whose tombstone has gone since,
// stays away although the checkpoint still names the segment that had it.
func TestARestoreBringsNoDeletedKeyBack(t *testing.T) {
	settings := append([]string{"firn.tier.checkpoint.interval.ms=3600000"}, fewJournals...)
	run(t, 743, settings, func(s *scenario) {
		s.CreateTopic("t", 1, testbed.Compacted(map[string]string{
			"remote.storage.enable": "true", "local.retention.ms": "1", "delete.retention.ms": "1000",
		}))
		client := s.Client()
		// Each of the keys has a segment that is full of others, so that none is merged with its neighbours.
		write := func(round int, value string) {
			for i := range 10 {
				s.put(client, "t", fmt.Sprint("gone ", i), value)
				for j := range 8 {
					s.put(client, "t", fmt.Sprintf("stays %d %d %d", round, i, j), strings.Repeat("x", 60))
				}
			}
			s.sink("t")
		}
		write(1, "1")
		s.Sleep(2 * time.Hour) // a checkpoint has that
		write(2, "")
		s.Sleep(10 * time.Minute) // and none has what becomes of this
		deleted := func(when string) {
			last, _ := values(s.everything("t", 0))
			for i := range 10 {
				if value := last[fmt.Sprint("gone ", i)]; value != "" {
					t.Errorf("%s key %d, which was deleted, has the value %q", when, i, value)
				}
			}
		}
		deleted("before the restore")
		s.loseDisks()
		s.restore(firn.RestoreOptions{})
		deleted("after the restore")
	})
}
