package backup

import (
	"bytes"
	"context"
	"encoding/hex"
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func partition(number int32) kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: kafka.TopicID{1, 2, 3}, Partition: number}
}

// goldenBytes returns the bytes of a golden file. With -rewrite, it stores others first.
func goldenBytes(t *testing.T, name string, now []byte) []byte {
	t.Helper()
	text := golden.Read(t, filepath.Join("testdata", name), hex.EncodeToString(now)+"\n")
	stored, err := hex.DecodeString(strings.TrimSpace(text))
	must(t, err)
	return stored
}

func samplePoint() *Point {
	object := Object{ID: kafka.UUID{7}, Round: 41, Index: 900, Bytes: 300, IndexBytes: 80, PlainBytes: 500}
	return &Point{
		ID: PointID{Generation: 3, Term: 2, Round: 42}, At: 1_767_225_600_000, Index: 901,
		Entries: []Entry{
			{
				Partition: partition(0), LeaderEpoch: 4, From: 10, End: 20, EndEpoch: 3, Stable: 18, Start: 5,
				Spans: []Span{{First: 40, Last: 41, End: 20, Bytes: 500, SinceMs: 60_000}},
			},
			{Partition: partition(1), Kind: Offsets, From: 7, End: 7, Snapshot: object, Problem: "it has no leader", At: 9},
		},
		Committing: []Producer{{ID: 1 << 40, Epoch: 2}}, Objects: []Object{object}, Uncovered: []kafka.TopicID{{9}},
	}
}

// extendedPoint has the fields of feature level 11.
func extendedPoint() *Point {
	p := samplePoint()
	p.Entries[0].RemovedBelow = 3
	p.Caps = []Cap{{Topic: "t", TopicID: partition(0).ID, AtMs: 1_767_225_500_000, Offsets: []int64{8, math.MaxInt64}}}
	return p
}

func TestFormatOfAPointIsThatOfItsGoldenFile(t *testing.T) {
	expectGoldenPoint(t, "point-v1.golden", samplePoint())
	expectGoldenPoint(t, "point-v2.golden", extendedPoint())
}

func expectGoldenPoint(t *testing.T, name string, want *Point) {
	t.Helper()
	groups := checkpoint.EncodeGroups([]checkpoint.Group{{Name: "g", Offsets: []checkpoint.Offset{{Topic: "t", Offset: 8}}}})
	encoded := encodePoint(want, groups)
	stored := goldenBytes(t, name, encoded)
	got, gotGroups, err := parsePoint(stored)
	must(t, err)
	if !bytes.Equal(stored, encoded) || !reflect.DeepEqual(got, want) || !bytes.Equal(gotGroups, groups) {
		t.Errorf("the encoding has changed: the golden file has %+v", got)
	}
	for i := range stored {
		flipped := bytes.Clone(stored)
		flipped[i] ^= 1
		if _, _, err := parsePoint(flipped); err == nil {
			t.Errorf("a point with a flipped bit in byte %d is accepted", i)
		}
	}
}

type unthrottled struct{}

func (unthrottled) Spend(context.Context, int64) error { return nil }
func (unthrottled) Owed() bool                         { return false }

// The bytes of a zstd frame may change with its library, so only reading is compared.
func TestFormatOfAnObjectIsReadFromItsGoldenFile(t *testing.T) {
	folder := Location{Bucket: objectstore.NewMemory()}
	c := &copier{codec: segment.NewCodec(nil), Service: &Service{
		location: folder, metrics: newMetrics(nil),
		options: Options{Throttle: unthrottled{}, Bucket: folder.Bucket, NewID: func() kafka.UUID { return kafka.UUID{7} }},
	}}
	want := []string{strings.Repeat("compressible ", 200), "short", ""}
	d := &draft{data: []byte(strings.Join(want, ""))}
	for i, data := range want {
		d.parts = append(d.parts, draftPart{Part: Part{Partition: partition(0), From: int64(i), To: int64(i + 1), plain: len(data)}, packs: true})
	}
	o, err := c.put(t.Context(), recordsPrefix, Object{Round: 1}, d)
	must(t, err)
	key := folder.objectKey(recordsPrefix, o)
	written, err := folder.get(t.Context(), key, 0, o.Bytes)
	must(t, err)
	if o.Bytes > 300 {
		t.Errorf("the object has %d bytes, and so is not compressed", o.Bytes)
	}
	for _, object := range [][]byte{written, goldenBytes(t, "object-v1.golden", written)} {
		trailer, err := segment.ParseTrailer(object)
		must(t, err)
		o.Bytes, o.IndexBytes = int64(len(object)), int64(trailer.TailBytes+segment.TrailerSize)
		must(t, folder.put(t.Context(), key, object))
		point := &Point{Objects: []Object{o}, Entries: []Entry{{Partition: partition(0), Spans: []Span{{First: 1, Last: 1}}}}}
		var got []string
		must(t, folder.Read(t.Context(), point, map[kafka.TopicIDPartition]int64{partition(0): 0}, Reader{
			Part:   func(_ Part, data []byte) error { got = append(got, string(data)); return nil },
			Damage: func(damage *DamageError) error { return damage },
		}))
		if !slices.Equal(got, want) {
			t.Errorf("the parts are %q", got)
		}
	}
}

func FuzzFormatOfAPoint(f *testing.F) {
	for _, p := range []*Point{samplePoint(), extendedPoint()} {
		encoded := encodePoint(p, nil)
		f.Add(encoded[:len(encoded)-segment.TrailerSize])
	}
	f.Fuzz(func(t *testing.T, tail []byte) {
		for _, version := range []uint8{formatVersion, extendedVersion} {
			p, groups, err := parsePoint(sealVersion(bytes.Clone(tail), segment.KindRestorePoint, version, 0))
			if err != nil {
				continue
			}
			if again, _, err := parsePoint(encodePoint(p, groups)); err != nil || !reflect.DeepEqual(again, p) {
				t.Errorf("%+v comes back as %+v: %v", p, again, err)
			}
		}
	})
}
