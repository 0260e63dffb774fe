package index

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// stored is an index object, which counts its requests.
type stored struct {
	key      segment.Key
	data     []byte
	requests int
}

func (s *stored) Get(_ context.Context, _ string, offset int64, dst []byte) (int, error) {
	s.requests++
	n := copy(dst, s.data[min(offset, int64(len(s.data))):])
	if n < len(dst) {
		return n, io.ErrUnexpectedEOF
	}
	return n, nil
}

// left returns the offset ranges that a lookup does not rule out.
func (s *stored) left(lookup skip.Lookup, dataBytes int64) (left skip.List, err error) {
	h, err := ReadHeader(context.Background(), s, s.key, dataBytes)
	if err != nil {
		return nil, err
	}
	skips, err := h.Skips(context.Background(), s, lookup)
	for from, to := range skips.Rest(s.key.BaseOffset, s.key.EndOffset) {
		left = left.Add(from, to)
	}
	return left, err
}

func keyOf(base, end int64) segment.Key {
	return segment.Key{
		Kind: segment.KindSegment, ClusterID: kafka.UUID{1}, Partition: kafka.TopicIDPartition{ID: kafka.UUID{2}, Partition: 3},
		BaseOffset: base, EndOffset: end, LeaderEpoch: 4, UploadID: kafka.UUID{5},
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func finish(t testing.TB, b *Builder) *stored {
	object := must(b.Finish(t.Context()))
	return &stored{key: b.header.segment, data: must(io.ReadAll(io.NewSectionReader(object, 0, object.Size())))}
}

func batchOf(offset int64, key string, headers ...record.Header) record.Batch {
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(0, []byte(key), []byte("value"), headers...)
	batch := builder.Build()
	batch.SetBaseOffset(offset)
	return batch
}

func header(name, value string) record.Header {
	return record.Header{Key: name, Value: []byte(value)}
}

// small has a block for each batch.
func small(t testing.TB, salt byte) *stored {
	undecodable := batchOf(160, "a")
	undecodable[record.HeaderSize] = 0x7e // the record's length
	b := NewBuilder(BuildOptions{
		Segment: keyOf(100, 200), Terms: []string{"key", "header:trace"}, Salt: kafka.UUID{salt}, BlockBytes: 1,
	})
	for _, batch := range []record.Batch{
		batchOf(105, "a", header("trace", "x")), batchOf(110, "b", header("trace", "x"), header("trace", "y")),
		batchOf(120, "a", header("other", "x")), batchOf(130, "x", header("trace", "")), batchOf(140, "\x00\x00\x00\x00\x07a"),
		batchOf(150, "c", header(schema.KeyHeader, "id")), undecodable, batchOf(170, ""),
	} {
		must(0, b.Add(batch))
	}
	return finish(t, b)
}

// lookupOf parses terms of the form NAME=VALUE.
func lookupOf(text string) (lookup skip.Lookup) {
	for term := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(term, "=")
		lookup.Terms = append(lookup.Terms, skip.Term{Name: name, Value: []byte(value)})
	}
	return lookup
}

func TestLookupsKeepTheBlocksThatMayMatch(t *testing.T) {
	index := small(t, 6)
	for _, c := range []struct {
		terms   string
		decoded bool
		want    string
	}{
		{"key=a", false, "[{100 110} {120 130} {160 170}]"},
		{"key=a", true, "[{100 110} {120 130} {140 170}]"},
		{"key=", false, "[{160 200}]"},
		{"key=absent", false, "[{160 170}]"},
		{"header:trace=x", true, "[{100 120} {160 170}]"},
		{"header:trace=", false, "[{130 140} {160 170}]"},
		{"header:trace=x header:trace=y", false, "[{110 120} {160 170}]"},
		{"key=a header:trace=x", false, "[{100 110} {160 170}]"},
		{"header:other=z", false, "[{100 200}]"},
		{"header:other=z key=b", false, "[{110 120} {160 170}]"},
	} {
		lookup := lookupOf(c.terms)
		lookup.DecodedKeys = c.decoded
		if got := fmt.Sprint(must(index.left(lookup, 0))); got != c.want {
			t.Errorf("%s, decoded %t: reads %s, want %s", c.terms, c.decoded, got, c.want)
		}
	}
}

func TestTheFormatMatchesTheGoldenFile(t *testing.T) {
	var text strings.Builder
	for line := range slices.Chunk(small(t, 6).data, 32) {
		fmt.Fprintf(&text, "%x\n", line)
	}
	golden.Check(t, "testdata/index-v1.golden", text.String())
}

func TestAllDamageIsDetected(t *testing.T) {
	intact := small(t, 6)
	check := func(what string, index *stored) {
		t.Helper()
		if _, err := index.left(lookupOf("key=a"), 0); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: the lookup returns %v", what, err)
		}
		h, err := ReadHeader(t.Context(), index, index.key, 0)
		if err == nil {
			err = h.Verify(t.Context(), index)
		}
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: the verification returns %v", what, err)
		}
	}
	for i := range intact.data {
		flipped := bytes.Clone(intact.data)
		flipped[i] ^= 1 << (i % 8)
		check(fmt.Sprint("byte ", i, " flipped"), &stored{key: intact.key, data: flipped})
		check(fmt.Sprint("cut at ", i), &stored{key: intact.key, data: intact.data[:i]})
	}
	check("another segment's index", &stored{key: keyOf(100, 201), data: intact.data})
	length := must(headerLength(intact.data))
	check("rebuilt after the header was read",
		&stored{key: intact.key, data: slices.Concat(intact.data[:length], small(t, 7).data[length:])})
}

// fill adds batches of 100 records, whose keys are the offsets modulo keys.
func fill(b *Builder, records, keys int64, valueBytes int) (dataBytes int64) {
	builder, value := record.NewBuilder(record.PlainProducer()), make([]byte, valueBytes)
	var key []byte
	for base := int64(0); base < records; base += 100 {
		builder.Reset(base)
		for offset := base; offset < base+100; offset++ {
			key = binary.AppendVarint(key[:0], offset%keys+1)
			builder.Append(0, key, value)
		}
		batch := builder.Build()
		batch.SetBaseOffset(base)
		dataBytes += int64(len(batch))
		must(0, b.Add(batch))
	}
	return dataBytes
}

func builderOf(t testing.TB, records int64) *Builder {
	scratch := must(vfs.OS().Create(t.TempDir() + "/scratch"))
	t.Cleanup(func() { _ = scratch.Close() })
	return NewBuilder(BuildOptions{Segment: keyOf(0, records), Terms: []string{"key"}, Scratch: scratch})
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Three million entries are more than the bins hold, so the builder's memory has reached its limit.
func TestALargeIndexIsSmallAndCheapToBuildAndRead(t *testing.T) {
	for _, c := range []struct {
		records    int64
		valueBytes int
	}{{3_000_000, 190}, {20_000, 190}, {2000, 20_000}} {
		before, b := heapBytes(), builderOf(t, c.records)
		dataBytes := fill(b, c.records, c.records, c.valueBytes)
		memory, spilled := heapBytes()-before, b.spool.written > 0
		index := finish(t, b)
		perRecord := float64(len(index.data)) / float64(c.records)
		t.Logf("%+v: %.2f bytes a record, %d MiB of memory", c, perRecord, memory>>20)
		if perRecord > 4 || memory > 24<<20 || spilled != (c.records > 2_000_000) {
			t.Errorf("%+v: %.2f bytes a record, %d bytes of memory, spilled: %t", c, perRecord, memory, spilled)
		}
		lookups, read := int64(0), int64(0)
		for offset := int64(0); offset < c.records; offset += c.records/300 + 1 {
			term := skip.Term{Name: "key", Value: binary.AppendVarint(nil, offset+1)}
			left := must(index.left(skip.Lookup{Terms: []skip.Term{term}}, dataBytes))
			if left.Count(offset, offset+1) != 0 {
				t.Fatalf("%+v: offset %d is not in %v", c, offset, left)
			}
			lookups, read = lookups+1, read+c.records-left.Count(0, c.records)
		}
		if block := max(c.records*BlockBytes/dataBytes, 100); read > lookups*block*11/10 || index.requests != 2*int(lookups) {
			t.Errorf("%+v: %d lookups took %d requests, and left %d offsets", c, lookups, index.requests, read)
		}
		must(0, must(ReadHeader(t.Context(), index, index.key, dataBytes)).Verify(t.Context(), index))
	}
}

func TestAFrequentKeyTakesOneEntryForEachBlock(t *testing.T) {
	b := builderOf(t, 200_000)
	fill(b, 200_000, 2, 40)
	if index := finish(t, b); len(index.data) > 400 || b.spool.written > 0 {
		t.Errorf("the index has %d bytes, and the scratch file %d", len(index.data), b.spool.written)
	}
}

// FuzzIndex repairs the checksums of its input, so that it reaches the parsers behind them.
func FuzzIndex(f *testing.F) {
	seed := small(f, 6)
	f.Add(seed.data)
	f.Fuzz(func(t *testing.T, data []byte) {
		data = bytes.Clone(data)
		length, err := headerLength(data)
		if err != nil || length > len(data) {
			return
		}
		end := length - checksumBytes
		binary.BigEndian.PutUint32(data[end:], crc32.Checksum(data[:end], objectstore.Castagnoli))
		h, err := parseHeader(data[:length], seed.key)
		if err != nil {
			return
		}
		for i := range len(h.pages) - 1 {
			if start, end := h.pages[i], h.pages[i+1]-checksumBytes; start < end && h.pages[i+1] <= int64(len(data)) {
				binary.BigEndian.PutUint32(data[end:], h.pageChecksum(i, data[start:end]))
			}
		}
		index := &stored{key: seed.key, data: data}
		skips, err := h.Skips(t.Context(), index, lookupOf("key=a header:trace=x"))
		if err = errors.Join(err, h.Verify(t.Context(), index)); err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("unexpected error %v", err)
		}
		for _, r := range skips {
			if r.From < seed.key.BaseOffset || r.To > seed.key.EndOffset {
				t.Errorf("%v is outside the segment", r)
			}
		}
	})
}

func BenchmarkBuild(b *testing.B) {
	const records = 5_000_000
	for b.Loop() {
		builder := builderOf(b, records)
		b.SetBytes(fill(builder, records, records, 190))
		must(builder.Finish(b.Context()))
	}
}
