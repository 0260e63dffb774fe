package gc

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// withRemoved returns a controller's metadata with removed segments. removedMs tells when each was removed.
func withRemoved(pieces int, removedMs func(i int) int64) *view {
	node := knows(1)
	node.term.Store(1)
	node.garbage = make([]command.Garbage, pieces)
	for i := range node.garbage {
		node.garbage[i] = removed(first, 0, removedMs(i))
		node.garbage[i].UploadID = kafka.UUID{1, byte(i >> 8), byte(i)}
	}
	return node
}

// The first piece of each page is due, and the others are within their grace time.
func TestALongListIsCollectedInPages(t *testing.T) {
	const pieces = 2*pageSize + 1
	node, bucket := withRemoved(pieces, func(i int) int64 { return int64(i%pageSize) * time.Hour.Milliseconds() }),
		objectstore.NewMemory()
	c := node.collector(1, bucket)
	for i := 0; i < pieces; i += pageSize {
		key, _ := c.keyOf(node.image, node.garbage[i])
		if err := bucket.Put(t.Context(), key, strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	var before int64
	c.options.ObjectDeleted = func(string) {
		if held := node.read.Load() - before; held > pageSize+1 {
			t.Errorf("%d pieces were read at once", held)
		}
		before = node.read.Load()
	}
	due, err := c.round(t.Context())
	if left := stored(t, bucket); err != nil || due > grace || len(left) > 0 || node.collected.Load() != 3 {
		t.Errorf("%d pieces were collected, %v are left, and the next is due in %v: %v", node.collected.Load(), left, due, err)
	}
	if waits := c.Status().Waits; waits != (Waits{Grace: pieces - 3, Due: 3}) || node.read.Load() > pieces+2 {
		t.Errorf("%+v after reading %d pieces", waits, node.read.Load())
	}

	c.options.Claim, c.options.ObjectDeleted = lostClaim{}, nil
	c.setWaits(Waits{})
	if _, err := c.round(t.Context()); err == nil || c.Status().Waits != (Waits{Grace: pieces - 3, Due: 3}) {
		t.Errorf("a round that cannot delete counts %+v: %v", c.Status().Waits, err)
	}
}

type lostClaim struct{}

func (lostClaim) Check(context.Context) error { return objectstore.ErrDenied }

// Retention wakes the collector for each partition whose log start offset moves.
func TestALongListIsNotReadForEveryChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces = 4000
		node := withRemoved(pieces, func(int) int64 { return time.Hour.Milliseconds() })
		c := node.collector(1, objectstore.NewMemory())
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { c.Run(ctx) })
		for range 95 {
			c.Wake()
			time.Sleep(100 * time.Millisecond)
		}
		cancel()
		running.Wait()
		if rounds := node.read.Load() / pieces; rounds != 10 {
			t.Errorf("the list was read %d times, want once a second", rounds)
		}
	})
}
