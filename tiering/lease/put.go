package lease

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// StuckAfter is how long a PUT may take to return once its context has ended.
const StuckAfter = 10 * time.Second

// deleteTimeout bounds the deletion of a late object, for which a shutdown may wait.
const deleteTimeout = 10 * time.Second

// Writer uploads the objects whose keys have a reserved upload id.
type Writer struct {
	Bucket objectstore.Bucket
	Logger *slog.Logger
}

// Put uploads an object. If the store may have accepted it after ctx had ended, as when the process was paused, Put
// deletes the object and fails. The reservation may have expired by then, and garbage collection would never find it.
func (w Writer) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	ended := make(chan time.Time, 1)
	stop := context.AfterFunc(ctx, func() { ended <- time.Now() })
	err := w.Bucket.Put(ctx, key, body, size, options)
	if stop() || err != nil && time.Since(<-ended) < StuckAfter {
		return err
	}
	deleting, cancel := context.WithTimeout(context.WithoutCancel(ctx), deleteTimeout)
	defer cancel()
	if err := w.Bucket.Delete(deleting, key); err != nil {
		w.Logger.Warn("abandoned upload may have left an object in the bucket", "key", key, "err", err)
	}
	return fmt.Errorf("put %s: the object store has responded too late: %w", key, ctx.Err())
}
