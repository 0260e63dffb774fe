//go:build integration

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// defect is what has happened to a file or an object at rest.
type defect struct {
	kind     defectKind
	position int64 // of the flipped bit's byte, or the new size
	bit      int
}

type defectKind int

const (
	bitFlipped defectKind = iota + 1
	truncated
	removed
)

func (d defect) String() string {
	switch d.kind {
	case bitFlipped:
		return fmt.Sprintf("bit %d of byte %d is flipped", d.bit, d.position)
	case truncated:
		return fmt.Sprintf("truncated to %d bytes", d.position)
	}
	return "removed"
}

func drawDefect(random *rand.Rand, size int64) defect {
	return defect{oneOf(random, bitFlipped, bitFlipped, truncated, removed), random.Int64N(size), random.IntN(8)}
}

func drawObjectDefect(random *rand.Rand, entry command.SegmentEntry) defect {
	d := drawDefect(random, entry.ObjectBytes)
	if d.kind == bitFlipped && entry.IsPacked() { // some bits of a zstd frame do not matter, but all of the tail do
		d.position = entry.ObjectBytes - 1 - d.position%int64(entry.TailBytes)
	}
	return d
}

// objectDefects has a defect for each key that has ever been damaged. It is zero once the object is intact again.
type objectDefects struct{ byKey sync.Map }

func (o *objectDefects) of(key string) defect {
	stored, _ := o.byKey.Load(key)
	d, _ := stored.(defect)
	return d
}

// restore makes objects intact again.
func (o *objectDefects) restore(keys ...string) {
	for _, key := range keys {
		o.byKey.CompareAndSwap(key, o.of(key), defect{})
	}
}

func (a *actor) damageObject(key string, d defect) {
	a.tracef("damages %s: %v", key, d)
	a.faults.objects.byKey.Store(key, d)
}

// namesDamagedObject reports whether a log line is about an object that has been damaged.
func namesDamagedObject(a *actor, _ *node, record slog.Record) bool {
	line := fmt.Sprint(slices.Collect(record.Attrs))
	for key := range a.faults.objects.byKey.Range {
		if a.excuse("damaged-object", strings.Contains(line, key.(string))) {
			return true
		}
	}
	return false
}

// damagedBucket is the bucket as the nodes see it. The checkers of other guarantees read the intact one.
type damagedBucket struct {
	objectstore.Bucket
	defects *objectDefects
}

func (s *simulation) damagedBucket() damagedBucket { return damagedBucket{s.bucket, &s.faults.objects} }

func (b damagedBucket) Unwrap() objectstore.Bucket { return b.Bucket }

func (b damagedBucket) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	err := b.Bucket.Put(ctx, key, body, size, options)
	if err == nil {
		b.defects.restore(key)
	}
	return err
}

func (b damagedBucket) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	d := b.defects.of(key)
	if d.kind == removed {
		return 0, fmt.Errorf("get %s: %w", key, objectstore.ErrNotFound)
	}
	n, err := b.Bucket.Get(ctx, key, offset, dst)
	switch at := int(d.position - offset); {
	case at >= n || n == 0:
	case d.kind == bitFlipped && at >= 0:
		dst[at] ^= 1 << d.bit
	case d.kind == truncated:
		clear(dst[max(at, 0):])
		return max(at, 0), fmt.Errorf("get %s: %w", key, io.ErrUnexpectedEOF)
	}
	return n, err
}

// describe reports false for a removed object.
func (b damagedBucket) describe(object objectstore.ObjectInfo) (objectstore.ObjectInfo, bool) {
	d := b.defects.of(object.Key)
	if d.kind == truncated {
		object.Size = d.position
	}
	return object, d.kind != removed
}

func (b damagedBucket) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	object, err := b.Bucket.Stat(ctx, key)
	if object, exists := b.describe(object); exists {
		return object, err
	}
	return objectstore.ObjectInfo{}, fmt.Errorf("stat %s: %w", key, objectstore.ErrNotFound)
}

func (b damagedBucket) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return b.Bucket.List(ctx, prefix, after, func(object objectstore.ObjectInfo) error {
		if object, exists := b.describe(object); exists {
			return visit(object)
		}
		return nil
	})
}

func TestADamagedBucketShowsADefectUntilTheObjectIsReplaced(t *testing.T) {
	b := damagedBucket{objectstore.NewMemory(), new(objectDefects)}
	expect := func(want string, size int64) {
		t.Helper()
		got := make([]byte, 3)
		n, err := b.Get(t.Context(), "key", 1, got)
		object, _ := b.Stat(t.Context(), "key")
		if string(got[:n]) != want || (err == nil) != (n == len(got)) || object.Size != size {
			t.Errorf("got %q of %d bytes and %v, want %q of %d", got[:n], object.Size, err, want, size)
		}
	}
	for _, c := range []struct {
		defect defect
		want   string
		size   int64
	}{
		{defect{bitFlipped, 2, 5}, "bCd", 4}, {defect{bitFlipped, 0, 5}, "bcd", 4}, {defect{truncated, 3, 0}, "bc", 3},
		{defect{kind: removed}, "", 0},
	} {
		if err := b.Put(t.Context(), "key", bytes.NewReader([]byte("abcd")), 4, objectstore.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		expect("bcd", 4)
		b.defects.byKey.Store("key", c.defect)
		expect(c.want, c.size)
	}
}
