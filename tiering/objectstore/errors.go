package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
)

// The kinds of an *Error, for errors.Is.
var (
	// ErrNotFound means that the store itself reports that the object does not exist. It is not used for a missing bucket,
	// a missing root directory or a proxy's 404.
	ErrNotFound = errors.New("not found")
	// ErrUnavailable means a temporary failure of the store or the network. The same request may succeed later. The
	// outcome of a failed write is unknown.
	ErrUnavailable = errors.New("store unavailable")
	// ErrDenied means that the operation is not permitted, for example because of the credentials, file permissions, an
	// unusable KMS key or a store that is open read-only.
	ErrDenied = errors.New("access denied")
	// ErrArchived means that the object is in an archive storage class, and cannot be read until an operator restores it.
	ErrArchived = errors.New("object is archived")
	// ErrLocked means that the store protects the object or version from deletion, for example with S3 Object Lock.
	ErrLocked = errors.New("object is locked")
	// ErrInvalidKey means that a key breaks the rules of CheckKey, or a further rule of the backend.
	ErrInvalidKey = errors.New("invalid key")
	// ErrChanged means that an object does not have the ETag that WithETag demands.
	ErrChanged = errors.New("object has changed")
	// ErrChecksum means that an uploaded body does not match its declared checksum.
	ErrChecksum = errors.New("checksum mismatch")
)

// ErrLiftLock is a cause for an *Error of kind ErrLocked. It tells the operator how to lift an Object Lock.
var ErrLiftLock = errors.New("Object Lock protects the version: lift its legal hold, or wait until its retention ends")

// Error describes a failed request to an object store. Kind is a sentinel such as ErrNotFound or ErrUnavailable, or nil
// for any other failure. A Retrier retries only ErrUnavailable.
type Error struct {
	Operation Operation
	Bucket    string // such as s3://name, a directory or memory
	Key       string
	Status    string // an HTTP status and error code, or a short phrase such as "timeout"; also used as a metric label
	Kind      error
	Attempts  int // number of attempts that a Retrier made; 0 if no Retrier has handled the error
	Err       error
	// NeedsOperator marks a failure that may be retried, but is caused by this machine's clock or credentials. Open does
	// not treat such a failure as an outage of the store.
	NeedsOperator bool
}

// Error returns the operation, bucket, key, status and cause on one line.
func (e *Error) Error() string {
	var text strings.Builder
	text.WriteString(string(e.Operation))
	text.WriteString(" " + e.Bucket)
	if e.Key != "" {
		text.WriteString("/" + e.Key)
	}
	if e.Status != "" {
		text.WriteString(": " + e.Status)
	}
	if e.Err != nil {
		text.WriteString(": " + e.Err.Error())
	}
	return text.String()
}

// Unwrap returns Kind and Err, so that errors.Is matches both.
func (e *Error) Unwrap() []error {
	causes := make([]error, 0, 2)
	for _, cause := range []error{e.Kind, e.Err} {
		if cause != nil {
			causes = append(causes, cause)
		}
	}
	return causes
}

// StatusOf returns the Status of the *Error in err's chain, or "error" if there is none. It is used in logs and
// metrics.
func StatusOf(err error) string {
	var failure *Error
	if errors.As(err, &failure) && failure.Status != "" {
		return failure.Status
	}
	return "error"
}

// ErrMisbehaves means that the store responds, but violates its protocol.
var ErrMisbehaves = errors.New("the store does not behave like an object store")

// LocalFailure returns the *Error of a failure that has no HTTP status.
func LocalFailure(operation Operation, bucket, key string, kind, cause error) error {
	status := "failed"
	switch {
	case kind != nil:
		status = kind.Error()
	case errors.Is(cause, context.Canceled), errors.Is(cause, context.DeadlineExceeded):
		status = "cancelled"
	}
	return &Error{Operation: operation, Bucket: bucket, Key: key, Status: status, Kind: kind, Err: cause}
}

// PastEnd returns the error for a Get whose range ends at byte wanted, beyond the object's size. The error matches
// io.ErrUnexpectedEOF.
func PastEnd(bucket, key string, wanted, size int64) error {
	return &Error{Operation: OpGet, Bucket: bucket, Key: key, Status: "past the end",
		Err: fmt.Errorf("the range ends at byte %d, but the object ends at %d: %w", wanted, size, io.ErrUnexpectedEOF)}
}

// ChecksumMismatch returns the cause for an *Error of kind ErrChecksum.
func ChecksumMismatch(declared, found uint32) error {
	return fmt.Errorf("declared as %08x, but computed as %08x", declared, found)
}

// IgnoreSkipAll returns nil if err is fs.SkipAll, with which a visit callback ends a listing early, and err otherwise.
func IgnoreSkipAll(err error) error {
	if errors.Is(err, fs.SkipAll) {
		return nil
	}
	return err
}
