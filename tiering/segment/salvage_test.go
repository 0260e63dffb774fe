package segment_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/tiering/segment"
)

// salvaged returns the verified tail and the data of the object that is made of a corrupt segment.
func salvaged(t *testing.T, data []byte, tail segment.Tail) (*segment.Tail, []byte) {
	t.Helper()
	object, err := segment.Salvage(t.Context(), bytes.NewReader(data), tail)
	if err != nil {
		t.Fatal(err)
	}
	verified, err := segment.Verify(t.Context(), object, object.Size())
	if err != nil {
		t.Fatal(err)
	}
	return verified, bytesOf(t, object)[:verified.DataBytes]
}

func TestOneCorruptByteCostsOnlyItsBatch(t *testing.T) {
	var specs []batchSpec
	for i := range int64(4) {
		specs = append(specs, batchSpec{baseOffset: 100 + 2*i, timestamps: []int64{i, i}})
	}
	b := build(100, specs...)
	ends := append(slices.Clone(b.positions[1:]), int64(len(b.data)))
	for _, index := range [][]byte{b.offsetIndex, nil} {
		for i, spec := range specs {
			for at := b.positions[i]; at < ends[i]; at++ {
				if inEpoch := at - b.positions[i]; inEpoch >= 12 && inEpoch < 16 { // nothing covers the leader epoch
					continue
				}
				for _, flip := range []byte{0x01, 0x02, 0xff} {
					data, tail := slices.Clone(b.data), tailFor(b, 100, 108)
					data[at], tail.OffsetIndex = data[at]^flip, index
					got, kept := salvaged(t, data, tail)
					want := []segment.Lost{{BaseOffset: spec.baseOffset, EndOffset: spec.baseOffset + 2}}
					if !slices.Equal(got.Lost, want) || !bytes.Equal(kept, slices.Concat(b.data[:b.positions[i]], b.data[ends[i]:])) {
						t.Errorf("byte %d ^ %#x: %v are lost and %d bytes kept, want %v", at, flip, got.Lost, len(kept), want)
					}
				}
			}
		}
	}
}

func TestABatchInsideAValueIsNotSalvaged(t *testing.T) {
	options := record.PlainProducer()
	options.BaseOffset = 100
	outer := record.NewBuilder(options)
	outer.Append(1, nil, batchSpec{baseOffset: 100, timestamps: []int64{7}}.build())
	last := batchSpec{baseOffset: 101, timestamps: []int64{2}}.build()
	b := built{data: slices.Concat([]byte(outer.Build()), []byte(last))}
	b.data[8] = 0x7f // the length
	got, kept := salvaged(t, b.data, tailFor(b, 100, 102))
	if !slices.Equal(got.Lost, []segment.Lost{{BaseOffset: 100, EndOffset: 101}}) || !bytes.Equal(kept, last) {
		t.Errorf("%v are lost, and %d bytes kept", got.Lost, len(kept))
	}
}

func TestGoldenObjectWithLostOffsets(t *testing.T) {
	const file = "testdata/object-lost.golden"
	b := threeBatches()
	b.data[b.positions[1]+record.HeaderSize] ^= 1
	object, err := segment.Salvage(t.Context(), bytes.NewReader(b.data), tailFor(b, 100, 110))
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, file, annotate(bytesOf(t, object)))
	if len(object.Tail.Lost) != 1 {
		t.Errorf("the lost ranges are %v", object.Tail.Lost)
	}
}

func TestGoldenObjectWithACompactedEnd(t *testing.T) {
	const file = "testdata/object-compacted.golden"
	b := threeBatches()
	tail := tailFor(b, 100, 110)
	tail.CompactedEnd = 250
	object, err := segment.New(t.Context(), bytes.NewReader(b.data), tail)
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, file, annotate(bytesOf(t, object)))
	if object.Tail.CompactedEnd != 250 {
		t.Errorf("the compacted end is %d", object.Tail.CompactedEnd)
	}
}
