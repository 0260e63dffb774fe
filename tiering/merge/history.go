package merge

import (
	"context"
	"iter"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

// history lists a manifest's items for the plan function, loading as few sealed manifest objects as possible.
type history struct {
	ctx     context.Context
	tree    *manifest.Tree
	limits  limits
	floor   int64          // objects that begin below this offset are left out
	damaged map[int64]bool // base offsets of objects that are left out because they cannot be merged
	err     error          // why a listing has ended early
}

// from yields the items that begin at or above offset. It omits the newest object, which must not be merged because its
// uploader, or a replica that starts at the remote end, may still look it up.
func (h *history) from(offset int64) iter.Seq[command.Summary] {
	return func(yield func(command.Summary) bool) { h.walk(h.tree.Items(), max(offset, h.floor), yield) }
}

func (h *history) walk(items []command.Item, from int64, yield func(command.Summary) bool) (goesOn bool) {
	for _, item := range items {
		s := item.Summary()
		switch {
		case s.EndOffset <= from:
		case s.Segments > 1 && !h.limits.isDense(s), s.Segments > 1 && s.BaseOffset < from && from > h.floor:
			// The second condition opens a manifest object whose segments are partly merged, even if those merges have made
			// isDense true.
			inner, err := h.tree.Open(h.ctx, item.(command.Reference))
			if err != nil && !manifest.IsDamaged(err) {
				h.err = err
				return false
			}
			if !h.walk(inner, from, yield) {
				return false
			}
		case s.BaseOffset < from, s.EndOffset == h.tree.End, h.damaged[s.BaseOffset]:
		case !yield(s):
			return false
		}
	}
	return true
}
