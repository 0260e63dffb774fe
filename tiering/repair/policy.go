package repair

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// replacement describes a replica's batches that are about to replace a damaged object.
type replacement struct {
	old  command.Summary
	from int64 // the first offset of the replica's batches
	size int64
	// The offsets up to which the replica and the bucket are compacted.
	replicaCleaned, remoteCleaned int64
	erasures                      []image.ErasureStage // the stages of the erasures that overlap these offsets
}

var (
	errErased        = errors.New("the local segments may have erased records")
	errLessCompacted = errors.New("the replica must first be compacted as far as the bucket")
	errOtherRecords  = errors.New("the replica has other records than the object had")
)

// check returns nil if the replacement neither loses records nor brings back erased or compacted ones.
func (r replacement) check() error {
	// Up to ErasureDropping a replacement is safe, because the erasure will still scan all new objects and rewrite those
	// with matching records.
	if len(r.erasures) > 0 && slices.Max(r.erasures) > image.ErasureDropping {
		return errErased
	}
	// The real size of a placeholder's records is unknown.
	whole, hadLost := r.from == r.old.BaseOffset, r.old.IsPlaceholder() || r.old.Flags&command.HasLostOffsets != 0
	switch {
	case hadLost && r.size <= r.old.DataBytes:
		// Reject a replacement that recovers nothing: it would turn offsets marked as lost into an ordinary gap.
	case whole && r.size == r.old.DataBytes:
		return nil
	case r.remoteCleaned > max(r.from, r.replicaCleaned):
		// The replacement would bring back outdated values. The cleaner would not remove them again, so they would outlast
		// their tombstones.
		return errLessCompacted
	case !whole, hadLost, r.replicaCleaned > r.from, len(r.erasures) > 0:
		return nil
	}
	return fmt.Errorf("%w: %d bytes instead of %d", errOtherRecords, r.size, r.old.DataBytes)
}
