package columns

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
)

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// event returns JSON with a column of each kind. With odd, some fields have values that nearly fit their column.
func event(random *rand.Rand, odd bool) string {
	field := func(usual string, others ...string) string {
		if odd && random.IntN(40) == 0 {
			return oneOf(random, others...)
		}
		return usual
	}
	return fmt.Sprintf(`{"n":%s,"price":%s,"user":"%s","at":"%s","id":"%s","tags":[%s],"o":{"n":%t,"note": "%s"}%s`,
		field(fmt.Sprint(random.IntN(2000)-1000), "-0", "007", "null", "1e9", "9223372036854775807", "-999999999999999999"),
		field(fmt.Sprintf("%.2f", float64(random.IntN(2000)-1000)/100), "-0.00", "1.5", ".50", "00.10", "1.", "-"),
		field(fmt.Sprint("user-", random.IntN(1e6)), "user-", "user--1", "user-01", ""),
		field(fmt.Sprintf("2027-01-%02dT10:%02d:00Z", random.IntN(30), random.IntN(60)), "2027-01-0aT10:00:00Z", "\x00"),
		field(fmt.Sprintf("%08x-%03x", random.Uint32(), random.IntN(4096)), "ABCDEF01-234", "0000000g-000"),
		strings.TrimSuffix(strings.Repeat(`"red",`, random.IntN(3)), ","), random.IntN(2) == 0,
		field(oneOf(random, "a", "bb", "é"), `\"`, `\\`, `\`, `":"`, "}"),
		field("}", "", "}}", "}\n", `,"`, `,"x"`, `,"x":`))
}

// batches returns a log with every codec, several producers, gaps and headers.
func batches(random *rand.Rand, count int, odd bool) (log []byte) {
	offset, now := int64(random.IntN(1000)), int64(1.8e12)
	for range count {
		options := record.PlainProducer()
		options.BaseOffset, options.Codec = offset, oneOf(random, record.None, record.LZ4, record.Snappy)
		if odd {
			options.Codec, options.Transactional = record.Codec(random.IntN(5)), random.IntN(2) == 0
			options.ProducerID, options.ProducerEpoch = oneOf[int64](random, -1, 7, 263, math.MaxInt64), int16(random.IntN(2))
			options.BaseSequence = oneOf[int32](random, -1, 0, math.MaxInt32)
		}
		builder, delta := record.NewBuilder(options), int32(0)
		for range 1 + random.IntN(20) {
			key, value, at := []byte(fmt.Sprint(random.IntN(50))), []byte(event(random, odd)), now+random.Int64N(9)
			var headers []record.Header
			if odd && random.IntN(5) == 0 {
				key, value = oneOf(random, nil, []byte{}, value), oneOf(random, nil, []byte{}, bytes.Repeat(value, 90))
				headers = []record.Header{{Key: "", Value: nil}, {Key: oneOf(random, "a", "b"), Value: key}}
				at, delta = oneOf[int64](random, -1, 0, math.MaxInt64), delta+3
			}
			builder.AppendAt(delta, at, key, value, headers...)
			delta++
		}
		batch := builder.Build()
		log, offset, now = append(log, batch...), batch.NextOffset(), now+10
	}
	return log
}

type pair struct {
	Splitter
	Joiner
}

// roundTrip returns the joined parts of a chunk, or nil, and how many of its bytes stayed opaque.
func (p *pair) roundTrip(t testing.TB, chunk []byte, whole bool) (joined []byte, opaque int) {
	t.Helper()
	parts, size := p.Split(chunk, whole)
	if parts == nil {
		return nil, len(chunk)
	}
	joined, got := bytes.Join(parts, nil), make([]byte, len(chunk))
	if err := p.Join(got, joined); err != nil || !bytes.Equal(got, chunk) || len(joined) != size {
		t.Fatalf("%d bytes in %d bytes of parts, whole=%t, do not come back: %v", len(chunk), size, whole, err)
	}
	return joined, len(p.Splitter.streams[streamOpaque])
}

func TestAnyPartOfAnyLogComesBack(t *testing.T) {
	var p pair
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 1))
		log := batches(random, 1+random.IntN(30), seed%3 > 0)
		if joined, opaque := p.roundTrip(t, log, false); seed%3 == 0 && (joined == nil || opaque > 0) {
			t.Fatalf("seed %d: %d bytes of the broker's own batches stay opaque", seed, opaque)
		}
		start := random.IntN(len(log))
		p.roundTrip(t, log[start:start+random.IntN(len(log)-start)], seed%2 == 0)
		for range 3 {
			log[random.IntN(len(log))] = byte(random.IntN(256))
		}
		p.roundTrip(t, log, false)
	}
}

func TestEveryKindOfColumnIsChosenWhereItFits(t *testing.T) {
	var p pair
	p.roundTrip(t, batches(rand.New(rand.NewPCG(1, 2)), 20, false), false)
	var got []string
	for _, n := range p.nodes[roots+1:] {
		got = append(got, fmt.Sprintf("%d %q %d", n.kind, n.pattern, n.scale))
	}
	for _, want := range []string{
		`1 "" 0`, `1 "" 2`, `1 "user-" 0`, `2 "2027-01-\x00\x00T10:\x00\x00:00Z" 0`,
		`3 "\x00\x00\x00\x00\x00\x00\x00\x00-\x00\x00\x00" 0`, `0 "" 0`,
	} {
		if !slices.Contains(got, want) {
			t.Errorf("no column has the kind, pattern and scale %s: %q", want, got)
		}
	}
}

func batchOf(codec record.Codec, count int, value func(i int) string) []byte {
	options := record.PlainProducer()
	options.Codec = codec
	builder := record.NewBuilder(options)
	for i := range count {
		builder.Append(0, nil, []byte(value(i)))
	}
	return builder.Build()
}

func TestRecordsOfACutBatchAreSplit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	batch := batchOf(record.None, 1000, func(int) string { return event(random, false) })
	if _, opaque := new(pair).roundTrip(t, batch[1000:len(batch)-1000], false); opaque > 400 {
		t.Errorf("%d bytes stay opaque", opaque)
	}
}

func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestChunksBeyondTheLimitsComeBack(t *testing.T) {
	lists := batchOf(record.LZ4, 50, func(int) string { return "[" + strings.Repeat("1,", 10_000) + "1]" })
	for name, chunk := range map[string][]byte{
		"names":  batchOf(record.None, 20_000, func(i int) string { return fmt.Sprintf(`{"%d":1,"a":{"%[1]d":""}}`, i) }),
		"fields": batchOf(record.None, 1, func(int) string { return strings.Repeat(`{"a":1,"b":`, 20_000) }),
		"edges": batchOf(record.None, 1000, func(i int) string {
			return strings.Repeat(fmt.Sprintf(`{"a":1%*s,"b":`, i%300, ""), 3)
		}),
		"cells and bytes": bytes.Repeat(lists, 10),
		"empty records":   bytes.Repeat(batchOf(record.LZ4, 100_000, func(int) string { return "" }), 2),
	} {
		t.Run(name, func(t *testing.T) {
			if joined, _ := new(pair).roundTrip(t, chunk, false); joined == nil {
				t.Error("nothing was split")
			}
		})
	}
}

// A few bytes of parts can describe any amount of text.
func TestJoiningStopsAtTheLimitOfAChunk(t *testing.T) {
	var out layout
	for stream := range streams {
		out.part(map[int][]byte{
			streamItem: {2 * itemRecords}, streamCount: binary.AppendVarint(nil, math.MaxInt64),
			streamTimestamp: make([]byte, 1<<20), streamOffset: make([]byte, 1<<20), streamHeaders: make([]byte, 1<<20),
		}[stream])
	}
	out.number(0)
	for range roots {
		out.number(1)
		out.directory = append(appendText(out.directory, make([]byte, 100_000)), targetEnd, 0)
	}
	parts := append(appendText(nil, out.directory), bytes.Join(out.parts, nil)...)
	var j Joiner
	used := allocated(func() {
		if j.Join(make([]byte, 1000), parts) == nil {
			t.Error("the parts were accepted")
		}
	})
	if len(j.out) < MaxBytes || used > 8*MaxBytes {
		t.Errorf("%d bytes were joined in %d bytes of memory", len(j.out), used)
	}
}

// Bytes that a null text discarded would count towards no limit, so a small chunk could take hours.
func TestANullTextHasNoBytes(t *testing.T) {
	for literal, want := range map[string]error{"": nil, "discarded": errMalformed} {
		var out layout
		for stream := range streams {
			out.part(map[int][]byte{
				streamItem: {2 * itemRecords}, streamCount: {2}, streamTimestamp: {0}, streamOffset: {0}, streamHeaders: {0},
			}[stream])
		}
		out.number(0)
		for range roots {
			out.number(1)
			out.directory = append(appendText(out.directory, []byte(literal)), targetNull, 0)
		}
		parts := append(appendText(nil, out.directory), bytes.Join(out.parts, nil)...)
		if err := new(Joiner).Join(make([]byte, 7), parts); !errors.Is(err, want) {
			t.Errorf("with the literal %q: %v", literal, err)
		}
	}
}

func TestTextThatExpandsBeyondTheLimitIsSplitInPart(t *testing.T) {
	var chunk []byte
	for random := rand.New(rand.NewPCG(1, 2)); len(chunk) < 1<<20; {
		chunk = append(chunk, batchOf(record.LZ4, 200, func(int) string {
			return fmt.Sprintf("%d INFO %s", random.Uint32(), strings.Repeat("the request has succeeded; ", 10))
		})...)
	}
	if _, opaque := new(pair).roundTrip(t, chunk, false); opaque == 0 || opaque > len(chunk)*2/3 {
		t.Errorf("%d of %d bytes stay opaque", opaque, len(chunk))
	}
}

func TestJoiningDoesNotAllocateForEachRecord(t *testing.T) {
	var p pair
	log := batches(rand.New(rand.NewPCG(1, 2)), 300, false)
	joined, _ := p.roundTrip(t, log, false)
	if n := testing.AllocsPerRun(3, func() { _ = p.Join(log, joined) }); n > 100 {
		t.Errorf("%v allocations", n)
	}
}

func TestDamagedPartsDoNotCrash(t *testing.T) {
	var p pair
	random := rand.New(rand.NewPCG(1, 2))
	log := batches(random, 3, false)
	joined, _ := p.roundTrip(t, log, false)
	for at := range joined {
		if p.Join(log, joined[:at]) == nil {
			t.Fatalf("the first %d of %d bytes were accepted", at, len(joined))
		}
		for _, b := range []byte{0, 0xff, joined[at] + 1} {
			changed := slices.Clone(joined)
			changed[at] = b
			_ = p.Join(log, changed) // only the checksums of the caller can reject other records
		}
	}
}

// FuzzSplit takes its input as a chunk, and as the values of a batch, which the fuzzer could not give a checksum.
func FuzzSplit(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 2))
	f.Add(batches(random, 2, true), false)
	var lines string
	for range minCells + 2 {
		lines += event(random, false) + "\n"
	}
	f.Add([]byte(lines), false)
	var p pair
	f.Fuzz(func(t *testing.T, data []byte, whole bool) {
		p.roundTrip(t, data, whole)
		values := strings.Split(string(data), "\n")
		p.roundTrip(t, batchOf(record.LZ4, len(values), func(i int) string { return values[i] }), whole)
	})
}

func FuzzJoin(f *testing.F) {
	var p pair
	for _, odd := range []bool{false, true} {
		log := batches(rand.New(rand.NewPCG(1, 2)), 2, odd)
		joined, _ := p.roundTrip(f, log, false)
		f.Add(joined, uint16(len(log)))
	}
	f.Fuzz(func(t *testing.T, parts []byte, size uint16) {
		_ = p.Join(make([]byte, size), parts)
		if cap(p.out)+cap(p.Joiner.records)+cap(p.dictionary) > 8*MaxBytes {
			t.Error("the memory is not bounded")
		}
	})
}
