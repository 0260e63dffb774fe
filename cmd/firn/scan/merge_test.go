package scan

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/source"
)

const someTime = 1_700_000_000_000

// history is a source in memory, with one record in each batch.
type history struct {
	source.Log
	partitions [][]kgo.Record
	starts     map[int32]int64
	reads      atomic.Int64
}

// timed returns a history with one list of times, in seconds after someTime, for each partition. -1 is no timestamp.
func timed(seconds ...[]int64) *history {
	h := &history{partitions: make([][]kgo.Record, len(seconds))}
	for partition, times := range seconds {
		for _, second := range times {
			at := time.UnixMilli(someTime + 1000*second)
			if second == record.NoTimestamp {
				at = time.UnixMilli(record.NoTimestamp)
			}
			h.add(partition, kgo.Record{Timestamp: at, Key: fmt.Append(nil, second)})
		}
	}
	return h
}

func (h *history) add(partition int, r kgo.Record) {
	r.Partition, r.Offset = int32(partition), int64(len(h.partitions[partition]))
	r.LeaderEpoch, r.ProducerID, r.ProducerEpoch = int32(r.Offset/100), -1, -1
	h.partitions[partition] = append(h.partitions[partition], r)
}

func (h *history) Read(_ context.Context, wanted source.Reading, visit func(record.Batch) error) error {
	h.reads.Add(1)
	if start := h.starts[wanted.Partition]; wanted.From < start {
		return &source.GapError{Range: source.Range{Partition: wanted.Partition, From: wanted.From, To: start}}
	}
	all := h.partitions[wanted.Partition]
	for offset := wanted.From; offset < min(wanted.To, int64(len(all))); offset++ {
		r, options := &all[offset], record.PlainProducer()
		options.BaseOffset = offset
		var headers []record.Header
		for _, header := range r.Headers {
			headers = append(headers, record.Header(header))
		}
		builder := record.NewBuilder(options)
		builder.Append(r.Timestamp.UnixMilli(), r.Key, r.Value, headers...)
		batch := builder.Build()
		batch.SetLeaderEpoch(kafka.LeaderEpoch(r.LeaderEpoch))
		if err := visit(batch); err != nil {
			return err
		}
	}
	return nil
}

// measuredFS remembers the largest size of its files.
type measuredFS struct {
	vfs.FS
	size *atomic.Int64
}

type measuredFile struct {
	vfs.File
	size *atomic.Int64
}

func (m measuredFS) Create(name string) (vfs.File, error) {
	file, err := m.FS.Create(name)
	return measuredFile{file, m.size}, err
}

func (m measuredFile) WriteAt(data []byte, position int64) (int, error) {
	for end := position + int64(len(data)); end > m.size.Load(); {
		end = max(end, m.size.Swap(end))
	}
	return m.File.WriteAt(data, position)
}

type mergeResult struct {
	records      []kgo.Record
	dues         []int64
	deleted      []source.Range
	scratchBytes atomic.Int64
}

// merge runs a merge, and checks that the offsets that it reports describe its progress. Each span ends with an offset
// that has no record, like a transaction marker.
func (h *history) merge(t *testing.T, filter records.Filter, bytes int64) *mergeResult {
	t.Helper()
	selection, err := selector.New(selector.Criteria{Filter: filter}, selector.Options{})
	if err != nil {
		t.Fatal(err)
	}
	topic := &Topic{Log: h, Window: filter.Window, NewMatch: func() (Match, error) { return selection.Match, nil }}
	var spans []Span
	for partition, all := range h.partitions {
		spans = append(spans, Span{Topic: topic, Partition: int32(partition), End: int64(len(all) + partition%2)})
	}
	got := &mergeResult{}
	s := New(&Scratch{measuredFS{vfs.OS(), &got.scratchBytes}, t.TempDir(), bytes}, DefaultLead, time.UnixMilli(2*someTime))
	err = s.Run(t.Context(), slices.Clone(spans), func(c *Chunk) error {
		for i, from := range c.Origins {
			at := &spans[from.Span]
			if from.Offset < at.Next || from.Offset+1 >= at.End && (from.Span != c.Span || i < len(c.Origins)-1) {
				return fmt.Errorf("offset %d of span %+v is out of place", from.Offset, *at)
			}
			at.Next, got.dues = from.Offset+1, append(got.dues, from.Due)
		}
		got.records = append(got.records, c.Records...)
		if c.Deleted != nil {
			got.deleted = append(got.deleted, c.Deleted.Range)
		}
		if c.Next < spans[c.Span].Next {
			return fmt.Errorf("span %d goes back to %d", c.Span, c.Next)
		}
		spans[c.Span].Next = c.Next
		return nil
	}, func() error { return nil })
	if left := slices.DeleteFunc(spans, func(s Span) bool { return s.Next >= s.End }); err != nil || len(left) > 0 {
		t.Fatalf("the merge has left %v: %v", left, err)
	}
	return got
}

func (m *mergeResult) keys() string {
	var keys [][]byte
	for i := range m.records {
		keys = append(keys, m.records[i].Key)
	}
	return string(bytes.Join(keys, []byte(" ")))
}

func TestMergeOrdersByTimeAndNeverWaitsForAWrongClock(t *testing.T) {
	const year, century = 31_536_000, 3_153_600_000
	for _, c := range []struct {
		name       string
		partitions [][]int64
		want       string
	}{
		{"ordered", [][]int64{{1, 4, 9}, {}, {2, 3, 8}, {5}}, "1 2 3 4 5 8 9"},
		{"late", [][]int64{{10, 30, 2, 50}, {20, 40}}, "10 20 30 2 40 50"},
		{"late at the end", [][]int64{{10, 50, 2, 3}, {20, 40}}, "10 20 40 50 2 3"},
		{"future", [][]int64{{1, year, 3, 5, 7}, {2, 6, 8}}, "1 2 31536000 3 5 6 7 8"},
		{"after the start", [][]int64{{1, century, 3}, {2, 4}}, "1 3153600000 2 3 4"},
		{"no timestamp", [][]int64{{1, -1, -1, -1, 5, -1, -1, -1}, {2, 6}}, "1 -1 -1 -1 2 5 -1 -1 -1 6"},
		{"pause", [][]int64{{1, year, year + 2}, {2, 3, year + 1}}, "1 2 3 31536000 31536001 31536002"},
	} {
		if got := timed(c.partitions...).merge(t, records.Filter{}, 1<<20).keys(); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestMergeReportsDeletedOffsets(t *testing.T) {
	h := timed([]int64{1, 3, 5}, []int64{2, 4})
	h.starts = map[int32]int64{0: 2}
	got := h.merge(t, records.Filter{}, 1<<20)
	if want := []source.Range{{Partition: 0, From: 0, To: 2}}; got.keys() != "2 4 5" || !slices.Equal(got.deleted, want) {
		t.Errorf("got %s without %v", got.keys(), got.deleted)
	}
}

// randomHistory has partitions of very different sizes, and records of all shapes. wrong is the share of the timestamps
// that are late, in the future or missing.
func randomHistory(seed byte, wrong float64) *history {
	bits := rand.NewChaCha8([32]byte{seed})
	random := rand.New(bits)
	data := func(sizes ...int) []byte {
		size := sizes[random.IntN(len(sizes))]
		if size < 0 {
			return nil
		}
		filled := make([]byte, size)
		_, _ = bits.Read(filled)
		return filled
	}
	h, ms := &history{partitions: make([][]kgo.Record, 1+random.IntN(30))}, int64(someTime)
	for range 5000 {
		ms += random.Int64N(100)
		r := kgo.Record{Timestamp: time.UnixMilli(ms), Key: data(-1, 0, 0, 8), Value: data(-1, 0, 50, 500)}
		if random.Float64() < wrong {
			r.Timestamp = time.UnixMilli([]int64{-1, 0, ms - 1e6, ms + 1e9, 3 * someTime}[random.IntN(5)])
		}
		if random.IntN(300) == 0 {
			r.Value, r.Headers = data(100_000), []kgo.RecordHeader{{Key: "a", Value: data(-1, 0)}, {Key: "", Value: data(9)}}
		}
		h.add(random.IntN(1+random.IntN(len(h.partitions))), r)
	}
	return h
}

func TestMergeKeepsEachRecordAndTheOrderOfItsPartition(t *testing.T) {
	for seed := range byte(30) {
		wrong := []float64{0, 0.02, 0.6}[seed%3]
		h, filter := randomHistory(seed, wrong), records.Filter{}
		if seed%2 == 0 {
			filter.Window.Since, filter.Window.Until = time.UnixMilli(someTime+50_000), time.UnixMilli(someTime+200_000)
		}
		got := h.merge(t, filter, int64(len(h.partitions))<<(10+seed%5*2))
		byPartition := make([][]kgo.Record, len(h.partitions))
		for _, r := range got.records {
			if len(r.Headers) == 0 {
				r.Headers = nil
			}
			byPartition[r.Partition] = append(byPartition[r.Partition], r)
		}
		for partition, all := range h.partitions {
			want := slices.DeleteFunc(slices.Clone(all), func(r kgo.Record) bool {
				return !filter.MatchesTimeAndHeaders(&r) || !filter.MatchesKey(r.Key) || !filter.MatchesValue(r.Value)
			})
			if len(want)+len(byPartition[partition]) > 0 && !reflect.DeepEqual(byPartition[partition], want) {
				t.Fatalf("seed %d: partition %d has %d records, want %d, or they differ", seed, partition,
					len(byPartition[partition]), len(want))
			}
		}
		if wrong == 0 && !slices.IsSorted(got.dues) {
			t.Errorf("seed %d: an ordered history is not merged in order", seed)
		}
	}
}

func TestMergeStaysWithinItsScratchSpaceWithFewReads(t *testing.T) {
	const partitions, each, valueBytes, space = 40, 4000, 500, 16 << 20
	h, value := &history{partitions: make([][]kgo.Record, partitions)}, make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for n := range partitions * each {
		at := n / partitions % 2000 * valueBytes
		h.add(n%partitions, kgo.Record{Timestamp: time.UnixMilli(someTime + int64(n)), Value: value[at:][:valueBytes]})
	}
	got := h.merge(t, records.Filter{}, space)
	// A refill should average at least four fifths of a partition's share of the space.
	const most = partitions * each * valueBytes / (space / partitions * 4 / 5)
	if size, reads := got.scratchBytes.Load(), h.reads.Load(); size > space+space/16 || reads > most {
		t.Errorf("the merge has used %d bytes of %d, and %d reads instead of at most %d", size, space, reads, most)
	}
}
