package record

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// ErrNotOneBatch means that a producer's data for a partition is not exactly one record batch of format version 2.
var ErrNotOneBatch = errors.New("the data of a partition must be exactly one record batch of format version 2")

// maxRecordErrors limits the record errors reported for a batch. A batch may hold a million records, so an error for
// each could make the response far larger than the request.
const maxRecordErrors = 100

// RecordError describes why one record of a batch was rejected.
type RecordError struct {
	BatchIndex int32 // the record's index in its batch, from 0
	Message    string
}

// InvalidRecordsError rejects a whole batch and lists its invalid records.
type InvalidRecordsError struct {
	Code         kafka.Errno // InvalidRecord or InvalidTimestamp
	RecordErrors []RecordError
	Total        int // number of invalid records; RecordErrors may list fewer
}

// Error describes the first invalid record, for the producer to show to its user.
func (e *InvalidRecordsError) Error() string {
	first := e.RecordErrors[0]
	if e.Total == 1 {
		return fmt.Sprintf("record %d was rejected: %s", first.BatchIndex, first.Message)
	}
	return fmt.Sprintf("%d records were rejected; the first is record %d: %s", e.Total, first.BatchIndex, first.Message)
}

// Unwrap returns the Kafka error code.
func (e *InvalidRecordsError) Unwrap() error { return e.Code }

// invalid returns an INVALID_RECORD error for a whole batch.
func invalid(format string, args ...any) error {
	return rejected(kafka.InvalidRecord, format, args...)
}

// rejected returns an error with a Kafka code and a formatted message.
func rejected(code kafka.Errno, format string, args ...any) error {
	return fmt.Errorf("%w (%w)", code, fmt.Errorf(format, args...))
}
