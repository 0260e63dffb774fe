//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

const (
	historyDayMs = 24 * hourMs
	// Each part of a history has its own period, with records in the first 40 days and a few late ones. So segment.ms
	// starts a segment with each part, however its records are batched.
	historyParts    = 7
	historyPeriodMs = 100 * historyDayMs
	historySettings = " -p 1 -c retention.ms=-1 -c segment.ms=4320000000"
)

// historyRig has the same old records in several topics: in "plain" without transactions, and in the others with them.
type historyRig struct {
	*windowRig
	random  *rand.Rand
	begin   int64
	topics  []string
	records []int64 // the distinct timestamps of the records that are left, in log order
}

func TestHistoryInTransactionsSeeksAndExpiresLikePlainRecords(t *testing.T) {
	t.Parallel()
	r := newHistoryRig(newWindowRig(t, ""), "plain", "imported", "replayed")
	r.load(true, func(first int, file string, part int) {
		r.ok(t, "", fmt.Sprintf("import imported %s --time time --transaction-size %d", file, 1+part%2*1000))
		r.ok(t, "", fmt.Sprintf("replay plain --to replayed --from-brokers -o %d:%d", first, len(r.records)))
	})
	r.compare("on the disk")
	r.expire(2)
	r.compare("on the disk after retention")
	r.compareInBucket()
	r.expire(4)
	r.compare("in the bucket after retention")
	r.compareAfterTrim(r.records[1+r.random.IntN(len(r.records)/2)])
}

func TestHistoryInTimeOrderExpiresNearItsTime(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "", "firn.tier.roll.ms=1000")
	var rows strings.Builder
	for day := range int64(360) {
		fmt.Fprintf(&rows, `{"time":%d}`+"\n", time.Now().UnixMilli()-(360-day)*historyDayMs+hourMs)
	}
	r.ok(t, rows.String(), "import imported - --input-format jsonl --create -p 1 --time time")
	r.ok(t, "", "replay imported --to replayed --create")
	for _, topic := range []string{"imported", "replayed"} {
		r.ok(t, "", "topic alter "+topic+" -c retention.ms=90d")
		var start int64
		r.await("the expiry of "+topic, func() bool {
			starts, err := r.admin.ListStartOffsets(t.Context(), topic)
			start = starts[topic][0].Offset
			return err == nil && start >= 258
		})
		if start > 275 { // 270 days, and the markers among them
			t.Errorf("%s starts at offset %d", topic, start)
		}
	}
}

// Only the markers of imports and replays take the time of their records.
func TestHistorySeeksLikePlainRecordsDespiteMarkersWithTheBrokersTime(t *testing.T) {
	t.Parallel()
	r := newHistoryRig(newWindowRig(t, ""), "plain", "transactional")
	r.load(false, func(first int, _ string, part int) {
		for records := range slices.Chunk(r.records[first:], 1+part%2*1000) {
			r.must(r.transactional.BeginTransaction())
			r.produce(r.transactional, "transactional", records)
			r.must(r.transactional.EndTransaction(t.Context(), kgo.TryCommit))
		}
	})
	r.compare("on the disk")
	r.compareInBucket()
	r.compareAfterTrim(r.records[1+r.random.IntN(len(r.records)/2)])
}

func TestHistorySeeksLikePlainRecordsInSegmentsWithoutTimeBounds(t *testing.T) {
	t.Parallel()
	r := unboundedHistory(t, "plain", "imported", "replayed")
	r.compareInBucket()
	r.compareAfterTrim(slices.Max(r.records[1 : len(r.records)/2]))
}

func TestHistoryStartsAtALateRecordOfASegmentWithoutTimeBounds(t *testing.T) {
	t.Parallel()
	r := unboundedHistory(t, "plain")
	for len(r.records) > 1 {
		r.trim(r.records[1])
		if oldest := r.history("plain").Summary.Oldest; oldest > r.records[0] {
			t.Fatalf("plain is shown from %d, but starts at %d", oldest, r.records[0])
		}
	}
}

func unboundedHistory(t *testing.T, topics ...string) *historyRig {
	t.Helper()
	r := newHistoryRig(restoredWindowRig(t, "unbounded-history"), topics...)
	r.begin = windowEpoch
	for _, record := range r.consume("plain -o :end") {
		r.records = append(r.records, record.Timestamp)
	}
	return r
}

func newHistoryRig(r *windowRig, topics ...string) *historyRig {
	return &historyRig{
		windowRig: r, random: rand.New(rand.NewPCG(94, 11)), topics: topics,
		begin: time.Now().UnixMilli() - (historyParts+1)*historyPeriodMs,
	}
}

func (r *historyRig) compareInBucket() {
	r.moveToBucket()
	r.compare("in the bucket", "--from-bucket="+r.store()+" --http "+r.http)
	r.compareObjects()
}

func (r *historyRig) compareAfterTrim(first int64) {
	r.trim(first)
	r.compare("in the bucket after a trim", "--from-bucket="+r.store()+" --http "+r.http)
}

func (r *historyRig) produce(client *kgo.Client, topic string, timestamps []int64) {
	for _, at := range timestamps {
		client.Produce(r.t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 20), Timestamp: time.UnixMilli(at)}, nil)
	}
	r.must(client.Flush(r.t.Context()))
}

// load writes each part of the history to "plain" and to a file, and calls writeOthers with the index of its first
// record. Where markers defeat segment.ms, it seals the segments itself, and shuffles the parts.
func (r *historyRig) load(inOrder bool, writeOthers func(first int, file string, part int)) {
	for _, topic := range r.topics {
		r.ok(r.t, "", fmt.Sprint("topic create ", topic, historySettings, " -c remote.storage.enable=", !inOrder))
	}
	parts := r.random.Perm(historyParts)
	if inOrder {
		slices.Sort(parts)
	}
	for _, part := range parts {
		first, rows := len(r.records), ""
		for i := range 4 + r.random.IntN(8) {
			period := part
			if i > 0 && r.random.IntN(5) == 0 {
				period = r.random.IntN(part + 1)
			}
			at := r.begin + int64(period)*historyPeriodMs + r.random.Int64N(40*historyDayMs)
			r.records, rows = append(r.records, at), rows+fmt.Sprintf("{\"time\":%d}\n", at)
		}
		r.produce(r.plain, "plain", r.records[first:])
		file := filepath.Join(r.t.TempDir(), "rows.jsonl")
		r.must(os.WriteFile(file, []byte(rows), 0o600))
		writeOthers(first, file, part)
		for _, topic := range r.topics {
			r.await("the marker", func() bool {
				return r.of(topic)(r.admin.ListCommittedOffsets(r.t.Context(), topic)).Offset == r.end(topic)
			})
		}
		if !inOrder {
			r.ok(r.t, "", "tier upload --timeout 0 "+strings.Join(r.topics, " "))
		}
	}
}

func (r *historyRig) of(topic string) func(kadm.ListedOffsets, error) kadm.ListedOffset {
	return func(listed kadm.ListedOffsets, err error) kadm.ListedOffset {
		r.must(err)
		r.must(listed.Error())
		return listed[topic][0]
	}
}

func (r *historyRig) end(topic string) int64 {
	return r.of(topic)(r.admin.ListEndOffsets(r.t.Context(), topic)).Offset
}

func (r *historyRig) seek(topic string, at int64) kadm.ListedOffset {
	return r.of(topic)(r.admin.ListOffsetsAfterMilli(r.t.Context(), at, topic))
}

func (r *historyRig) moveToBucket() {
	for _, topic := range r.topics {
		r.ok(r.t, "", "topic alter "+topic+" -c remote.storage.enable=true -c local.retention.ms=1 -c firn.remote.roll.ms=1000")
	}
	for _, topic := range r.topics {
		r.await("the upload", func() bool {
			return r.of(topic)(r.admin.ListLocalLogStartOffsets(r.t.Context(), topic)).Offset == r.end(topic)
		})
	}
}

// indexAt returns the index of the first record at or after a time, or the number of records.
func (r *historyRig) indexAt(at int64) int {
	if i := slices.IndexFunc(r.records, func(ms int64) bool { return ms >= at }); i >= 0 {
		return i
	}
	return len(r.records)
}

// expire lets the first parts expire, and waits until every topic has lost exactly those.
func (r *historyRig) expire(parts int64) {
	cutoff := r.begin + parts*historyPeriodMs - 30*historyDayMs
	r.records = r.records[r.indexAt(cutoff):]
	for _, topic := range r.topics {
		r.ok(r.t, "", fmt.Sprint("topic alter ", topic, " -c retention.ms=", time.Now().UnixMilli()-cutoff))
	}
	for _, topic := range r.topics {
		r.await("the retention of "+topic, func() bool { return r.seek(topic, 0).Timestamp >= cutoff })
	}
}

func (r *historyRig) trim(first int64) {
	for _, topic := range r.topics {
		for _, record := range r.consume(topic + " -o :end") {
			if record.Timestamp == first {
				r.ok(r.t, "", fmt.Sprint("topic trim ", topic, " --before ", record.Offset))
			}
		}
	}
	r.records = r.records[slices.Index(r.records, first):]
}

type historyRecord struct{ Offset, Timestamp int64 }

func (r *historyRig) consume(flags string) (all []historyRecord) {
	for line := range strings.Lines(r.ok(r.t, "", "consume -f json "+flags)) {
		all = append(all, historyRecord{})
		r.must(json.Unmarshal([]byte(line), &all[len(all)-1]))
	}
	return all
}

// compare checks the lookups in all topics against the list of records. It reads ranges through the broker, and with
// each of the given flags.
func (r *historyRig) compare(where string, readers ...string) {
	newest := slices.Max(r.records)
	for _, topic := range r.topics {
		offsets, left := map[int64]int64{}, []int64(nil)
		for _, record := range r.consume(topic + " -o :end") {
			offsets[record.Timestamp], left = record.Offset, append(left, record.Timestamp)
		}
		if !slices.Equal(left, r.records) {
			r.t.Fatalf("%s %s has the records %v, want %v", topic, where, left, r.records)
		}
		for _, i := range r.random.Perm(2 * len(r.records)) {
			at, want := r.records[i/2]+int64(i%2), r.end(topic)
			if first := r.indexAt(at); first < len(r.records) {
				want = offsets[r.records[first]]
			}
			if got := r.seek(topic, at).Offset; got != want {
				r.t.Fatalf("%s %s: time %d is at offset %d, want %d", topic, where, at, got, want)
			}
		}
		got := r.of(topic)(r.admin.ListMaxTimestampOffsets(r.t.Context(), topic))
		if got.Timestamp != newest || got.Offset != offsets[newest] {
			r.t.Errorf("%s %s: the largest timestamp is %+v, want %d at %d", topic, where, got, newest, offsets[newest])
		}
		if shown := r.history(topic).Summary; shown.Newest != newest || shown.Oldest < r.begin || shown.Oldest > r.records[0] {
			r.t.Errorf("%s %s is shown from %d to %d, want %d to %d", topic, where, shown.Oldest, shown.Newest, r.records[0], newest)
		}
		for _, flags := range append(readers, "") {
			r.compareRanges(topic+" "+flags, where)
		}
	}
}

func (r *historyRig) compareRanges(flags, where string) {
	for range 2 {
		from := r.records[r.random.IntN(len(r.records))]
		to := from + 1 + r.random.Int64N(3*historyPeriodMs)
		var got []int64
		for _, record := range r.consume(fmt.Sprintf("%s -o @%d:%d", flags, from, to)) {
			got = append(got, record.Timestamp)
		}
		if want := r.records[r.indexAt(from):r.indexAt(to)]; !slices.Equal(got, want) {
			r.t.Errorf("%s %s: @%d:%d selects %v, want %v", flags, where, from, to, got, want)
		}
	}
}

func (r *historyRig) history(topic string) (shown view.TopicHistory) {
	server := cli.HTTPFlag{Address: r.http}
	r.must(server.Get(r.t.Context(), view.PathHistory+"/"+topic, &shown))
	return shown
}

// compareObjects checks the times in `tier ls` and the months in `tier usage`.
func (r *historyRig) compareObjects() {
	monthOf := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01") }
	for _, topic := range r.topics {
		var objects view.TierObjects
		r.must(json.Unmarshal([]byte(r.ok(r.t, "", "tier ls -f json "+topic)), &objects))
		records, want, got := r.consume(topic+" -o :end"), []string(nil), []string(nil)
		for _, object := range objects.Entries {
			newest := int64(-1)
			for _, record := range records {
				if object.BaseOffset <= record.Offset && record.Offset < object.EndOffset {
					newest = max(newest, record.Timestamp)
				}
			}
			if object.MaxTimestamp != newest {
				r.t.Errorf("%s: the newest record of %+v is of %d", topic, object, newest)
			}
			if newest >= 0 {
				want = append(want, monthOf(newest))
			}
		}
		for _, month := range r.history(topic).Months {
			got = append(got, month.Month)
		}
		slices.Sort(want)
		if len(want) < 2 || !slices.Equal(got, slices.Compact(want)) {
			r.t.Errorf("%s has objects in the months %v, want %v", topic, got, want)
		}
	}
}

func TestHistorySeekFindsMarkersWithKafkasLookup(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "", "firn.timestamp.lookup=kafka")
	r.ok(t, "", "topic alter t -c local.retention.ms=-2")
	r.transaction(kgo.TryCommit, windowEpoch)
	r.batch(r.plain, windowEpoch+2)
	for _, where := range []string{"on the disk", "in the bucket"} {
		if got := r.offset(r.admin.ListOffsetsAfterMilli(t.Context(), windowEpoch+1, "t")); got != 1 {
			t.Errorf("%s, a seek finds offset %d instead of the marker", where, got)
		}
		if got := r.offset(r.admin.ListMaxTimestampOffsets(t.Context(), "t")); got != 1 {
			t.Errorf("%s, the largest timestamp is at offset %d instead of the marker", where, got)
		}
		if got := (&historyRig{windowRig: r}).history("t").Summary.Newest; got != windowEpoch+2 {
			t.Errorf("%s, the newest record is shown at %d", where, got)
		}
		r.evict()
	}
}
