package objectstore

import (
	"context"
	"errors"
	"strings"
)

// MayBeArchived reports whether the object's storage class needs a thaw before a read. A thawed object keeps its class,
// so only Archived can tell. The class ARCHIVE of Google Cloud Storage needs no thaw.
func (o *ObjectInfo) MayBeArchived() bool {
	return o.Class == "GLACIER" || o.Class == "DEEP_ARCHIVE" || strings.HasSuffix(o.Class, "Archive")
}

// Archived reports whether a listed object cannot be read until it is thawed. It reads one byte if the storage class
// suggests that, and sends no request otherwise. An object that was deleted since the listing is not archived.
func Archived(ctx context.Context, bucket Bucket, object ObjectInfo) (bool, error) {
	if !object.MayBeArchived() {
		return false, nil
	}
	switch _, err := bucket.Get(ctx, object.Key, 0, make([]byte, min(object.Size, 1))); {
	case errors.Is(err, ErrArchived):
		return true, nil
	case errors.Is(err, ErrNotFound):
		return false, nil
	default:
		return false, err
	}
}
