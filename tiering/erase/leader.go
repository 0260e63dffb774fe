package erase

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
)

const (
	// shares is the memory budget for an erasure's scans and rewrites on one node, or for a dry run, in units of
	// rewrite.ShareBytes. It allows 64 MiB of reads, and two large temporary segments.
	shares = 2
	// maxClean limits the entries of a cleanSet, to about 10 MB. Objects beyond the limit are read again in the
	// verification stage.
	maxClean = 1 << 18
)

// leaderRole reads and rewrites the remote segments of the partitions that the broker leads.
type leaderRole struct {
	*Eraser
	clean map[kafka.UUID]*cleanSet // by erasure
}

// cleanSet holds the upload ids of objects known to contain no record to erase, so that the verification stage can skip
// them.
type cleanSet struct {
	mu  sync.Mutex // guards the field below
	ids map[kafka.UUID]bool
}

func (c *cleanSet) has(id kafka.UUID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ids[id]
}

func (c *cleanSet) add(id kafka.UUID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ids) < maxClean {
		c.ids[id] = true
	}
}

func (l *leaderRole) due(img *image.Image) []*image.Erasure {
	maps.DeleteFunc(l.clean, func(id kafka.UUID, _ *cleanSet) bool {
		e, found := img.Erasure(id)
		return !found || e.Stage > image.ErasureVerifying
	})
	return slices.DeleteFunc(slices.Clone(img.Erasures), func(e *image.Erasure) bool { return len(l.led(img, e)) == 0 })
}

// led returns the partitions that this broker leads and has not finished scanning in the current stage.
func (l *leaderRole) led(img *image.Image, e *image.Erasure) []int32 {
	return slices.DeleteFunc(e.Unread(img), func(partition int32) bool {
		p, found := img.PartitionByID(partitionOf(e, partition))
		return !found || p.Leader != l.options.NodeID
	})
}

func (l *leaderRole) work(ctx context.Context, e *image.Erasure) (worst error) {
	if e.Stage == image.ErasureRewriting { // the erasure must be in a checkpoint before any record is removed
		if err := l.checkpointed(e.StageIndex, 1); err != nil {
			return err
		}
	}
	if l.clean[e.ID] == nil {
		l.clean[e.ID] = &cleanSet{ids: map[kafka.UUID]bool{}}
	}
	clean, list, room := l.clean[e.ID], l.lazyList(ctx, e), rewrite.NewRoom(shares)
	partitions := l.led(l.options.Metadata.Image(), e)
	errs := make([]error, len(partitions))
	var group errgroup.Group
	group.SetLimit(objectstore.MaxRequests)
	for i, partition := range partitions {
		group.Go(func() error {
			tp := partitionOf(e, partition)
			p := &pass{Eraser: l.Eraser, erasure: e, tp: tp, list: list, clean: clean, room: room}
			if err := p.run(ctx); err != nil {
				errs[i] = fmt.Errorf("partition %d: %w", partition, err)
			}
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	for _, err := range errs {
		worst = worse(worst, err)
	}
	return worst
}

// lazyList returns a function that loads the erasure's key list on its first call and caches the result. The function
// is safe for concurrent use.
func (r *Eraser) lazyList(ctx context.Context, e *image.Erasure) func() (*keylist.List, error) {
	load := sync.OnceValues(func() (*keylist.List, error) {
		ctx, cancel := watchdog.WithTimeout(ctx, listTimeout)
		defer cancel()
		if err := r.options.Owns(ctx); err != nil {
			return nil, err
		}
		return keylist.Load(ctx, r.options.Bucket, e.KeyList)
	})
	turn := limit.NewGate(1) // callers wait here, where they can be canceled, instead of inside load
	return func() (*keylist.List, error) {
		if err := turn.Enter(ctx); err != nil {
			return nil, err
		}
		defer turn.Leave()
		return load()
	}
}
