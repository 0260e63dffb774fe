package segment_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/tiering/segment"
)

const mib = segment.DefaultChunkBytes

// inMemory is a scratch file, and a bucket with one object.
type inMemory struct {
	data []byte
	gets int
}

func (m *inMemory) WriteAt(p []byte, position int64) (int, error) {
	m.data = append(m.data[:position], p...)
	return len(p), nil
}

func (m *inMemory) ReadAt(p []byte, position int64) (int, error) {
	return bytes.NewReader(m.data).ReadAt(p, position)
}

func (m *inMemory) Get(_ context.Context, _ string, position int64, dst []byte) (int, error) {
	m.gets++
	return io.ReadFull(bytes.NewReader(m.data[position:]), dst)
}

// chunked returns an object with one chunk for each letter: text (t) or noise (n). The last chunk is a half.
func chunked(t testing.TB, kinds string) (data []byte, object *segment.Object) {
	t.Helper()
	noise := rand.NewChaCha8([32]byte{1})
	for i, kind := range kinds {
		size := mib
		if i == len(kinds)-1 {
			size /= 2
		}
		value := make([]byte, size-74) // the headers of a batch and a record
		_, _ = noise.Read(value)
		if kind == 't' {
			for j := range value {
				value[j] = "flights "[j%8] + byte(i)
			}
		}
		options := record.PlainProducer()
		options.BaseOffset = int64(100 + i)
		builder := record.NewBuilder(options)
		builder.Append(1000, []byte("ke"), value)
		data = append(data, builder.Build()...)
	}
	object, err := segment.New(t.Context(), bytes.NewReader(data), tailFor(built{data: data}, 100, 200))
	if err != nil || len(object.Tail.Checksums) != len(kinds) {
		t.Fatalf("%d bytes for %q: %v", len(data), kinds, err)
	}
	return data, object
}

func pack(t testing.TB, codec *segment.Codec, object *segment.Object, misses int) *segment.Object {
	t.Helper()
	packed, err := codec.Pack(t.Context(), object, &inMemory{}, segment.PackOptions{Misses: misses})
	if err != nil {
		t.Fatal(err)
	}
	return packed
}

// compressed marks the chunks of an object that are much smaller than a plain one.
func compressed(tail *segment.Tail) (marks string) {
	start := int64(0)
	for _, end := range tail.StoredEnds {
		marks += map[bool]string{true: "z", false: "-"}[end-start < mib/4]
		start = end
	}
	return marks
}

func TestEveryRangeOfAPackedObjectHasThePlainBytes(t *testing.T) {
	live := heavy.New(heavy.InMemory())
	for name, budget := range map[string]*heavy.Budget{"idle": nil, "beside live traffic": live} {
		for kinds, want := range map[string]string{"t": "z", "ntn": "-z-", "tnnt": "z--z"} {
			data, plain := chunked(t, kinds)
			budget.BeginLive(1 << 20)
			budget.EndLive()
			codec := segment.NewCodec(budget)
			packed := pack(t, codec, plain, 0)
			bucket, entry := &inMemory{data: bytesOf(t, packed)}, packed.Tail.Entry()
			if got := compressed(packed.Tail); got != want || entry.Validate() != nil || !entry.IsPacked() ||
				entry.DataBytes != int64(len(data)) || entry.ObjectBytes != int64(len(bucket.data)) ||
				packed.CRC32C() != crc32.Checksum(bucket.data, crc32.MakeTable(crc32.Castagnoli)) {
				t.Fatalf("%s, %s: chunks %s, entry %+v", name, kinds, got, entry)
			}
			key := packed.Tail.Key().String()
			tail, err := segment.ReadTail(t.Context(), bucket, key, entry.ObjectBytes, 0)
			if err != nil || tail.Entry() != entry {
				t.Fatalf("%s, %s: %v", name, kinds, err)
			}
			for from := 0; from < len(data); from += mib {
				for to := from + mib; to < len(data)+mib; to += mib {
					want := data[from:min(to, len(data))]
					got := make([]byte, len(want))
					bucket.gets = 0
					err := codec.Read(t.Context(), bucket, key, tail, int64(from), got)
					if err != nil || !bytes.Equal(got, want) || bucket.gets != 1 {
						t.Errorf("%s, %s: [%d, %d) with %d requests: %v", name, kinds, from, to, bucket.gets, err)
					}
				}
			}
			whole, _, err := codec.ReadWhole(t.Context(), bucket, key, entry, make([]byte, entry.UnpackedBytes()))
			if err != nil || !bytes.Equal(whole, data) {
				t.Errorf("%s, %s: the whole object: %v", name, kinds, err)
			}
			if _, err := segment.Verify(t.Context(), bucket, entry.ObjectBytes); err != nil {
				t.Errorf("%s, %s: %v", name, kinds, err)
			}
		}
	}
}

func TestAfterFourChunksWithoutGainOnlyEverySixteenthIsTried(t *testing.T) {
	for _, test := range []struct {
		kinds  string
		misses int
		tries  int
		want   string // empty: the object stays at version 1
	}{
		{kinds: strings.Repeat("n", 18), tries: 5},
		{kinds: "nnnnn", misses: segment.MaxMisses, tries: 1},
		{kinds: "tnt", misses: segment.MaxMisses, tries: 3, want: "z-z"},
		{kinds: "nnnn" + strings.Repeat("t", 14), tries: 6, want: strings.Repeat("-", 16) + "zz"},
	} {
		_, plain := chunked(t, test.kinds)
		codec, tries := segment.NewCodec(nil), 0
		codec.InterceptFrames(func(_, frame []byte) []byte { tries++; return frame })
		packed := pack(t, codec, plain, test.misses)
		if got := compressed(packed.Tail); got != test.want || tries != test.tries || (packed == plain) != (got == "") {
			t.Errorf("%s: chunks %q after %d tries", test.kinds, got, tries)
		}
	}
}

func TestAChunkMustShrinkByATenth(t *testing.T) {
	for frame, want := range map[int]int{900: 900, 901: 1000} {
		codec := segment.NewCodec(nil)
		codec.InterceptFrames(func(_, _ []byte) []byte { return make([]byte, frame) })
		if got, err := codec.StoredSize(t.Context(), make([]byte, 1000), false); got != want || err != nil {
			t.Errorf("a frame of %d bytes is stored in %d: %v", frame, got, err)
		}
	}
}

func frameOf(t testing.TB, plain []byte, options ...zstd.EOption) []byte {
	t.Helper()
	var frame bytes.Buffer
	encoder, err := zstd.NewWriter(&frame, append([]zstd.EOption{
		zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(mib), zstd.WithEncoderLevel(zstd.SpeedFastest)}, options...)...)
	if err == nil {
		_, err = encoder.Write(plain)
	}
	if err != nil || encoder.Close() != nil {
		t.Fatal(err)
	}
	return frame.Bytes()
}

func TestAFaultOfTheCompressorIsNoticedBeforeTheUpload(t *testing.T) {
	_, plain := chunked(t, "t")
	for name, fault := range map[string]func(plain, frame []byte) []byte{
		"truncated frame": func(_, frame []byte) []byte { return frame[:len(frame)-1] },
		"another byte":    func(plain, _ []byte) []byte { return frameOf(t, append(slices.Clone(plain[:len(plain)-1]), '!')) },
	} {
		codec := segment.NewCodec(nil)
		codec.InterceptFrames(fault)
		if _, err := codec.Pack(t.Context(), plain, &inMemory{}, segment.PackOptions{}); err == nil || segment.IsCorrupt(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestABadChunkIsCorruptAndTakesBoundedMemory(t *testing.T) {
	data, plain := chunked(t, "t")
	good := frameOf(t, data)
	for name, frame := range map[string][]byte{
		"flipped bit":     append(slices.Clone(good[:20]), append([]byte{good[20] ^ 1}, good[21:]...)...),
		"truncated":       good[:len(good)/2],
		"too short":       frameOf(t, data[1:]),
		"one byte more":   frameOf(t, append(slices.Clone(data), 0)),
		"second frame":    append(slices.Clone(good), good...),
		"trailing bytes":  append(slices.Clone(good), 1, 2, 3, 4, 5),
		"other bytes":     frameOf(t, make([]byte, len(data))),
		"64 MiB of zeros": frameOf(t, make([]byte, 64<<20)),
		"window of 1 GiB": append([]byte{0x28, 0xb5, 0x2f, 0xfd, 4, 20 << 3}, good[6:]...),
		"size of 1 GiB":   append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0xa4, 0, 0, 0, 0x40}, good[6:]...),
	} {
		tail := *tailOfPacked(plain, len(frame))
		object := &inMemory{data: tail.AppendTo(slices.Clone(frame))}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := segment.Verify(t.Context(), object, int64(len(object.data)))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !segment.IsCorrupt(err) || allocated > 8*mib ||
			!strings.Contains(err.Error(), "chunk") {
			t.Errorf("%s: %d bytes allocated: %v", name, allocated, err)
		}
	}
}

// tailOfPacked returns the tail of an object with one chunk, as if that were stored in so many bytes.
func tailOfPacked(plain *segment.Object, stored int) *segment.Tail {
	tail := *plain.Tail
	tail.StoredEnds = []int64{int64(stored)}
	return &tail
}

// TestGoldenPackedObject decodes a stored version 2. Only its tail is compared with the encoder's: the compressor's
// output may change with its release.
func TestGoldenPackedObject(t *testing.T) {
	const file = "testdata/object-v2.golden"
	b := build(100, batchSpec{baseOffset: 100, timestamps: []int64{1000, 1005}},
		batchSpec{baseOffset: 102, timestamps: []int64{1030}}, batchSpec{baseOffset: 103, timestamps: []int64{1020}})
	plain := newObject(t, b, tailFor(b, 100, 110))
	text := golden.Read(t, file, annotate(bytesOf(t, pack(t, segment.NewCodec(nil), plain, 0))))
	golden := &inMemory{data: unhex(t, text)}
	tail, err := segment.Verify(t.Context(), golden, int64(len(golden.data)))
	if err != nil || !tail.IsPacked() {
		t.Fatal(err)
	}
	data, err := io.ReadAll(io.NewSectionReader(segment.NewCodec(nil).Data(t.Context(), golden, tail), 0, 1<<20))
	if err != nil || !bytes.Equal(data, b.data) {
		t.Errorf("%d bytes of data instead of %d: %v", len(data), len(b.data), err)
	}
	stored := slices.Clone(golden.data[:tail.StoredBytes()])
	if diff := cmp.Diff(text, annotate(tailOfPacked(plain, len(stored)).AppendTo(stored))); diff != "" {
		t.Errorf("the encoding differs (-golden +got):\n%s", diff)
	}
}

// FuzzPackingSection puts any section 10 into an object whose checksums are right.
func FuzzPackingSection(f *testing.F) {
	data, plain := chunked(f, "tt")
	packed := pack(f, segment.NewCodec(nil), plain, 0)
	object := make([]byte, packed.Size())
	if _, err := packed.ReadAt(object, 0); err != nil {
		f.Fatal(err)
	}
	const bodyBytes = 9 + 2*4
	end, stored := len(object)-segment.TrailerSize, packed.Tail.StoredBytes()
	good := object[end-bodyBytes : end]
	f.Add(good, byte(2))
	f.Add(good, byte(1))
	f.Add(good, byte(3))
	f.Add(good[:bodyBytes-4], byte(2))
	f.Add([]byte{}, byte(2))
	for i := range good {
		for _, bits := range []byte{1, 0x80} {
			changed := slices.Clone(good)
			changed[i] ^= bits
			f.Add(changed, byte(2))
		}
	}
	codec := segment.NewCodec(nil)
	f.Fuzz(func(t *testing.T, body []byte, version byte) {
		changed := append(binary.BigEndian.AppendUint32(slices.Clone(object[:end-bodyBytes-4]), uint32(len(body))), body...)
		changed = segment.Trailer{
			DataBytes: stored, TailBytes: int32(len(changed)) - int32(stored), Kind: segment.KindSegment, Version: version,
			TailChecksum: crc32.Checksum(changed[stored:], crc32.MakeTable(crc32.Castagnoli)),
		}.AppendTo(changed)
		tail, err := codec.Verify(t.Context(), bytes.NewReader(changed), int64(len(changed)))
		intact := bytes.Equal(body, good) && version == 2
		switch {
		case intact != (err == nil), err != nil && !segment.IsCorrupt(err):
			t.Fatalf("section %x of version %d: %v", body, version, err)
		case intact && tail.DataBytes != int64(len(data)):
			t.Fatalf("%d bytes of data", tail.DataBytes)
		case version > 2 && !strings.Contains(err.Error(), fmt.Sprint("format version ", version)):
			t.Fatalf("the error does not name version %d: %v", version, err)
		}
	})
}
