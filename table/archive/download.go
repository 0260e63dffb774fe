package archive

import (
	"context"
	"errors"
	"io"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// blockBytes is the largest request. At 30 ms a request and 80 MB/s a connection, each one in flight adds 24 MB/s.
	blockBytes = 1 << 20
	// tailBytes is how much of an object's end is fetched at once, because Parquet and zip files are read from there.
	tailBytes = 64 << 10
)

// download is one request for a range of an object.
type download struct {
	start, end int64
	early      bool          // true if FetchAhead made the request
	done       chan struct{} // closed when the fields below are set
	data       []byte
	err        error
}

func newDownload(start, end int64) *download {
	return &download{start: start, end: end, done: make(chan struct{})}
}

// IsArchived reports whether a read has failed because the object's storage class needs a thaw.
func IsArchived(err error) bool { return errors.Is(err, objectstore.ErrArchived) }

// run fetches the range, with the store's retries.
func (d *download) run(ctx context.Context, f *File) {
	defer close(d.done)
	ctx = objectstore.WithETag(ctx, f.ETag)
	if f.Size <= blockBytes { // FetchAhead is so many small objects ahead that a slow response needs no second request
		ctx = objectstore.WithoutRepeats(ctx)
	}
	data := make([]byte, d.end-d.start)
	switch _, err := f.bucket.store.Get(ctx, f.key(), d.start, data); {
	case err == nil:
		d.data = data
	case errors.Is(err, objectstore.ErrChanged), errors.Is(err, io.ErrUnexpectedEOF):
		d.err = f.changed("replaced")
	case errors.Is(err, objectstore.ErrNotFound):
		d.err = f.changed("deleted")
	default:
		d.err = f.bucket.explain(err, "read the object")
	}
}
