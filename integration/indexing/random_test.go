//go:build integration

package indexing

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/segment"
)

// events are what can happen to a topic's history.
func events() map[string]func(*site) {
	return map[string]func(*site){
		"compressed batches": func(s *site) { s.write(300, kgo.ProducerBatchCompression(kgo.SnappyCompression())) },
		"transactions":       (*site).transact,
		"compaction": func(s *site) {
			s.Must(s.Alter("t", "cleanup.policy", "compact,delete"))
			time.Sleep(5 * time.Second)
		},
		"merges": func(s *site) {
			s.write(800)
			before := len(s.objects(".seg"))
			s.Must(s.Alter("t", "internal.segment.bytes", "45000"))
			time.Sleep(15 * time.Second)
			s.Must(s.Alter("t", "internal.segment.bytes", "10000"))
			s.Logf("merges have left %d of %d segments", len(s.objects(".seg")), before)
		},
		"packing": func(s *site) {
			s.Must(s.Alter("t", "firn.remote.pack", "true"))
			s.HTTP(http.MethodPost, view.PathPack+"/t", "")
			time.Sleep(5 * time.Second)
			s.Must(s.Alter("t", "firn.remote.pack", "false"))
		},
		"erasure": func(s *site) {
			s.erase(fmt.Sprint("k", s.random.IntN(keys)))
			s.Equal("versions of indexes without a segment", s.orphans(true), []string{})
		},
		"deletion": func(s *site) {
			ends := testbed.Try(s.Admin().ListEndOffsets(s.Ctx(), "t")).OrFail(s.T)
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, min(ends["t"][0].Offset/4, 100), -1)
			testbed.Try(s.Admin().DeleteRecords(s.Ctx(), offsets)).OrFail(s.T)
		},
		"crash":   func(s *site) { s.Crash(machine.LoseNothing); s.Start() },
		"restore": (*site).restore,
		"damage":  (*site).damage,
		"other terms": func(s *site) {
			s.Must(s.Alter("t", "firn.index", []string{"", "key", "header:trace"}[s.random.IntN(3)]))
			s.write(200)
			s.Must(s.Alter("t", "firn.index", allTerms))
		},
	}
}

func (s *site) transact() {
	client := s.Client(kgo.TransactionalID("x"))
	defer client.Close()
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		s.Must(client.BeginTransaction())
		s.writeWith(client, 100)
		s.Must(client.EndTransaction(s.Ctx(), outcome))
	}
}

func (s *site) restore() {
	time.Sleep(3 * time.Second) // for a checkpoint
	cluster := s.Image().ClusterID
	s.Crash(machine.LoseNothing)
	s.Host = s.newHost(s.World, fmt.Sprint("n", len(s.Hosts)), s.Settings)
	s.Restore(cluster)
}

// damage breaks each index in one of four ways, or leaves it.
func (s *site) damage() {
	names := s.indexes()
	other := s.read(names[0])
	for _, name := range names {
		switch data := s.read(name); s.random.IntN(6) {
		case 0:
			data[s.random.IntN(len(data))] ^= 1 << s.random.IntN(8)
			s.put(name, data)
		case 1:
			s.put(name, data[:1+s.random.IntN(len(data)-1)])
		case 2:
			s.put(name, other)
		case 3:
			s.Must(s.store.Delete(s.Ctx(), name))
		}
	}
}

// search returns the flags of a random search that can use the index, and of the same search that cannot.
func (s *site) search() (indexed, scanning string) {
	key, trace := s.random.IntN(keys), s.random.IntN(s.written/10)
	common := []string{"", " --isolation read_committed", " -p 1", " --since 2000-01-01T00:00:10Z"}[s.random.IntN(4)]
	if s.random.IntN(2) == 0 {
		expression := fmt.Sprintf([]string{
			`customer.id==%[1]d`, `(customer.id)in[%d,%d]`, `customer.id==%d||record.headers.trace=="%d"`,
			`record.key=="k%d"||customer.id==%d&&record.offset>9`,
		}[s.random.IntN(4)], key, trace)
		return "--where " + expression + common, "--where !(!(" + expression + "))" + common
	}
	if s.random.IntN(3) == 0 {
		return fmt.Sprint("--header trace=", trace, common), fmt.Sprint("--filter-header trace=^", trace, "$", common)
	}
	return fmt.Sprint("--key k", key, common), fmt.Sprint("--filter-key ^k", key, "$", common)
}

// compare runs a search with and without the index. It reports whether the index was of use and records were found.
func (s *site) compare(event string) bool {
	indexed, scanning := s.search()
	got, notes := s.consume(s.Host, indexed)
	want, _ := s.consume(s.Host, scanning)
	first := got
	if !slices.Equal(got, want) && s.hasTwoCompactedCopies() {
		got, want = s.withoutSuperseded(got), s.withoutSuperseded(want)
		s.Logf("after %s, %s is compared without the records that compaction may remove", event, indexed)
	}
	if !slices.Equal(got, want) { // unless compaction has run in between, the search will differ again
		if again, _ := s.consume(s.Host, indexed); slices.Equal(again, first) {
			s.Fatalf("after %s, %s finds\n%sand a scan\n%s", event, indexed, got, want)
		}
	}
	return len(got) > 0 && strings.Contains(notes, "rules out the others")
}

// hasTwoCompactedCopies reports whether offsets are both local and remote, and each copy is compacted separately. Any
// consumer then gets superseded records or not, depending on the offsets at which its fetches start.
func (s *site) hasTwoCompactedCopies() bool {
	topic, _ := s.Image().Topic("t")
	return strings.Contains(topic.Configs["cleanup.policy"], "compact") && topic.Configs["local.retention.ms"] != "1"
}

// withoutSuperseded returns the records that are the last of their key in their partition.
func (s *site) withoutSuperseded(records []string) []string {
	type place struct {
		Partition int32
		Key       string
		Offset    int64
	}
	placeOf := func(line string) (key place, offset int64) {
		s.Must(json.Unmarshal([]byte(line), &key))
		return place{Partition: key.Partition, Key: key.Key}, key.Offset
	}
	last := map[place]int64{}
	all, _ := s.consume(s.Host, "")
	for _, line := range all {
		key, offset := placeOf(line)
		last[key] = max(last[key], offset)
	}
	return slices.DeleteFunc(slices.Clone(records), func(line string) bool {
		key, offset := placeOf(line)
		return offset < last[key]
	})
}

// saveBucket copies the bucket into two directories, with and without its indexes.
func (s *site) saveBucket(with, without string) {
	for _, name := range s.objects("") {
		for _, dir := range []string{with, without} {
			if file := filepath.Join(dir, name); dir == with || !strings.HasSuffix(name, segment.IndexSuffix) {
				s.Must(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, s.read(name), 0o644))
			}
		}
	}
}

//suite:compat
func TestRandomHistoriesGiveTheSameResultsWithAndWithoutTheIndex(t *testing.T) {
	first, count := testbed.Seeds(t, 3)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			with, without := t.TempDir(), t.TempDir()
			var searches []string
			broker := []string{"firn.tier.merge.bytes=1048576", "firn.tier.roll.ms=2000"}
			topic := []string{
				"firn.index=" + allTerms, "firn.remote.pack=false", "min.cleanable.dirty.ratio=0.2",
				"local.retention.ms=" + []string{"1", "1", "-2"}[seed%3],
			}
			atSite(t, seed, broker, topic, func(s *site) {
				s.liveThroughEvents()
				s.saveBucket(with, without)
				for range 4 {
					flags, _ := s.search()
					searches = append(searches, flags)
				}
			})
			for _, flags := range searches {
				read := func(dir string) ([]string, string) {
					output, notes, err := run(t.Context(), consume.Command(),
						strings.Fields("t -f json --no-broker --from-bucket file://"+dir+" "+flags)...)
					testbed.Must(t, err)
					return sortedLines(output), notes
				}
				got, notes := read(with)
				want, scanned := read(without)
				testbed.ExpectEqual(t, "records without a broker for "+flags, got, want)
				testbed.ExpectWords(t, notes, "the index rules out the others")
				testbed.ExpectWords(t, scanned, "scanning all")
			}
		})
	}
}

// liveThroughEvents goes through every event once, in random order, and compares searches after each.
func (s *site) liveThroughEvents() {
	s.write(600)
	names, useful := slices.Sorted(maps.Keys(events())), 0
	s.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for _, name := range names {
		s.write(100)
		events()[name](s)
		for range 3 {
			if s.compare(name) {
				useful++
			}
		}
	}
	s.awaitIndexed()
	time.Sleep(time.Minute)
	s.Equal("indexes without a segment", s.orphans(false), []string{})
	s.Logf("%v: the index helped %d searches find records", names, useful)
}
