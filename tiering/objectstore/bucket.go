package objectstore

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
)

// Bucket is a flat, ordered map from keys to byte strings. Package objectstoretest checks the contract of its methods.
// Keys obey CheckKey. Errors are *Error, except those of List's visit; test their kind with errors.Is. An
// implementation whose transfers can be slow reports their progress with watchdog.Progress.
type Bucket interface {
	// Put stores an object of exactly size bytes, replacing one that exists. It is atomic: readers see the old object
	// or the new one. When it returns nil the object is durable; when it fails, the outcome is unknown. size is never
	// 0. body is read at most a few times, from several goroutines, and never after Put has returned.
	Put(ctx context.Context, key string, body io.ReaderAt, size int64, options PutOptions) error
	// PutIfAbsent stores a small object unless the key exists, and reports whether it did. Of any number of concurrent
	// calls, only one creates the object, provided that the store has Traits.CreatesAtomically. data should identify its
	// writer, because a retry compares the contents to recognize its own earlier success.
	PutIfAbsent(ctx context.Context, key string, data []byte) (created bool, err error)
	// Get fills dst from the given offset of the object. If it returns fewer bytes, it also returns an error, which
	// matches io.ErrUnexpectedEOF if the object ends inside the range. The bytes read are valid even on error. An empty
	// dst succeeds without a request.
	Get(ctx context.Context, key string, offset int64, dst []byte) (int, error)
	// Stat describes an object.
	Stat(ctx context.Context, key string) (ObjectInfo, error)
	// List visits the objects whose key begins with prefix (which may end inside a path component) and is greater than
	// startAfter, in the byte order of whole keys. An error from visit ends the listing and is returned as it is,
	// except fs.SkipAll, which ends it with success. visit may call the bucket.
	List(ctx context.Context, prefix, startAfter string, visit func(ObjectInfo) error) error
	// Delete removes objects. Missing keys are not an error. A versioned store may keep old versions; see Purge.
	Delete(ctx context.Context, keys ...string) error
}

// ObjectInfo describes one object.
type ObjectInfo struct {
	Key  string
	Size int64 // in bytes
	// ETag changes when the object gets other content. It is never empty, and is the same from List and Stat. It is the
	// generation in Google Cloud Storage, and the size and modification time of a file. See WithETag.
	ETag string
	// Class is the storage class or access tier. It is empty for S3's STANDARD, and if the store has none. See Archived.
	Class string
}

// PutOptions describes the object that Put writes.
type PutOptions struct {
	// CRC32C is the Castagnoli checksum of the whole object, valid if HasCRC32C is true. If the body does not match, Put
	// fails with ErrChecksum and stores nothing.
	CRC32C    uint32
	HasCRC32C bool
	// Sent, if set, reports upload progress. Each call passes the number of newly sent bytes, including bytes resent by
	// retries. It may be called concurrently, and must not block.
	Sent func(bytes int64)
	// Segment is true for a remote segment. Only such objects get the storage class named in the store's URL.
	Segment bool
	// Lifetime is how long a segment object is expected to be kept. It avoids a storage class whose minimum billed
	// storage duration is longer, even if that is the bucket's default.
	Lifetime time.Duration
}

// Operation names a request to a store in errors, metrics and faults.
type Operation string

// The operations of a Bucket, followed by maintenance operations that a Backend performs internally.
const (
	OpPut          Operation = "put"
	OpPutIfAbsent  Operation = "put-if-absent"
	OpGet          Operation = "get"
	OpStat         Operation = "stat"
	OpList         Operation = "list"
	OpDelete       Operation = "delete"
	OpCreateBucket Operation = "create-bucket"
	OpAbortUploads Operation = "abort-uploads"
)

// Castagnoli is the table for CRC32C, which processors compute in hardware.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CopyBufferBytes is the buffer size for checksumming and copying object bodies: large enough to amortize system calls,
// and small enough to stay in the CPU cache.
const CopyBufferBytes = 256 << 10

// ForEachBlock reads a range of body and passes it to visit in blocks of at most CopyBufferBytes. A block is valid only
// until visit returns.
func ForEachBlock(ctx context.Context, body io.ReaderAt, offset, size int64, visit func([]byte) error) error {
	buffer := make([]byte, min(size, CopyBufferBytes))
	for size > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		block := buffer[:min(size, int64(len(buffer)))]
		if n, err := body.ReadAt(block, offset); n < len(block) {
			if err == nil || err == io.EOF {
				err = fmt.Errorf("the body ends at byte %d, %d bytes short of its size", offset+int64(n), size-int64(n))
			}
			return err
		}
		if err := visit(block); err != nil {
			return err
		}
		watchdog.Progress(ctx)
		offset, size = offset+int64(len(block)), size-int64(len(block))
	}
	return nil
}
