package lease

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// StuckAfter is how long a PUT may take to return once its context has ended.
const StuckAfter = 10 * time.Second

// Writer uploads the objects whose keys have a reserved upload id.
type Writer struct {
	Bucket objectstore.Bucket
	// DeleteLate gets the key of an object that may have been stored after its reservation expired. Garbage collection may
	// have stopped looking for it. DeleteLate may be nil.
	DeleteLate func(key string)
}

// Put uploads an object. It fails if the PUT succeeds only after its deadline, as when the process was paused, or if it
// has hung.
func (w Writer) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	ended := make(chan time.Time, 1)
	stop := context.AfterFunc(ctx, func() { ended <- time.Now() })
	err := w.Bucket.Put(ctx, key, body, size, options)
	if stop() {
		return err
	}
	overdue := err == nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded)
	if !overdue && time.Since(<-ended) < StuckAfter {
		return err
	}
	if w.DeleteLate != nil {
		w.DeleteLate(key)
	}
	return fmt.Errorf("put %s: the object store has responded too late: %w", key, ctx.Err())
}
