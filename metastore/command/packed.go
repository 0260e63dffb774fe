package command

import "slices"

// HasPacked reports whether one of the items is a packed segment or references one.
func HasPacked(items []Item) bool {
	return slices.ContainsFunc(items, func(item Item) bool { return item.Summary().Flags&Packed != 0 })
}

// carriesPacked reports whether a command contains packed manifest items, which require feature.Packing.
func carriesPacked(cmd Command) bool {
	switch c := cmd.(type) {
	case CommitSegment:
		return c.Entry.IsPacked()
	case Seal:
		return c.Reference.Flags&Packed != 0
	case ReplaceRange:
		return HasPacked(c.Added)
	case RestoreTopics:
		return slices.ContainsFunc(c.Topics, func(topic RestoredTopic) bool {
			return slices.ContainsFunc(topic.Partitions, func(p RestoredPartition) bool { return HasPacked(p.Items) })
		})
	}
	return false
}
