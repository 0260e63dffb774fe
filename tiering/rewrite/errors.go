package rewrite

import (
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// classifyError classifies an error for the log cleaner, which marks a log uncleanable after a permanent error.
// Corrupt, missing and archived objects are permanent. All other errors of the object store, metastore or disk are
// transient.
func classifyError(err error) error {
	if err == nil {
		return nil
	}
	var object *segment.CorruptError
	var batch *record.CorruptError
	if manifest.IsDamaged(err) || errors.As(err, &object) || errors.As(err, &batch) || errors.Is(err, record.ErrShort) ||
		errors.Is(err, objectstore.ErrArchived) {
		return errors.New(err.Error()) // drop the Kafka error code, which would mark it as transient
	}
	return &transientError{err}
}

// confirmMissing checks whether an ErrNotFound indicates real damage. If the leader epoch or log start offset has
// changed, a later leader or retention may have removed the object legitimately, so it returns
// storage.ErrSegmentsChanged instead. Other errors are returned unchanged.
func (l *Log) confirmMissing(err error) error {
	if !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookTimeout)
	defer cancel()
	if stale := l.options.Metadata.WaitReady(ctx); stale != nil {
		return fmt.Errorf("%s; check whether the log still needs the object: %w", err.Error(), stale)
	}
	now, found := l.options.Metadata.Image().PartitionByID(l.tp)
	if !found || now.Epoch != l.epoch || now.Tier == nil || now.Tier.Start != l.start {
		return fmt.Errorf("%s: %w", err.Error(), storage.ErrSegmentsChanged)
	}
	return err
}

// noteRead passes a non-nil download error to Options.ReadFailed, and returns it.
func (r *Rewriter) noteRead(key segment.Key, err error) error {
	if err != nil && r.options.ReadFailed != nil {
		r.options.ReadFailed(key, err)
	}
	return err
}

// transientError wraps an error so that it matches kafka.KafkaStorageError, which the log cleaner treats as transient.
type transientError struct{ err error }

// Error implements error.
func (e *transientError) Error() string { return e.err.Error() }

// Unwrap returns the cause and KAFKA_STORAGE_ERROR.
func (e *transientError) Unwrap() []error { return []error{e.err, kafka.KafkaStorageError} }
