package restore_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"runtime"
	"sort"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

// madeUpHistory is a store that takes 30 ms for a request or a page, and serves objectstore.MaxRequests at a time. It
// lists the segments of each partition without having them, except for the last.
type madeUpHistory struct {
	objectstore.Bucket
	last     map[string]madeUpPartition // by the prefix of its segments
	slots    chan struct{}
	requests atomic.Int64
}

type madeUpPartition struct {
	tp   kafka.TopicIDPartition
	last command.SegmentEntry
}

func (p *madeUpPartition) entry(i int) command.SegmentEntry {
	entry := p.last
	if base := int64(10 * i); base < entry.BaseOffset {
		entry.BaseOffset, entry.EndOffset = base, base+10
		binary.BigEndian.PutUint64(entry.UploadID[:], uint64(i))
	}
	return entry
}

func makeUpHistory(t *testing.T, partitions, segments int) *madeUpHistory {
	c := newCluster(t)
	h := &madeUpHistory{
		Bucket: c.bucket, last: map[string]madeUpPartition{}, slots: make(chan struct{}, objectstore.MaxRequests),
	}
	topic := c.topic("events", partitions, true)
	for i := range int32(partitions) {
		p := madeUpPartition{tp: kafka.TopicIDPartition{ID: topic.ID, Partition: i}}
		p.last, _ = c.upload(topic, i, int64(10*(segments-1)), int64(10*segments), nil)
		h.last[segment.KindPrefix(old, p.tp, segment.KindSegment)] = p
		var items []command.Item
		for j := range segments {
			if items = append(items, p.entry(j)); len(items) == 128 {
				c.commit(topic, i, c.seal(topic, i, items[:64]...))
				items = items[64:]
			}
		}
		c.commit(topic, i, items...)
	}
	c.checkpoint()
	return h
}

func (h *madeUpHistory) wait() {
	h.requests.Add(1)
	h.slots <- struct{}{}
	time.Sleep(30 * time.Millisecond)
	<-h.slots
}

func (h *madeUpHistory) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	h.wait()
	return h.Bucket.Get(ctx, key, offset, dst)
}

func (h *madeUpHistory) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	h.wait()
	p, found := h.last[prefix]
	if !found {
		return h.Bucket.List(ctx, prefix, after, visit)
	}
	key := func(i int) string { return segment.KeyOf(old, p.tp, p.entry(i)).String() }
	count := int(p.last.EndOffset / 10)
	first := sort.Search(count, func(i int) bool { return key(i) > after })
	for i := first; i < count; i++ {
		if i > first && (i-first)%1000 == 0 {
			h.wait()
		}
		if err := visit(objectstore.ObjectInfo{Key: key(i), Size: p.last.ObjectBytes}); errors.Is(err, fs.SkipAll) {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// measureCheck returns the fake time that the check adds to the plans of a restore, and the largest heap that it saw.
// The heap includes the store's manifest objects.
func measureCheck(t *testing.T, partitions, segments int) (added time.Duration, heapBytes uint64) {
	synctest.Test(t, func(t *testing.T) {
		h := makeUpHistory(t, partitions, segments)
		plans := func(check *restore.Checker) (time.Duration, int64) {
			begun, before := time.Now(), h.requests.Load()
			for range 2 { // a restore plans again after converting the backup
				plan, err := restore.MakePlan(t.Context(), restore.Options{Bucket: h, Cluster: old, Check: check})
				must(t, err)
				for _, p := range plan.Topics[0].Partitions {
					if len(p.Damaged) > 0 || p.Unchecked != "" {
						t.Fatal(p.Damaged, p.Unchecked)
					}
				}
			}
			return time.Since(begun), h.requests.Load() - before
		}
		without, fewer := plans(nil)
		reports := 0
		with, requests := plans(restore.NewChecker(func(done, total int) {
			reports++
			if done%(total/20) == 1 {
				var memory runtime.MemStats
				runtime.ReadMemStats(&memory)
				heapBytes = max(heapBytes, memory.HeapInuse+memory.StackInuse)
			}
		}))
		added = with - without
		t.Logf("the check adds %v and %d requests; the heap reaches %d MiB", added, requests-fewer, heapBytes>>20)
		if reports != partitions {
			t.Errorf("%d reports of progress", reports)
		}
	})
	return added, heapBytes
}

func TestCheckOfSmallPartitionsAddsAtMostASecond(t *testing.T) {
	if added, _ := measureCheck(t, 500, 20); added > time.Second {
		t.Errorf("the check adds %v", added)
	}
}
