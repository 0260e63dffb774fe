package objectstore

import (
	"context"
	"errors"
	"io/fs"
	"strconv"
	"strings"
	"time"
)

// timeMark begins an ETag that stands in for a missing one, and consists of the object's modification time.
const timeMark = "@"

// ETag returns the ObjectInfo.ETag for what a store reports about an object. Stores quote a tag in some responses but
// not in others. A gateway to a file system may have no tag for a file that it did not write, so the modification time
// stands in, in the whole seconds of an HTTP header.
func ETag(tag string, modified time.Time) string {
	if tag = strings.Trim(strings.TrimPrefix(tag, "W/"), `"`); tag != "" {
		return tag
	}
	return timeMark + strconv.FormatInt(modified.Unix(), 10)
}

// FileETag returns the ObjectInfo.ETag of a file: its size and modification time.
func FileETag(info fs.FileInfo) string {
	return strconv.FormatInt(info.Size(), 10) + "-" + strconv.FormatInt(info.ModTime().UnixNano(), 10)
}

type etagKey struct{}

// WithETag returns a context in which Get fails with ErrChanged, instead of delivering bytes, if the object no longer
// has the given ObjectInfo.ETag. The check needs no extra request.
func WithETag(ctx context.Context, etag string) context.Context {
	return context.WithValue(ctx, etagKey{}, etag)
}

var errReplaced = errors.New("the object has been replaced")

// CheckETag implements WithETag for a backend. tag and modified come from the response to a Get. A response that lacks
// the one that is needed passes.
func CheckETag(ctx context.Context, bucket, key, tag string, modified time.Time) error {
	want, _ := ctx.Value(etagKey{}).(string)
	known := tag != ""
	if strings.HasPrefix(want, timeMark) {
		tag, known = "", !modified.IsZero()
	}
	if want == "" || !known || ETag(tag, modified) == want {
		return nil
	}
	return LocalFailure(OpGet, bucket, key, ErrChanged, errReplaced)
}
