package search

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

func containing(text string) func(*kgo.Record) bool {
	wanted := []byte(text)
	return func(r *kgo.Record) bool { return bytes.Contains(r.Value, wanted) }
}

func seen(hit Hit) written {
	return written{hit.Partition, hit.Offset, hit.Timestamp.UnixMilli(), string(hit.Value)}
}

func takePage(t interface{ Fatal(...any) }, s *Search, spans []Span, order Order, limit int) (page []written, gaps []int64, rest []Span) {
	pager := s.Page(spans, order, limit)
	for range limit {
		hit, found, err := pager.Next(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		if !found {
			break
		}
		page, gaps = append(page, seen(hit)), append(gaps, hit.Gap)
	}
	return page, gaps, pager.Rest()
}

// drawLog makes partitions with holes, in which no two records have one timestamp.
func drawLog(t *rapid.T) (log *memoryLog, all []written) {
	log = &memoryLog{partitions: make([]memoryPartition, rapid.IntRange(1, 10).Draw(t, "partitions"))}
	clocks := make([]int64, len(log.partitions))
	for range rapid.IntRange(0, 40).Draw(t, "batches") {
		partition := rapid.IntRange(0, len(log.partitions)-1).Draw(t, "partition")
		offset := log.partitions[partition].end + rapid.SampledFrom([]int64{0, 0, 0, 1, 1 << 33}).Draw(t, "hole")
		var batch []written
		for range rapid.IntRange(1, 12).Draw(t, "records") {
			clocks[partition] += rapid.Int64Range(1, 50).Draw(t, "later")
			value := rapid.SampledFrom([]string{"hay", "hay", "needle"}).Draw(t, "value") +
				strings.Repeat(".", rapid.SampledFrom([]int{0, 0, 9000}).Draw(t, "padding"))
			batch = append(batch, written{int32(partition), offset, clocks[partition]*16 + int64(partition), value})
			offset += rapid.SampledFrom([]int64{1, 1, 3}).Draw(t, "step")
		}
		options := record.PlainProducer()
		options.Codec = rapid.SampledFrom([]record.Codec{record.None, record.None, record.Snappy}).Draw(t, "codec")
		log.append(options, batch...)
		all = append(all, batch...)
	}
	return log, all
}

func TestPagesHaveEachMatchOnceAndByTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log, all := drawLog(t)
		order := rapid.SampledFrom([]Order{OldestFirst, NewestFirst}).Draw(t, "order")
		text := rapid.SampledFrom([]string{"", "needle"}).Draw(t, "text")
		spans := log.spans()
		for i := range spans {
			spans[i].Start = min(rapid.Int64Range(0, 8).Draw(t, "start"), spans[i].End)
			spans[i].End = max(spans[i].End-rapid.Int64Range(0, 8).Draw(t, "before the end"), spans[i].Start)
		}
		want := slices.DeleteFunc(all, func(w written) bool {
			return !strings.Contains(w.value, text) || w.offset < spans[w.partition].Start || w.offset >= spans[w.partition].End
		})
		var each []written
		if _, err := (&Search{Log: log, Match: containing(text)}).Each(context.Background(), spans, func(hit Hit) error {
			each = append(each, seen(hit))
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		slices.SortStableFunc(want, func(a, b written) int { return cmp.Compare(a.partition, b.partition) })
		if !slices.Equal(each, want) {
			t.Fatalf("partition by partition: %.30v, want %.30v", each, want)
		}

		slices.SortFunc(want, func(a, b written) int { return cmp.Compare(a.timestamp, b.timestamp) * int(order) })
		var got []written
		for limit := rapid.IntRange(1, 40).Draw(t, "limit"); len(spans) > 0 && len(got) <= len(want); {
			page, _, rest := takePage(t, &Search{Log: log, Match: containing(text)}, spans, order, limit)
			if len(page) < limit && len(rest) > 0 {
				t.Fatalf("a page of %d ends before %v", len(page), rest)
			}
			var err error
			if spans, err = ParseCursor(Cursor(kafka.TopicID{1}, rest), kafka.TopicID{1}, len(log.partitions)); err != nil {
				t.Fatal(err)
			}
			got = append(got, page...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("pages: %.30v, want %.30v", got, want)
		}
	})
}

func TestGapsAreThoseOfCompactionAndNotOfTheFilter(t *testing.T) {
	log := &memoryLog{}
	log.append(record.PlainProducer(), written{0, 0, 1, "x"}, written{0, 1, 2, "other"}, written{0, 4, 3, "x"})
	log.append(record.PlainProducer(), written{0, 1000, 4, "x"}, written{0, 1001, 5, "x"})
	for order, want := range map[Order][]int64{OldestFirst: {0, 2, 995, 0}, NewestFirst: {0, 0, 995, 0}} {
		if _, gaps, _ := takePage(t, &Search{Log: log, Match: containing("x")}, log.spans(), order, 9); !slices.Equal(gaps, want) {
			t.Errorf("order %d: gaps %v, want %v", order, gaps, want)
		}
	}
}

func TestAPageBehindALargeHoleTakesFewReads(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 1e9, 200_000, strings.Repeat("x", 100))
	log.fill(0, 1e12, 1, "last")
	for _, order := range []Order{OldestFirst, NewestFirst} {
		s := &Search{Log: log}
		log.fetches.Store(0)
		page, _, _ := takePage(t, s, log.spans(), order, 50)
		if len(page) != 50 || log.fetches.Load() > 100 || s.Progress().Bytes > 32<<20 {
			t.Errorf("order %d: %d records by %d reads of %d bytes", order, len(page), log.fetches.Load(), s.Progress().Bytes)
		}
	}
}

func TestTheNewestRecordsContinueBeforeTheGapOfARestore(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 0, 200, "old")
	log.fill(0, 1_000_200, 5, "new")
	page, _, _ := takePage(t, &Search{Log: log}, log.spans(), NewestFirst, 100)
	if len(page) != 100 || page[4].offset != 1_000_200 || page[99].offset != 105 || log.fetches.Load() > 20 {
		t.Errorf("%d reads found %v", log.fetches.Load(), page)
	}
}

func TestASearchReadsATopicAboutOnceInEitherOrder(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 0, 100_000, strings.Repeat("x", 100))
	const size = 100_000 * 110
	for _, order := range []Order{OldestFirst, NewestFirst} {
		s := &Search{Log: log, Match: containing("needle")}
		takePage(t, s, log.spans(), order, 50)
		if done := s.Progress(); done.Offsets != 100_000 || done.Bytes > size*5/4 {
			t.Errorf("order %d: %+v of %d bytes", order, done, size)
		}
	}
}

func TestAPartitionWithoutMatchesHoldsUpNoOther(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 0, 100_000, strings.Repeat("x", 100))
	log.fill(1, 0, 10, "needle")
	s := &Search{Log: log, Match: containing("needle")}
	if page, _, _ := takePage(t, s, log.spans(), OldestFirst, 10); len(page) != 10 || s.Progress().Offsets > 1000 {
		t.Errorf("%d records after %d offsets", len(page), s.Progress().Offsets)
	}
}

func TestLargeRecordsWaitWithoutACopy(t *testing.T) {
	log := &memoryLog{}
	for partition := range int32(12) {
		log.fill(partition, 0, 1, fmt.Sprint(partition)+strings.Repeat("x", 2<<20))
	}
	pager := (&Search{Log: log}).Page(log.spans(), NewestFirst, 50)
	for partition := range 12 {
		hit, found, err := pager.Next(t.Context())
		if !found || !bytes.HasPrefix(hit.Value, fmt.Append(nil, partition, "x")) || pager.kept > maxKeptBytes {
			t.Fatalf("partition %d: found %t, %v, with %d bytes kept", partition, found, err, pager.kept)
		}
	}
}

func TestRecordsThatDoNotMatchCostNoMemory(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 0, 1000, "hay")
	s := &Search{Log: log, Match: containing("needle")}
	chunk := log.Fetch(t.Context(), log.spans(), 1<<20, 0)[0]
	if allocations := testing.AllocsPerRun(10, func() {
		if next, err := s.walk(&chunk, Span{End: 1000}, func(*kgo.Record, bool) bool { return true }); next != 1000 {
			t.Fatal(next, err)
		}
	}); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestAbortedRecordsAndMarkers(t *testing.T) {
	log := &memoryLog{}
	options := record.PlainProducer()
	options.ProducerID, options.Transactional = 7, true
	for i, end := range []record.ControlType{record.Abort, record.Commit} {
		log.append(options, written{0, int64(2 * i), 1, end.String()})
		marker := record.NewEndMarker(7, 0, 1, record.EndMarker{Type: end})
		marker.SetBaseOffset(int64(2*i + 1))
		log.add(0, marker)
	}
	log.partitions[0].aborted = []Aborted{{ProducerID: 7, FirstOffset: 0}}
	for markers, want := range map[bool][]int64{false: {2}, true: {1, 2, 3}} {
		page, gaps, _ := takePage(t, &Search{Log: log, Markers: markers}, log.spans(), OldestFirst, 9)
		if !slices.EqualFunc(page, want, func(w written, offset int64) bool { return w.offset == offset }) || slices.Max(gaps) > 0 {
			t.Errorf("markers %t: %v with gaps %v, want offsets %v", markers, page, gaps, want)
		}
	}
}

func TestRecordsThatGoDuringASearchAreNoted(t *testing.T) {
	for _, order := range []Order{OldestFirst, NewestFirst} {
		log := &memoryLog{}
		log.fill(0, 0, 300, "x")
		spans, s := log.spans(), &Search{Log: log}
		log.partitions[0].start = 250
		page, gaps, rest := takePage(t, s, spans, order, 500)
		notes := strings.Join(s.TakeNotes(), " ")
		if len(page) != 50 || len(rest) > 0 || slices.Max(gaps) > 0 || !strings.Contains(notes, "before offset 250 have been deleted") {
			t.Errorf("order %d: %d records, rest %v, notes %q", order, len(page), rest, notes)
		}
	}
}

func TestDamageIsAnErrorWithItsPlace(t *testing.T) {
	log := &memoryLog{}
	log.fill(0, 0, 200, "x")
	log.partitions[0].batches[1][record.HeaderSize+6] ^= 1
	left, err := (&Search{Log: log}).Each(t.Context(), log.spans(), func(Hit) error { return nil })
	if !errors.Is(err, kafka.CorruptMessage) || !slices.Equal(left, []Span{{0, 100, 200}}) {
		t.Errorf("%v, with %v left", err, left)
	}
}

func TestPartitionsWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, elected := &memoryLog{}, time.Now().Add(10*time.Second)
		log.fill(0, 0, 5, "x")
		log.fill(1, 0, 5, "x")
		log.fail = func(partition int32) error {
			if partition == 1 && time.Now().Before(elected) {
				return ErrNoLeader
			}
			return nil
		}
		all, _ := records.ParseOffsetRange(":", time.Now())
		s := &Search{Log: log}
		if spans, err := s.Resolve(t.Context(), []int32{0, 1}, all); len(spans) != 1 || len(s.TakeNotes()) != 1 {
			t.Errorf("a page begins with %v, %v", spans, err)
		}
		if _, err := (&Search{Log: log, Whole: true}).Resolve(t.Context(), []int32{0, 1}, all); !errors.Is(err, ErrNoLeader) {
			t.Errorf("a download begins with %v", err)
		}
		if page, _, _ := takePage(t, s, log.spans(), NewestFirst, 50); len(page) != 10 {
			t.Errorf("%d records after an election", len(page))
		}
		elected = time.Now().Add(time.Hour)
		if left, err := s.Each(t.Context(), log.spans(), func(Hit) error { return nil }); len(left) != 1 || !errors.Is(err, ErrNoLeader) {
			t.Errorf("without an election: %v left, %v", left, err)
		}
	})
}

func TestATailHandsOverTheLastMatchesAndJumpsWhenItCannotKeepUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &memoryLog{}
		log.fill(0, 0, 10, "x")
		s := &Search{Log: log}
		tail := s.Tail([]Span{{0, 5, 5}}, 2)
		var got []int64
		if err := tail.Poll(t.Context(), 0, func(hit Hit) { got = append(got, hit.Offset) }); err != nil {
			t.Fatal(err)
		}
		if done := s.Progress(); done.Found != 5 || !slices.Equal(got, []int64{8, 9}) {
			t.Errorf("%v of %+v", got, done)
		}
		log.fill(0, 10, 50_000, strings.Repeat("x", 100))
		for polls := 1; tail.Rest()[0].Start < 50_010; polls++ {
			time.Sleep(maxBehind * 2 / 3)
			if err := tail.Poll(t.Context(), 0, func(Hit) {}); err != nil || polls > 2 {
				t.Fatal(polls, err)
			}
		}
		if notes := s.TakeNotes(); len(notes) != 1 || !strings.Contains(notes[0], "were skipped") {
			t.Errorf("notes %q", notes)
		}
	})
}

func TestCursorsThatAreNotOursAreRefused(t *testing.T) {
	topic := kafka.TopicID{1}
	good := Cursor(topic, []Span{{0, 1, 2}})
	for name, text := range map[string]string{
		"empty": "", "no base64": "$", "cut": good[:len(good)-2], "longer": good + "AA",
		"of another topic": Cursor(kafka.TopicID{2}, []Span{{0, 1, 2}}), "no such partition": Cursor(topic, []Span{{2, 1, 2}}),
		"a partition twice": Cursor(topic, []Span{{0, 1, 2}, {0, 1, 2}}), "backwards": Cursor(topic, []Span{{0, 2, 1}}),
	} {
		if spans, err := ParseCursor(text, topic, 2); err == nil {
			t.Errorf("%s: %v", name, spans)
		}
	}
}
