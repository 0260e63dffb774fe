package remote

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/tiering/objectstore"
)

// GetRange implements Bucket.Get for the object at a URL.
func (c *Client) GetRange(ctx context.Context, url, key string, offset int64, dst []byte) (n int, err error) {
	if err := c.CheckRead(objectstore.OpGet, c.label, key, offset); err != nil || len(dst) == 0 {
		return 0, err
	}
	end := offset + int64(len(dst))
	header, decompressed := map[string]string{"Range": fmt.Sprintf("bytes=%d-%d", offset, end-1)}, false
	request := Request{
		Operation: objectstore.OpGet, Key: key, Method: http.MethodGet, URL: url, Header: header,
		Accept: http.StatusRequestedRangeNotSatisfiable,
		Read: func(ctx context.Context, response *http.Response) error {
			if !decompressed && response.Header.Get(c.service.StoredEncoding) == "gzip" {
				decompressed = true
				return nil
			}
			etag := response.Header.Get(c.service.ETag)
			if err := objectstore.CheckETag(ctx, c.label, key, etag, Modified(response)); err != nil {
				return err
			}
			length, err := rangeLength(response, offset, end)
			for int64(n) < length && err == nil {
				var more int
				more, err = response.Body.Read(dst[n:length])
				watchdog.Progress(ctx)
				if n += more; int64(n) == length {
					return nil
				}
			}
			if err == io.EOF {
				return fmt.Errorf("the body was truncated after %d of %d bytes", n, length)
			}
			return err
		},
	}
	if err = c.Do(ctx, request); err == nil && decompressed {
		// The service decompressed the object, so ask again for the stored bytes. This header is not sent by default, because
		// it would allow a proxy to compress any object.
		header["Accept-Encoding"] = "gzip"
		err = c.Do(ctx, request)
	}
	if err == nil && n < len(dst) {
		err = objectstore.PastEnd(c.label, key, end, offset+int64(n))
	}
	return n, err
}

// Modified returns the time in a response's Last-Modified header, or the zero time.
func Modified(response *http.Response) time.Time {
	modified, _ := http.ParseTime(response.Header.Get("Last-Modified"))
	return modified
}

// rangeLength returns how many bytes of the requested range [offset, end) exist in the object, according to the
// response. It fails if the store ignored the range.
func rangeLength(response *http.Response, offset, end int64) (int64, error) {
	if response.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return 0, nil
	}
	var first, last, size int64
	header := response.Header.Get("Content-Range")
	if _, err := fmt.Sscanf(header, "bytes %d-%d/%d", &first, &last, &size); err == nil && first == offset {
		return max(0, min(end, size)-offset), nil
	}
	if header == "" && offset == 0 && response.ContentLength >= 0 && response.ContentLength <= end {
		return response.ContentLength, nil
	}
	return 0, fmt.Errorf("it ignores the requested range: %w", objectstore.ErrMisbehaves)
}

// DeleteEach implements Bucket.Delete with one request for each key, several at a time.
func (c *Client) DeleteEach(ctx context.Context, keys []string, remove func(context.Context, string) error) error {
	for _, key := range keys {
		if err := objectstore.CheckGet(objectstore.OpDelete, c.label, key, 0); err != nil {
			return err
		}
	}
	one := func(ctx context.Context, key string) (string, error) {
		attempt := objectstore.Attempt{Operation: objectstore.OpDelete, Key: key}
		return key, c.Retrier.Do(ctx, attempt, func(ctx context.Context) error { return remove(ctx, key) })
	}
	for key, err := range limit.Ordered(ctx, limit.Window[string]{Items: objectstore.MaxRequests}, limit.Each(keys), one) {
		if err != nil {
			return c.Failure(ctx, objectstore.OpDelete, key, err)
		}
	}
	return nil
}

// keysPerPage is the default page size of a listing, the same as in S3.
const keysPerPage = 1000

// PageSize returns the number of keys to request per listing page, formatted for use in a URL query.
func PageSize(ctx context.Context) string {
	return strconv.Itoa(cmp.Or(objectstore.PageSize(ctx), keysPerPage))
}

// Pager fetches one page of a listing with a single request. An empty cursor selects the first page, and next is empty
// on the last page.
type Pager[T any] func(ctx context.Context, cursor string) (entries []T, next string, err error)

// EachEntry calls visit for each entry of a listing, retrying pages that fail. An empty page does not end the listing.
// An error from visit is returned unchanged.
func EachEntry[T any](ctx context.Context, c *Client, prefix string, pager Pager[T], visit func(T) error) error {
	for cursor := ""; ; {
		var entries []T
		var next string
		err := c.Retrier.Do(ctx, objectstore.Attempt{Operation: objectstore.OpList, Key: prefix},
			func(ctx context.Context) (err error) {
				if entries, next, err = pager(ctx, cursor); err == nil && next != "" && next == cursor {
					err = fmt.Errorf("a listing repeats its continuation token: %w", objectstore.ErrMisbehaves)
				}
				return c.Failure(ctx, objectstore.OpList, prefix, err)
			})
		for i := 0; i < len(entries) && err == nil; i++ {
			err = visit(entries[i])
		}
		if cursor = next; err != nil || cursor == "" {
			return err
		}
	}
}

// Owns reports whether a listed key is below the prefix, and is one that firn could have written.
func Owns(prefix, key string) bool {
	return strings.HasPrefix(key, prefix) && objectstore.CheckKey(key) == nil
}

// Visitor is the callback that Bucket.List calls for each object.
type Visitor = func(objectstore.ObjectInfo) error

// ListInOrder implements Bucket.List on top of a back end's raw listing, list. It skips keys up to startAfter and
// what Lists rejects. Unless the store is foreign, it fails if the remaining keys are not in ascending order.
func (c *Client) ListInOrder(
	ctx context.Context, prefix, startAfter string, visit Visitor, list func(Visitor) error,
) error {
	if err := c.CheckList(prefix, startAfter); err != nil {
		return c.Failure(ctx, objectstore.OpList, prefix, err)
	}
	previous := ""
	return objectstore.IgnoreSkipAll(list(func(object objectstore.ObjectInfo) error {
		if !strings.HasPrefix(object.Key, prefix) || !c.Lists(object) || object.Key <= startAfter {
			return nil
		}
		if object.Key <= previous && !c.Foreign {
			return c.Failure(ctx, objectstore.OpList, prefix,
				fmt.Errorf("it lists %s after %s: %w", object.Key, previous, objectstore.ErrMisbehaves))
		}
		previous = object.Key
		return visit(object)
	}))
}

// Warn logs a warning with the bucket's name attached.
func (c *Client) Warn(message string, args ...any) {
	c.Logger.With("bucket", c.label).Warn(message, args...)
}

// WarnOfCopies warns about deleted data that the store may keep. It logs softDeleted, a description of the soft-deleted
// objects, unless it is empty. It then purges the old versions of the probe's objects, and warns if that fails or shows
// that versioning is enabled.
func (c *Client) WarnOfCopies(ctx context.Context, p objectstore.Probe, softDeleted string) {
	if softDeleted != "" {
		c.Warn("object store may keep copies that an erasure cannot delete", "copies", softDeleted)
	}
	if purged, err := objectstore.Purge(ctx, p.Bucket, p.Name, nil); err != nil {
		c.Warn("failed to delete old object versions: an erasure would wait until that is possible", "err", err)
	} else if purged > 0 {
		c.Warn("bucket versioning is enabled: objects that firn deletes are still billed, unless a lifecycle rule " +
			"removes noncurrent versions")
	}
}
