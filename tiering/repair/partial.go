package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
)

// If the replicas have only the end of a damaged object, a partial repair uploads that end, so that local retention can
// continue. The same commit adds the object's intact records. The other offsets get a placeholder, which is tracked and
// repaired like a missing object.

// partialAfter is how long damage must last before a partial repair. Until then, a replica with all the records may
// return or the object may reappear, as in a store that is still being copied. A placeholder would outlast that in the
// checkpoints, and make a restore from them ask for --allow-damaged.
const partialAfter = 5 * time.Minute

// errPartial is the result of a partial repair that has succeeded.
var errPartial = errors.New("only some of the records were uploaded again")

// keepsOriginal reports whether a partial repair of old leaves the damaged object in the bucket. An object with lost
// offsets is excluded, because a repair from it would turn those into a gap that readers skip.
func keepsOriginal(old command.Item) bool {
	s := old.Summary()
	return s.Level == 0 && s.Flags&command.HasLostOffsets == 0
}

// recoverableFrom returns the offset from which to upload an object's records again, normally base. A higher offset
// means a partial repair. If that would not keep the damaged object, an operator could no longer put it back, so it is
// allowed only if `firn tier adopt` has accepted the object's loss.
func (p *pass) recoverableFrom(ctx context.Context, tree *manifest.Tree, object listed, base int64) (int64, error) {
	old := object.item
	summary := old.Summary()
	start := summary.EndOffset
	for _, s := range p.sources {
		start = min(start, s.start)
	}
	switch {
	case start <= base:
		return base, nil
	case p.silent != nil || start == summary.EndOffset:
		return 0, cmp.Or(p.silent, errNoCopy)
	case keepsOriginal(old) && time.Since(object.since) >= partialAfter:
		return start, nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	adoptedAt, err := p.options.AdoptedAt(ctx)
	if err != nil {
		return 0, err
	}
	if adoptedAt == 0 || summary.LastAppendedAt > adoptedAt ||
		!errors.Is(p.tracker.examine(ctx, tree, old, false), objectstore.ErrNotFound) {
		return 0, fmt.Errorf("the in-sync replicas have the records only from offset %d", start)
	}
	return start, nil
}

// fromOriginal replaces a placeholder with the records of the damaged object that it keeps. It returns errPartial if
// only the records before or after a corrupt chunk could be copied.
//
// Unlike a replica's records, these need no comparison with erasures and compaction. The object was current when the
// placeholder replaced it, and both stop at a placeholder whose records they would have to remove.
func (p *pass) fromOriginal(ctx context.Context, object Object, placeholder command.SegmentEntry) error {
	if time.Now().Before(object.rereadAt) {
		return errors.New("it is corrupt")
	}
	original, err := p.log.Original(ctx, placeholder)
	if errors.Is(err, objectstore.ErrNotFound) {
		return errors.New("it is missing")
	} else if err != nil {
		return err
	}
	whole, err := p.log.Reupload(ctx, rewrite.Repair{
		Old: placeholder, From: placeholder.EndOffset, Original: original, Keep: true,
		Allow: func(int64) error { return p.checkNotCleaning() },
	})
	if isCorrupt(err) {
		p.tracker.update(object.Key, func(known *Object) { known.rereadAt = time.Now().Add(rereadWait(original.Bytes)) })
	}
	if err == nil && !whole {
		return errPartial
	}
	return err
}
