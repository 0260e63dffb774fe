package segment_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/tiering/segment"
)

func inColumns(t testing.TB) segment.PackOptions {
	return segment.PackOptions{Columns: func() bool { return true }, OnFault: func(err error) { t.Error(err) }}
}

func objectOf(t testing.TB, data []byte) *segment.Object {
	t.Helper()
	object, err := segment.New(t.Context(), bytes.NewReader(data), tailFor(built{data: data}, 100, 1e7))
	if err != nil {
		t.Fatal(err)
	}
	return object
}

func packWith(t testing.TB, codec *segment.Codec, data []byte, options segment.PackOptions) (*inMemory, *segment.Tail) {
	t.Helper()
	packed, err := codec.Pack(t.Context(), objectOf(t, data), &inMemory{}, options)
	if err != nil {
		t.Fatal(err)
	}
	stored := &inMemory{data: make([]byte, packed.Size())}
	if _, err := packed.ReadAt(stored.data, 0); err != nil {
		t.Fatal(err)
	}
	return stored, packed.Tail
}

func expectData(t testing.TB, codec *segment.Codec, stored *inMemory, tail *segment.Tail, want []byte) {
	t.Helper()
	got := make([]byte, len(want))
	if err := codec.Read(t.Context(), stored, "", tail, 0, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the data does not come back: %v", err)
	}
}

// flights returns the demo's first flights as batches, and the size of their values.
func flights(t testing.TB, count, perBatch int, codec record.Codec) (data []byte, raw int) {
	t.Helper()
	file, err := os.ReadFile("../../cmd/firn/demo/data/flights-2013-01.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	text, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	options := record.PlainProducer()
	options.BaseOffset, options.Codec = 100, codec
	builder, lines := record.NewBuilder(options), bufio.NewScanner(text)
	for i := 1; i <= count && lines.Scan(); i++ {
		builder.Append(int64(1.8e12+i*i%7+2*i), nil, lines.Bytes())
		raw += len(lines.Bytes())
		if i%perBatch == 0 {
			data = append(data, builder.Build()...)
			builder.Reset(int64(100 + i))
		}
	}
	return data, raw
}

func TestFlightsTakeASixteenthInColumns(t *testing.T) {
	live := heavy.New(heavy.InMemory())
	live.BeginLive(1 << 20)
	for _, c := range []struct {
		codec    record.Codec
		perBatch int
		budget   *heavy.Budget
	}{{record.None, 1, nil}, {record.None, 12_000, live}, {record.LZ4, 5, nil}, {record.Snappy, 50, nil}} {
		data, raw := flights(t, 12_000, c.perBatch, c.codec)
		codec := segment.NewCodec(c.budget)
		stored, tail := packWith(t, codec, data, inColumns(t))
		expectData(t, codec, stored, tail, data)
		if !tail.HasColumns || len(stored.data) > raw/16 {
			t.Errorf("%s, %d a batch: %d bytes are stored in %d", c.codec, c.perBatch, raw, len(stored.data))
		}
	}
}

func TestWhatColumnsCannotShrinkIsStoredAsWithZstd(t *testing.T) {
	opaque, _ := flights(t, 2000, 5, record.Zstd)
	noise, _ := chunked(t, "tn")
	for name, data := range map[string][]byte{"zstd batches": opaque, "noise": noise, "tiny": threeBatches().data} {
		codec := segment.NewCodec(nil)
		want, _ := packWith(t, codec, data, segment.PackOptions{})
		if got, _ := packWith(t, codec, data, inColumns(t)); len(got.data) > len(want.data) ||
			name == "zstd batches" && !bytes.Equal(got.data, want.data) {
			t.Errorf("%s: %d bytes instead of %d", name, len(got.data), len(want.data))
		}
	}
}

func TestAFaultInColumnsFallsBackToZstd(t *testing.T) {
	data, _ := flights(t, 500, 5, record.None)
	for name, change := range map[string]func([]byte) []byte{
		"other bytes": func(plain []byte) []byte { return bytes.Replace(plain, []byte("JFK"), []byte("LGA"), 1) },
		"fewer bytes": func(plain []byte) []byte { return plain[1:] },
		"a panic":     func([]byte) []byte { panic("a bug") },
	} {
		codec, options, faults := segment.NewCodec(nil), inColumns(t), 0
		options.OnFault = func(error) { faults++ }
		codec.InterceptColumns(change)
		stored, tail := packWith(t, codec, data, options)
		expectData(t, codec, stored, tail, data)
		if faults != 1 || tail.HasColumns || !tail.IsPacked() {
			t.Errorf("%s: %d faults, and the entry %+v", name, faults, tail.Entry())
		}
	}
}

func TestAnObjectMixesColumnsAndZstd(t *testing.T) {
	data, _ := flights(t, 16_000, 50, record.None)
	codec, options, chunks := segment.NewCodec(nil), inColumns(t), 0
	options.Columns = func() bool { chunks++; return chunks == 1 }
	stored, tail := packWith(t, codec, data, options)
	expectData(t, codec, stored, tail, data)
	if 2*tail.StoredSizeAt(0) > tail.StoredSizeAt(mib) {
		t.Errorf("the chunks end at %v", tail.StoredEnds)
	}
}

func TestAnObjectThatRanOutOfTimeForColumnsCanBePackedAgain(t *testing.T) {
	data, _ := flights(t, 8000, 50, record.None)
	for allowed, want := range []bool{true, true, false} {
		options, chunks := inColumns(t), 0
		options.Columns = func() bool { chunks++; return chunks <= allowed }
		stored, written := packWith(t, segment.NewCodec(nil), data, options)
		read, err := segment.Verify(t.Context(), stored, int64(len(stored.data)))
		if err != nil || chunks != 2 || read.Entry() != written.Entry() || read.Entry().CanBePacked(true) != want {
			t.Errorf("%d of %d chunks in columns: the entry is %+v: %v", allowed, chunks, written.Entry(), err)
		}
	}
}

func TestEveryDamagedByteOfColumnsIsAnError(t *testing.T) {
	data, _ := flights(t, 100, 5, record.LZ4)
	codec := segment.NewCodec(nil)
	stored, tail := packWith(t, codec, data, inColumns(t))
	for at := range tail.StoredBytes() {
		damaged := &inMemory{data: slices.Clone(stored.data)}
		damaged.data[at] ^= 1 << (at % 8)
		if err := codec.Read(t.Context(), damaged, "", tail, 0, make([]byte, len(data))); !segment.IsCorrupt(err) {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
}

// The object has every item, style and kind of column, so it pins the format and the output of package greedy. It
// starts with a batch that each of these sent, in LZ4 and in snappy: the Java client 4.4 and librdkafka 2.0. Their
// records are flights (U.S. Bureau of Transportation Statistics). The file must never change.
func TestGoldenObjectWithColumns(t *testing.T) {
	file, err := os.ReadFile("testdata/object-columns.seg")
	if err != nil {
		t.Fatal(err)
	}
	golden, codec := &inMemory{data: file}, segment.NewCodec(nil)
	tail, err := segment.Verify(t.Context(), golden, int64(len(file)))
	if err != nil || !tail.HasColumns {
		t.Fatal(err)
	}
	data := make([]byte, tail.DataBytes)
	err = codec.Read(t.Context(), golden, "", tail, 0, data)
	if sum := fmt.Sprintf("%x", sha256.Sum256(data)); err != nil || sum[:32] != "a66d8d1df1cfa49e800ced6b70b6ca42" {
		t.Fatalf("the data has the hash %s: %v", sum, err)
	}
	for range 4 {
		var batch record.Batch
		batch, data, _ = record.Next(data)
		if size, err := codec.StoredSize(t.Context(), batch, true); err != nil || size > len(batch)/2 {
			t.Errorf("%v is no longer split: %d bytes, %v", batch, size, err)
		}
	}
}

// BenchmarkCodecs gives both codecs' speed in bytes of values, and the stored fraction of those bytes.
func BenchmarkCodecs(b *testing.B) {
	for _, producer := range []record.Codec{record.None, record.LZ4, record.Snappy} {
		data, raw := flights(b, 27_000, 50, producer)
		for i, options := range []segment.PackOptions{{}, inColumns(b)} {
			codec, name := segment.NewCodec(nil), fmt.Sprint(producer, "/", []string{"zstd", "columns"}[i])
			stored, tail := packWith(b, codec, data, options)
			b.Run(name+"/pack", func(b *testing.B) {
				b.SetBytes(int64(raw))
				for object := objectOf(b, data); b.Loop(); {
					_, _ = codec.Pack(b.Context(), object, &inMemory{}, options)
				}
				b.ReportMetric(float64(len(stored.data))/float64(raw), "stored")
			})
			b.Run(name+"/read", func(b *testing.B) {
				b.SetBytes(int64(raw))
				for dst := make([]byte, len(data)); b.Loop(); {
					_ = codec.Read(b.Context(), stored, "", tail, 0, dst)
				}
			})
		}
	}
}
