package erase

import (
	"context"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// An operator accepts the loss of corrupt records by erasing their offsets, which then become an ordinary gap in the
// log.

// withoutListed returns the lost offset ranges minus the offsets that the erasure lists. It calls match with the list
// index of each offset that it removes.
func (t *target) withoutListed(ranges []segment.Lost, match func(entry int)) (rest []segment.Lost) {
	if !t.list.ByOffset() {
		return ranges
	}
	var split func(from, to int64)
	split = func(from, to int64) {
		listed, last := from < t.covered.End && t.list.MayMatch(t.partition, from, to), len(rest)-1
		switch {
		case listed && to-from == 1:
			entry, _ := t.list.Find(t.partition, from, nil)
			match(entry)
		case listed:
			split(from, from+(to-from)/2)
			split(from+(to-from)/2, to)
		case last >= 0 && rest[last].EndOffset == from:
			rest[last].EndOffset = to
		default:
			rest = append(rest, segment.Lost{BaseOffset: from, EndOffset: to})
		}
	}
	for _, lost := range ranges {
		split(lost.BaseOffset, lost.EndOffset)
	}
	return rest
}

// visitLost calls match with the list index of each offset to erase that the remote segment records as lost.
func (t *target) visitLost(ctx context.Context, tree *manifest.Tree, entry command.SegmentEntry,
	match func(entry int),
) error {
	if !t.list.ByOffset() || !manifest.HasLost(entry) {
		return nil
	}
	ranges, err := tree.Lost(ctx, entry.BaseOffset, entry.EndOffset)
	t.withoutListed(ranges, match)
	return err
}

// StillLost implements rewrite.Filter.
func (f *filter) StillLost(ranges []segment.Lost) []segment.Lost {
	return f.withoutListed(ranges, func(int) { f.removed++ })
}
