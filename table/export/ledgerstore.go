package export

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

// removedDocument replaces a document in a store that does not allow deletions, such as S3 Tables.
const removedDocument = "null"

var errDamaged = errors.New("corrupt")

// isUnsupported reports whether the store or the credentials do not allow a kind of request.
func isUnsupported(err error) bool {
	failure, ok := errors.AsType[*objectstore.Error](err)
	return errors.Is(err, objectstore.ErrDenied) ||
		ok && (strings.HasPrefix(failure.Status, "405") || strings.HasPrefix(failure.Status, "501"))
}

func (l Ledger) get(ctx context.Context, key string) ([]byte, error) {
	info, err := l.Bucket.Stat(ctx, key)
	data := make([]byte, min(info.Size, maxDocumentBytes))
	if err == nil {
		_, err = l.Bucket.Get(ctx, key, 0, data)
	}
	return data, err
}

func (l Ledger) read(ctx context.Context, key string, into any) (found bool, err error) {
	data, err := l.get(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	if err != nil || isRemoved(key, data) {
		return false, err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return false, fmt.Errorf("%s in the destination is %w: %w", key, errDamaged, err)
	}
	return true, nil
}

func (l Ledger) write(ctx context.Context, key string, document any) error {
	data, err := json.Marshal(document)
	if err != nil {
		return err
	}
	return l.Bucket.Put(ctx, key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
}

// create writes a document unless the key exists. A removedDocument counts as absent, and two runs may both succeed in
// replacing it. That is safe: the lock of Ledger.Alone only prevents duplicate work, and a table commits only one plan
// at each export position.
func (l Ledger) create(ctx context.Context, key string, document any) (created bool, err error) {
	data, err := json.Marshal(document)
	if err != nil {
		return false, err
	}
	if created, err = l.Bucket.PutIfAbsent(ctx, key, data); created || err != nil {
		return created, err
	}
	if existing, err := l.get(ctx, key); err == nil && isRemoved(key, existing) {
		return true, l.write(ctx, key, document)
	}
	return false, nil
}

// remove deletes a document. If the store does not allow deletion, it overwrites the document with removedDocument.
func (l Ledger) remove(ctx context.Context, key string) error {
	err := l.Bucket.Delete(ctx, key)
	if isUnsupported(err) {
		return l.write(ctx, key, json.RawMessage(removedDocument))
	}
	return err
}

func isRemoved(key string, data []byte) bool {
	return string(data) == removedDocument && (key == claimKey || strings.HasPrefix(key, openPlanPrefix))
}
