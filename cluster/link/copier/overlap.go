package copier

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
)

// errInsideBatch means that the local log ends inside a batch of the source. That happens if the source is itself a
// copy, which lost the batch and later copied it again, while this log skipped some of the batch's offsets as a gap.
// After a new comparison, only the rest of the batch is appended.

var errInsideBatch = errors.New("the copy ends inside a batch of the source")

// trimOverlap trims the first fetched batch if the local log ends inside it, having skipped its first offsets as a gap.
// The first time that it sees the overlap, it returns errInsideBatch instead, so that a new comparison confirms the
// gap.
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

// spans reports whether offset lies inside a batch, above its base offset, and the batch has a valid CRC.
func spans(batch record.Batch, offset int64) bool {
	return batch.BaseOffset() < offset && offset < batch.NextOffset() && batch.VerifyCRC() == nil
}

// likeWitness trims the source's batch theirs as trimOverlap would have, so that it can be compared with the local
// batch ours.
func likeWitness(ours, theirs record.Batch) record.Batch {
	if ours.Count() > 0 && ours.LastOffset() == theirs.LastOffset() && spans(theirs, ours.BaseOffset()) {
		if trimmed, err := theirs.From(ours.BaseOffset()); err == nil {
			return trimmed
		}
	}
	return theirs
}
