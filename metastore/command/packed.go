package command

import "slices"

// HasPacked reports whether one of the items is a packed segment or references one.
func HasPacked(items []Item) bool {
	return slices.ContainsFunc(items, func(item Item) bool { return item.Summary().Flags&Packed != 0 })
}
