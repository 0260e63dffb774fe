//go:build integration

package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

const shardRepaired = "a damaged shard of a checkpoint was written again"

// rottenShards damages shards of the newest checkpoint. Once the controller has restarted, the bucket must get a
// checkpoint that can be read again. The hourly check takes too long for a run.
func rottenShards(e *episode) {
	var sizes map[string]int64
	if !e.maintain() || !e.soon(func() bool { sizes = e.newestShards(); return len(sizes) > 0 }) {
		return
	}
	controller, _, err := e.runningController()
	if err != nil || !e.claim(controller) {
		return
	}
	keys := slices.Sorted(maps.Keys(sizes))
	defer e.faults.objects.restore(keys...)
	for _, i := range e.random.Perm(len(keys))[:1+e.random.IntN(len(keys))] {
		e.damageObject(keys[i], drawDefect(e.random, sizes[keys[i]]))
	}
	e.pause()
	e.endWithoutLoss(controller)
	controller.start()
	e.release(controller)
	e.persist("the newest checkpoint can be read", func() error {
		read, err := checkpoint.Read(e.ended, e.damagedBucket(), e.newestImage().ClusterID)
		if err == nil && len(read.Damaged) > 0 {
			err = fmt.Errorf("only an older one can: %s", read.Damaged[0])
		}
		return err
	})
	e.reach(shardRepaired, 1)
}

// newestShards returns the sizes of the shards that a restore would read, by key.
func (s *simulation) newestShards() map[string]int64 {
	reads := &shardReads{Bucket: s.bucket, sizes: map[string]int64{}}
	if _, err := checkpoint.Read(s.ended, reads, s.newestImage().ClusterID); err != nil {
		return nil
	}
	return reads.sizes
}

type shardReads struct {
	objectstore.Bucket

	mu    sync.Mutex // guards the field below
	sizes map[string]int64
}

func (r *shardReads) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if strings.HasSuffix(key, ".shard") {
		r.mu.Lock()
		r.sizes[key] = offset + int64(len(dst))
		r.mu.Unlock()
	}
	return r.Bucket.Get(ctx, key, offset, dst)
}
