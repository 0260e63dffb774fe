//go:build integration

package simulation

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// boundedRetries checks that a process stops using new upload ids while the bucket is down. Each id is an entry of the
// metadata that stays until the bucket is back.
func boundedRetries(a *actor) {
	a.equip = append(a.equip, func(n *node, dependencies *firn.Dependencies) {
		_, p := n.current()
		dependencies.Bucket = &retryCounter{
			Bucket: dependencies.Bucket, a: a, process: p,
			lastID: map[segment.Key]kafka.UUID{},
		}
	})
}

// retryCounter is a bucket that counts the uploads that were repeated under a new id since it last worked.
type retryCounter struct {
	objectstore.Bucket
	a       *actor
	process *process

	mu      sync.Mutex                 // guards the fields below
	lastID  map[segment.Key]kafka.UUID // by the key without its upload id
	retries int
}

func (c *retryCounter) Unwrap() objectstore.Bucket { return c.Bucket }

func (c *retryCounter) Get(ctx context.Context, name string, offset int64, into []byte) (int, error) {
	n, err := c.Bucket.Get(ctx, name, offset, into)
	if err == nil {
		c.reset() // compaction and merges retry while reads work, but then garbage collection can list as well
	}
	return n, err
}

func (c *retryCounter) Put(
	ctx context.Context, name string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	err := c.Bucket.Put(ctx, name, body, size, options)
	if err == nil {
		c.reset()
	} else if key, notAKey := segment.ParseKey(name); notAKey == nil && !c.process.crashed.Load() {
		c.noteFailure(key)
	}
	return err
}

func (c *retryCounter) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retries = 0
	clear(c.lastID)
}

func (c *retryCounter) noteFailure(key segment.Key) {
	// docs/internals/tiered-storage.md allows eight failures in a row. As many again are for concurrent uploads.
	const inARow = 8
	id := key.UploadID
	key.UploadID = kafka.UUID{}
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, tried := c.lastID[key]; tried && last != id {
		c.retries++
		c.a.reach(uploadRetried, 1)
	}
	c.lastID[key] = id
	if c.retries > 2*inARow {
		c.a.failf("%v has repeated %d uploads under new ids since the bucket last worked", c.process.owner, c.retries)
	}
}

// boundedResources checks that a quiet cluster needs about as many goroutines as before the faults, and little memory.
func boundedResources(a *actor) {
	const (
		goroutinesPerNode      = 170
		goroutinesPerPartition = 6
		heapPerNode            = 48 << 20 // the logs, the bucket and the ledgers are in memory too
	)
	a.on(probing, func(a *actor) {
		nodes := len(a.nodes())
		if a.has("link") {
			nodes++ // the source
		}
		a.within(2*time.Minute, "the goroutines of clients and crashed nodes end", func() error {
			bound := nodes*goroutinesPerNode + len(a.sample().partitions)*goroutinesPerPartition
			if count := runtime.NumGoroutine(); count > bound {
				return fmt.Errorf("there are %d goroutines, and the bound is %d", count, bound)
			}
			return nil
		})
		heap, bound := a.liveHeap(), uint64(nodes*heapPerNode)
		if heap > bound { // with the overlay, pools are emptied by time instead of by the garbage collector
			time.Sleep(time.Minute + time.Second)
			heap = a.liveHeap()
		}
		a.trace.logf(a.name, "%d nodes have %d goroutines and %d MiB", nodes, runtime.NumGoroutine(), heap>>20)
		if heap > bound {
			a.failf("the heap has %d MiB, and the bound is %d", heap>>20, bound>>20)
		}
	})
}

// liveHeap omits the files of the nodes' databases. Their write-ahead logs grow with the length of the run, and a
// simulated disk keeps each byte twice: as written, and as synced.
func (a *actor) liveHeap() uint64 {
	var files int64
	for _, n := range a.nodes() {
		disks, _ := n.current()
		files += bytesIn(disks.Pebble, metadataDirectory)
	}
	runtime.GC()
	runtime.GC() // the second one empties the pools
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return memory.HeapAlloc - min(2*uint64(files), memory.HeapAlloc)
}

func bytesIn(disk pebblevfs.FS, name string) (size int64) {
	if info, err := disk.Stat(name); err == nil && !info.IsDir() {
		return info.Size()
	}
	names, _ := disk.List(name) // it may have been deleted meanwhile
	for _, entry := range names {
		size += bytesIn(disk, disk.PathJoin(name, entry))
	}
	return size
}
