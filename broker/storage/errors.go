package storage

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// ErrNotLocal means that an offset must be read from a remote segment, usually because it is between the log start
// offset and the local log start offset. It is never returned to clients.
var ErrNotLocal = errors.New("the offset is not on the local disk")

// errSegmentRemoved means that a segment was removed between its lookup and its use. The caller repeats the lookup.
var errSegmentRemoved = errors.New("segment removed")

// errIndexMismatch means that an index does not match the segment's batches, and must be rebuilt.
var errIndexMismatch = errors.New("the offset index does not match the log")

// CorruptError describes corruption at a position in a log file. Clients see it as KAFKA_STORAGE_ERROR.
type CorruptError struct {
	File     string
	Position int64
	Err      error
	// Start and EndOffset are the segment's flushed offsets from Position on. They are set only if recovery has found the
	// corruption.
	Start, EndOffset int64
}

// Error prints file, position and reason.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s is corrupt at position %d: %v", e.File, e.Position, e.Err)
}

// Unwrap returns KAFKA_STORAGE_ERROR and the cause. The code comes first so that it takes precedence over a code in the
// cause, such as CORRUPT_MESSAGE.
func (e *CorruptError) Unwrap() []error { return []error{kafka.KafkaStorageError, e.Err} }

// MissingError means that a log lacks flushed offsets, because files were lost or removed manually.
type MissingError struct {
	PartitionDir string
	Start        int64
	EndOffset    int64
}

// Error names the partition directory and the missing offsets.
func (e *MissingError) Error() string {
	return fmt.Sprintf("%s is missing the flushed offsets [%d, %d)", e.PartitionDir, e.Start, e.EndOffset)
}

// Unwrap returns the Kafka error code.
func (e *MissingError) Unwrap() error { return kafka.KafkaStorageError }

// storageError wraps a disk error with the failed operation and KAFKA_STORAGE_ERROR.
func storageError(doing string, err error) error {
	if errors.Is(err, kafka.KafkaStorageError) {
		return fmt.Errorf("%s: %w", doing, err)
	}
	return fmt.Errorf("%s: %w: %w", doing, kafka.KafkaStorageError, err)
}

// ErrNoSpace means that an append, or a copy of a log's files, was rejected because a disk is nearly full. The
// operation can succeed again once there is space.
var ErrNoSpace = fmt.Errorf("the disk is nearly full: %w", kafka.KafkaStorageError)
