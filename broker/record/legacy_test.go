package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
)

func (m legacyMessage) encode() []byte {
	data := append(make([]byte, atMagic), m.magic, byte(m.codec)|byte(m.timestampType)*logAppendTimeBit)
	Batch(data).SetBaseOffset(m.offset)
	if m.magic == 1 {
		data = binary.BigEndian.AppendUint64(data, uint64(m.timestamp))
	}
	for _, field := range [][]byte{m.key, m.value} {
		length := int32(len(field))
		if field == nil {
			length = -1
		}
		data = append(binary.BigEndian.AppendUint32(data, uint32(length)), field...)
	}
	return sealLegacy(data)
}

// sealLegacy sets the length and the checksum of one message.
func sealLegacy(data []byte) []byte {
	put32(data[atLength:], int32(len(data)-LogOverhead))
	binary.BigEndian.PutUint32(data[atLegacyCRC:], crc32.ChecksumIEEE(data[atMagic:]))
	return data
}

func (m legacyMessage) wrap(t testing.TB, inner ...[]byte) []byte {
	var err error
	if m.value, err = new(compressor).append(nil, slices.Concat(inner...), m.codec, DefaultLevel); err != nil {
		t.Fatal(err)
	}
	if m.codec == LZ4 && m.magic == 0 { // as Kafka computed it, including the frame's magic
		m.value[lz4MinHeader-1] = lz4HeaderChecksum(m.value[:lz4MinHeader-1])
	}
	return m.encode()
}

func legacyAt(magic byte, offset int64) []byte {
	return legacyMessage{magic: magic, offset: offset, timestamp: 1000 + offset, value: []byte("v")}.encode()
}

// describeConverted verifies batches and prints their records.
func describeConverted(t testing.TB, data []byte) (lines []string) {
	t.Helper()
	for len(data) > 0 {
		batch, rest, err := Next(data)
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			t.Fatal(err)
		}
		lines, data = append(lines, describeAll(t, batch)...), rest
	}
	return lines
}

func TestConvertLegacyReadsMessagesOfTheJavaClient(t *testing.T) {
	for name, want := range map[string][]string{
		"java-magic0": {`offset 0 at -1: "k" = "v"`}, "java-magic0-gzip": {`offset 0 at -1: "k" = "v"`},
		"java-magic1":      {`offset 0 at 1000: "k" = "v"`, `offset 1 at 1001: "k" = "w"`},
		"java-magic1-gzip": {`offset 0 at 1000: "k" = "v"`},
	} {
		converted, err := ConvertLegacy(readGolden(t, name))
		if diff := cmp.Diff(want, describeConverted(t, converted)); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestConvertLegacyKeepsOffsetsAndTimestampsOfCompactedWrappers(t *testing.T) {
	for _, codec := range []Codec{Gzip, Snappy, LZ4} {
		for _, c := range []struct {
			magic      byte
			kind       TimestampType
			innerBase  int64
			timestamps []int64
		}{
			{0, CreateTime, 100, []int64{-1, -1, -1}},
			{1, CreateTime, 2, []int64{20, 30, 10}},
			{1, LogAppendTime, 0, []int64{77, 77, 77}},
		} {
			converted, err := ConvertLegacy(legacyMessage{magic: c.magic, offset: 109, codec: codec, timestampType: c.kind, timestamp: 77}.wrap(t,
				legacyMessage{magic: c.magic, offset: c.innerBase, timestamp: 20, key: []byte("k")}.encode(),
				legacyMessage{magic: c.magic, offset: c.innerBase + 4, timestamp: 30, key: []byte{}, value: []byte{}}.encode(),
				legacyMessage{magic: c.magic, offset: c.innerBase + 9, timestamp: 10, value: []byte("v")}.encode()))
			want := []string{
				fmt.Sprintf(`offset 100 at %d: "k" = null`, c.timestamps[0]), fmt.Sprintf(`offset 104 at %d: "" = ""`, c.timestamps[1]),
				fmt.Sprintf(`offset 109 at %d: null = "v"`, c.timestamps[2]),
			}
			if diff := cmp.Diff(want, describeConverted(t, converted)); err != nil || diff != "" {
				t.Fatalf("%s %v: %v (-want +got):\n%s", codec, c, err, diff)
			}
			b := Batch(converted)
			if b.Codec() != codec || b.NextOffset() != 110 || b.TimestampType() != c.kind || b.MaxTimestamp() != slices.Max(c.timestamps) ||
				b.HasProducerID() || b.LeaderEpoch() != kafka.NoLeaderEpoch {
				t.Errorf("%s %v has the header %x", codec, c, b[:HeaderSize])
			}
		}
	}
}

func mixedFormats(t testing.TB) [][]byte {
	return [][]byte{
		batchAt(None, CreateTime, 0, 5), legacyAt(0, 1), legacyAt(1, 2), legacyAt(1, 3),
		legacyMessage{magic: 1, offset: 8, codec: Gzip}.wrap(t, legacyAt(1, 0), legacyAt(1, 1)),
		legacyMessage{offset: 9, codec: LZ4}.wrap(t, legacyAt(0, 9)), batchAt(Zstd, CreateTime, 10, 5, 6), legacyAt(1, 12),
	}
}

func TestConvertLegacyDoesNotDependOnFetchBoundaries(t *testing.T) {
	var data, want []byte
	for i, entry := range mixedFormats(t) {
		for cut := 0; i > 1 && cut < len(entry); cut++ {
			if got, err := ConvertLegacy(slices.Concat(data, entry[:cut])); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("entry %d cut at byte %d: %v\n%x\nwant\n%x", i, cut, err, got, want)
			}
		}
		alone, err := ConvertLegacy(entry)
		if err != nil {
			t.Fatal(err)
		}
		data, want = append(data, entry...), append(want, alone...)
	}
	if lines := describeConverted(t, want); len(lines) != 10 {
		t.Errorf("got %q, want 10 records", lines)
	}
}

func TestConvertLegacyDoesNotCopyFormat2(t *testing.T) {
	data := slices.Concat(build(t), build(t), build(t)[:30])
	if allocations := testing.AllocsPerRun(10, func() {
		if got, err := ConvertLegacy(data); err != nil || len(got) != len(data) || &got[0] != &data[0] {
			t.Errorf("got other data, %v", err)
		}
	}); allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestConvertLegacyStopsAtACorruptMessage(t *testing.T) {
	const offset = 1 << 40
	flip := func(data []byte) []byte { data[len(data)-1] ^= 1; return data }
	wrapper, tooSmall := legacyMessage{magic: 1, offset: offset, codec: Snappy}, legacyAt(0, offset)
	put32(tooSmall[atLength:], -1)
	for reason, message := range map[string][]byte{
		"stored checksum":                flip(legacyAt(1, offset)),
		"smaller than a message":         tooSmall,
		"do not match":                   sealLegacy(append(legacyAt(1, offset), 0)),
		"lengths of key and value":       sealLegacy(legacyAt(1, offset)[:minLegacySize]),
		"with zstd":                      legacyMessage{offset: offset, codec: Zstd}.encode(),
		"decompress with gzip":           legacyMessage{offset: offset, codec: Gzip}.encode(),
		"decompress with lz4":            legacyMessage{offset: offset, codec: LZ4}.encode(),
		"is empty":                       wrapper.wrap(t),
		"inner message: stored checksum": wrapper.wrap(t, flip(legacyAt(1, 0))),
		"offset -5 is out of range":      wrapper.wrap(t, legacyAt(1, -5)),
		"is truncated":                   wrapper.wrap(t, legacyAt(1, 0), legacyAt(1, 1)[:20]),
		"compressed again":               wrapper.wrap(t, wrapper.wrap(t, legacyAt(1, 0))),
		"inner offset 3":                 wrapper.wrap(t, legacyAt(1, 3), legacyAt(1, 3)),
		"inner offset 2147483648":        wrapper.wrap(t, legacyAt(1, 0), legacyAt(1, math.MaxInt32+1)),
		"inner offset 1099511627777":     wrapper.wrap(t, legacyAt(1, offset+1)),
		"has offset 7":                   legacyMessage{offset: offset, codec: Gzip}.wrap(t, legacyAt(0, 7)),
	} {
		converted, err := ConvertLegacy(slices.Concat(legacyAt(0, 1), message, legacyAt(0, offset+1)))
		if !errors.Is(err, kafka.CorruptMessage) || !strings.Contains(err.Error(), reason) || !strings.Contains(err.Error(), fmt.Sprint("at offset ", offset)) {
			t.Errorf("%s: got %v", reason, err)
		}
		if lines := describeConverted(t, converted); len(lines) != 1 {
			t.Errorf("%s: got %q, want the first record", reason, lines)
		}
	}
}

func TestConvertLegacyBoundsDecompression(t *testing.T) {
	wrapper := legacyMessage{codec: Gzip}.wrap(t, legacyMessage{value: make([]byte, 1<<20)}.encode())
	c := legacyConverter{limit: 100 << 10}
	if _, err := c.convert(wrapper); err == nil || !strings.Contains(err.Error(), errTooMuch.Error()) || len(c.inner) > 100<<10 {
		t.Errorf("a wrapper above the limit: %v, with %d bytes in memory", err, len(c.inner))
	}
	c = legacyConverter{limit: 2 << 20}
	converted, err := c.convert(bytes.Repeat(wrapper, 100))
	if count := len(describeConverted(t, converted)); err != nil || count != 2 {
		t.Errorf("converted %d wrappers, want 2: %v", count, err)
	}
}

func FuzzConvertLegacy(f *testing.F) {
	for _, entry := range mixedFormats(f) {
		f.Add(entry, legacyAt(1, 20))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		_, _ = ConvertLegacy(slices.Concat(first, second))
		if !IsLegacy(first) || !IsLegacy(second) {
			return
		}
		// Valid checksums let mutations reach the decoder.
		plain := slices.Concat(sealLegacy(slices.Clone(first)), sealLegacy(slices.Clone(second)))
		wrapper := legacyMessage{magic: first[atMagic], offset: Batch(second).BaseOffset(), codec: Snappy}
		for _, data := range [][]byte{plain, wrapper.wrap(t, plain)} {
			before := slices.Clone(data)
			converted, err := ConvertLegacy(data)
			count := len(describeConverted(t, converted))
			if err == nil && count < 2 || err != nil && !errors.Is(err, kafka.CorruptMessage) || !bytes.Equal(data, before) {
				t.Fatalf("%d records, %v; input changed: %t", count, err, !bytes.Equal(data, before))
			}
		}
	})
}
