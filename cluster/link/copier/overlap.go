package copier

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
)

// A copy can end a gap inside a batch, if its source is a copy that has lost that batch and later gets it again. It
// then takes only the rest of the batch.

var errInsideBatch = errors.New("the copy ends inside a batch of the source")

// trimOverlap removes the offsets that the log has skipped from the first batch of a response.
func (s *stream) trimOverlap(records []byte) ([]byte, error) {
	end := s.Local.EndOffset()
	first, rest, err := record.Next(records)
	if err != nil || !spans(first, end) || s.Local.LogStartOffset() == end && s.Local.LocalLogStartOffset() == end {
		return records, nil //nolint:nilerr // append reports a corrupt batch, and an empty log takes the whole batch
	}
	if s.overlapAt.Swap(end) != end {
		return nil, errInsideBatch // the next comparison reads the last batch, which may be in the bucket
	}
	if !s.endsInGap || end != s.common {
		return records, nil
	}
	trimmed, err := first.From(end)
	if err != nil {
		return nil, fmt.Errorf("split the batch at offset %d: %w", first.BaseOffset(), err)
	}
	return slices.Concat([]byte(trimmed), rest), nil
}

// spans reports whether an intact batch has offsets both below an offset and from it on.
func spans(batch record.Batch, offset int64) bool {
	return batch.BaseOffset() < offset && offset < batch.NextOffset() && batch.VerifyCRC() == nil
}

// likeWitness returns a batch of the source as trimOverlap would have stored it in the place of a local one.
func likeWitness(ours, theirs record.Batch) record.Batch {
	if ours.Count() > 0 && ours.LastOffset() == theirs.LastOffset() && spans(theirs, ours.BaseOffset()) {
		if trimmed, err := theirs.From(ours.BaseOffset()); err == nil {
			return trimmed
		}
	}
	return theirs
}
