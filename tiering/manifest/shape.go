package manifest

import "github.com/firnlog/firn/metastore/command"

// Shape sets how many items a manifest accumulates before they are sealed into manifest objects in the bucket.
type Shape struct {
	Head int // number of unsealed segments at which the oldest are sealed
	Leaf int // segments in a leaf
	Node int // leaves in a manifest node
}

// DefaultShape keeps 64 to 127 unsealed segments in the metadata. A leaf has 6.5 KiB and a manifest node 28 KiB: small
// enough to load whole, and large enough that a million segments need only 61 manifest nodes.
func DefaultShape() Shape { return Shape{Head: 128, Leaf: 64, Node: 256} }

// Due returns the next run of items to seal, or nil: the oldest segments if there are too many, or else the oldest
// leaves if they fill a manifest node. Replacements may leave references between segments. A run never spans such a
// reference, and has at least two items.
func (s Shape) Due(items []command.Item) []command.Item {
	var counts [command.LevelNode + 1]int
	for _, item := range items {
		counts[item.Summary().Level]++
	}
	if counts[0] >= s.Head {
		if run := oldest(items, 0, s.Leaf); run != nil {
			return run
		}
	}
	if counts[command.LevelLeaf] >= s.Node {
		return oldest(items, command.LevelLeaf, s.Node)
	}
	return nil
}

// oldest returns the first run of two to limit adjacent items of a level, or nil.
func oldest(items []command.Item, level, limit int) []command.Item {
	for first := 0; first < len(items); first++ {
		end := first
		for end < len(items) && end-first < limit && items[end].Summary().Level == level {
			end++
		}
		if end-first > 1 {
			return items[first:end]
		}
	}
	return nil
}
