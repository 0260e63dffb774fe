package checkpoint

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// lackingBucket lists a key that it cannot read.
type lackingBucket struct {
	objectstore.Bucket
	key string
}

func (b lackingBucket) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if key == b.key {
		return 0, objectstore.ErrNotFound
	}
	return b.Bucket.Get(ctx, key, offset, dst)
}

// twoBuckets returns the bucket after a first checkpoint, and after so many more that the first was deleted.
func twoBuckets(w *world) (early, late *objectstore.Memory) {
	topic := w.createTopic(0x20, "events", 1)
	w.begin()
	for i := range int64(2 * kept) {
		w.commit(topic, 0, entry(10*i, 10*i+10, 0))
		w.pass(w.interval + time.Second)
		if i == 0 {
			early = w.bucket.Clone()
		}
	}
	return early, w.bucket.Clone()
}

// lateReader sees one bucket until it reads an object with a prefix, and another from then on.
type lateReader struct {
	objectstore.Bucket // the later one

	prefix string
	mu     sync.Mutex // guards early
	early  objectstore.Bucket
}

func (b *lateReader) current(reading string) objectstore.Bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	if strings.HasPrefix(reading, b.prefix) {
		b.early = b.Bucket
	}
	return b.early
}

func (b *lateReader) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	return b.current(key).Get(ctx, key, offset, dst)
}

func (b *lateReader) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return b.current("").List(ctx, prefix, after, visit)
}

func TestAReaderThatNewCheckpointsOvertakeReadsTheNewest(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		early, late := twoBuckets(w)
		for _, prefix := range []string{rootPrefix(ours), shardPrefix(ours)} {
			read, err := Read(t.Context(), &lateReader{Bucket: late, early: early, prefix: prefix}, ours)
			if err != nil || read.Topics[0].Partitions[0].End != 20*kept || read.Damaged != nil {
				t.Errorf("overtaken at %s: %+v, %v", prefix, read, err)
			}
		}
	})
}

func TestACheckpointThatIsListedButMissingIsSkipped(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		_, late := twoBuckets(w)
		newest := w.writer.newest().Key()
		read, err := Read(t.Context(), lackingBucket{late, newest}, ours)
		must(t, err)
		if end := read.Topics[0].Partitions[0].End; end != 20*kept-10 || len(read.Damaged) != 1 ||
			read.Damaged[0] != newest+" is listed but missing" {
			t.Errorf("end %d, damaged %v", end, read.Damaged)
		}
	})
}

func TestAWriterReportsNoDeletedCheckpointAsCorrupt(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		early, late := twoBuckets(w)
		w.end()
		first, err := Read(t.Context(), early, ours)
		must(t, err)
		var log strings.Builder
		options := w.writer.options
		options.Logger, options.Bucket = slog.New(slog.NewTextHandler(&log, nil)), early
		writer := NewWriter(options)
		must(t, writer.found(t.Context(), command.CheckpointID{Index: first.Root.Index, ID: first.Root.ID}))

		writer.options.Bucket = &lateReader{Bucket: late, early: early, prefix: rootPrefix(ours)}
		must(t, writer.load(t.Context()))   // as a new controller
		_, err = writer.listed(t.Context()) // as a broker whose metadata is behind
		must(t, err)
		if log.Len() > 0 {
			t.Errorf("logged %s", &log)
		}
	})
}
