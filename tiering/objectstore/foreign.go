package objectstore

import (
	"context"
	"strings"
)

// OpenForeign opens a store for reading objects that other programs have written, without sending a request. Unlike in
// other stores, a key may be any text, and List visits empty objects too, in an order that may differ from byte order.
// It skips only folder markers. Writes and deletions fail with ErrDenied. A file:// store keeps the usual rules.
func OpenForeign(ctx context.Context, connect Connect, text string, deps Dependencies) (*Store, error) {
	store, err := newStore(ctx, connect, text, Setup{Dependencies: deps, ReadOnly: true, Foreign: true})
	if err != nil {
		return nil, err
	}
	store.Bucket = readOnly{store.Bucket, store.place}
	store.probed.Store(true)
	return store, nil
}

// CheckRead is CheckGet, except that it accepts any key in a foreign store.
func (s *Setup) CheckRead(operation Operation, bucket, key string, offset int64) error {
	if s.Foreign && key != "" && offset >= 0 {
		return nil
	}
	return CheckGet(operation, bucket, key, offset)
}

// CheckList validates the arguments of List.
func (s *Setup) CheckList(prefix, startAfter string) error {
	if s.Foreign {
		return nil
	}
	return CheckPrintable(prefix + startAfter)
}

// Lists reports whether List visits an object. Unless the store is foreign, it skips the objects that firn cannot have
// written: empty ones, and those with invalid keys.
func (s *Setup) Lists(object ObjectInfo) bool {
	if s.Foreign {
		return !strings.HasSuffix(object.Key, "/") && !strings.HasSuffix(object.Key, "_$folder$")
	}
	return object.Size > 0 && CheckKey(object.Key) == nil
}
