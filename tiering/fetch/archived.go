package fetch

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// archivedFor is the longest time that the error for an object in an archive storage class is cached. Restoring such
	// an object takes minutes to hours, while consumers retry several times a second.
	archivedFor = time.Minute
	// maxArchived bounds the remembered errors. Consumers stop at the first archived object of each partition.
	maxArchived = 4096
)

// archivedObjects wraps a bucket, and caches the errors for archived objects so that retries send no requests.
type archivedObjects struct {
	bucket segment.Getter

	mu    sync.Mutex // guards the fields below
	known map[string]error
	until time.Time // when known is cleared
}

// Get implements segment.Getter.
func (a *archivedObjects) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	a.mu.Lock()
	if a.known != nil && !time.Now().Before(a.until) {
		a.known = nil
	}
	err := a.known[key]
	a.mu.Unlock()
	if err != nil {
		return 0, err
	}
	n, err := a.bucket.Get(ctx, key, offset, dst)
	if errors.Is(err, objectstore.ErrArchived) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.known == nil {
			a.known, a.until = map[string]error{}, time.Now().Add(archivedFor)
		}
		if len(a.known) < maxArchived {
			a.known[key] = err
		}
	}
	return n, err
}
