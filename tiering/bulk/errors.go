package bulk

import (
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// GoneError reports that an object of the snapshot has been deleted, because it was not pinned or the pin expired. The
// partition's records were delivered up to, but not including, Next. The caller may take a new snapshot and resume at
// Next, since compaction replaces the objects that it deletes.
type GoneError struct {
	Partition int32
	Next      int64 // first undelivered offset
	Key       string
	Err       error
}

// Error names the object and the offset at which to resume.
func (e *GoneError) Error() string {
	return fmt.Sprintf("partition %d from offset %d: object %s is missing", e.Partition, e.Next, e.Key)
}

// Unwrap returns the object store's error.
func (e *GoneError) Unwrap() error { return e.Err }

// DamagedError reports a corrupt object, or offsets whose records were lost (segment.LostError). The partition's
// records were delivered up to, but not including, Next.
type DamagedError struct {
	Partition int32
	Next      int64 // first undelivered offset
	Key       string
	Err       error // the cause, such as a *segment.CorruptError or *segment.LostError
}

// Error names the partition, the offset, the object and the cause.
func (e *DamagedError) Error() string {
	return fmt.Sprintf("partition %d from offset %d: object %s is corrupt: %s", e.Partition, e.Next, e.Key, e.Err)
}

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Err }

// place locates a read failure: the partition, the first undelivered offset and the object key.
type place struct {
	partition int32
	next      int64
	key       string
}

// classifyError wraps err with the resume position, as a *GoneError or *DamagedError where one applies.
func classifyError(at place, err error) error {
	var batch *record.CorruptError
	var lost *segment.LostError
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return &GoneError{Partition: at.partition, Next: at.next, Key: at.key, Err: err}
	case segment.IsCorrupt(err), manifest.IsCorrupt(err), errors.As(err, &batch), errors.Is(err, io.ErrUnexpectedEOF),
		errors.As(err, &lost):
		return &DamagedError{Partition: at.partition, Next: at.next, Key: at.key, Err: err}
	}
	return fmt.Errorf("partition %d from offset %d: %w", at.partition, at.next, err)
}
