package fetch

import (
	"context"
	"math"
	"sync/atomic"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// limitedBucket limits concurrent Get requests to remote.log.reader.threads, if that setting is set.
type limitedBucket struct {
	bucket  segment.Getter
	limiter *objectstore.Limiter // counts requests even while there is no limit, because one may be set at any time
	limit   atomic.Int64         // 0 means no limit
}

func newLimitedBucket(bucket segment.Getter, requests int) *limitedBucket {
	b := &limitedBucket{bucket: bucket, limiter: objectstore.NewFixedLimiter(requests)}
	b.setLimit(requests)
	return b
}

func (b *limitedBucket) setLimit(requests int) {
	b.limit.Store(int64(max(requests, 0)))
	if requests <= 0 {
		requests = math.MaxInt32
	}
	b.limiter.SetLimit(requests)
}

// requests returns how many requests one flow can have in flight.
func (b *limitedBucket) requests() int {
	if limit := int(b.limit.Load()); limit > 0 {
		return min(limit, objectstore.MaxRequests)
	}
	return objectstore.MaxRequests
}

// Get implements segment.Getter.
func (b *limitedBucket) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	slot, err := b.limiter.Acquire(ctx)
	if err != nil {
		return 0, err
	}
	defer slot.Release()
	if b.limit.Load() > 0 {
		ctx = objectstore.WithoutRepeats(ctx)
	}
	return b.bucket.Get(ctx, key, offset, dst)
}
