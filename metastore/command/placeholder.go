package command

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// A placeholder is a manifest entry without an object. It covers offsets that a partial repair could not upload again,
// so that their readers get an error.

// PlaceholderBytes is the ObjectBytes and TailBytes of a placeholder. Every real segment object is larger.
const PlaceholderBytes = 32

// IsPlaceholder reports whether the item is a manifest entry without an object.
func (s Summary) IsPlaceholder() bool { return s.Level == 0 && s.ObjectBytes == PlaceholderBytes }

// Complement inverts all bits of an upload id. A placeholder that keeps the damaged object in the bucket has the
// complement of that object's id. The ids must differ, because caches identify objects by them.
func Complement(id kafka.UUID) kafka.UUID {
	for i := range id {
		id[i] = ^id[i]
	}
	return id
}

// Keeps reports whether the item is a placeholder that keeps the object of a replaced entry from becoming garbage.
// That entry is the damaged object's, or an earlier placeholder for it.
func (s Summary) Keeps(replaced kafka.UUID) bool {
	return s.IsPlaceholder() && (s.UploadID == replaced || s.UploadID == Complement(replaced))
}

// Kept reports whether a placeholder among the added items keeps the object of a replaced one.
func Kept(added []Item, replaced Item) bool {
	return slices.ContainsFunc(added, func(item Item) bool { return item.Summary().Keeps(replaced.Summary().UploadID) })
}
