package simulation

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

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
		dependencies.Bucket = &retryCounter{Bucket: dependencies.Bucket, a: a, process: p}
	})
}

// retryCounter is a bucket that counts the uploads that have failed since the last write that succeeded.
type retryCounter struct {
	objectstore.Bucket
	a       *actor
	process *process

	mu         sync.Mutex // guards the fields below
	uploads    map[kafka.UUID]bool
	partitions map[kafka.TopicIDPartition]bool
}

func (c *retryCounter) Put(
	ctx context.Context, name string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	// docs/architecture.md allows eight failures in a row, and each partition may have four uploads in progress by then.
	const inARow, ahead = 8, 4
	err := c.Bucket.Put(ctx, name, body, size, options)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil || c.uploads == nil {
		c.uploads, c.partitions = map[kafka.UUID]bool{}, map[kafka.TopicIDPartition]bool{}
	}
	key, notAKey := segment.ParseKey(name)
	if err == nil || notAKey != nil || c.process.crashed.Load() {
		return err
	}
	c.uploads[key.UploadID], c.partitions[key.Partition] = true, true
	if len(c.uploads) > inARow+ahead*len(c.partitions) {
		c.a.failf("%v has used %d upload ids for %d partitions since the bucket last accepted a write", c.process.owner,
			len(c.uploads), len(c.partitions))
	}
	if len(c.uploads) >= inARow {
		c.a.reach(uploadsPaused, 1)
	}
	return err
}

// boundedResources checks that a quiet cluster needs about as many goroutines as before the faults, and little memory.
func boundedResources(a *actor) {
	const (
		goroutinesPerNode      = 170
		goroutinesPerPartition = 6
		heapPerNode            = 48 << 20 // the disks and the bucket are in memory too
	)
	a.on(probing, func(a *actor) {
		nodes := len(a.nodes())
		a.within(2*time.Minute, "the goroutines of clients and crashed nodes end", func() error {
			bound := nodes*goroutinesPerNode + len(a.sample().partitions)*goroutinesPerPartition
			if count := runtime.NumGoroutine(); count > bound {
				return fmt.Errorf("there are %d goroutines, and the bound is %d", count, bound)
			}
			return nil
		})
		runtime.GC()
		runtime.GC() // the second one empties the pools
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		a.trace.logf(a.name, "%d nodes have %d goroutines and %d MiB", nodes, runtime.NumGoroutine(), memory.HeapAlloc>>20)
		if bound := uint64(nodes * heapPerNode); memory.HeapAlloc > bound {
			a.failf("the heap has %d MiB, and the bound is %d", memory.HeapAlloc>>20, bound>>20)
		}
	})
}
