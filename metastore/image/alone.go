package image

import "github.com/firnlog/firn/internal/feature"

// Alone reports whether the metadata belongs to a standalone node. Such a node has no broker sessions and no elections:
// its registration determines which partitions it leads. Alone affects only behaviour; stored formats depend on the
// feature level.
//
// It is true until the metadata lists voters or the node registers as a member of a cluster. Old Raft entries replay
// under their own rule: at feature level 0 it is always true, and at level 1 always false.
func (i *Image) Alone() bool {
	switch level := i.FeatureLevel(feature.Name); {
	case level <= 1:
		return level == 0
	case len(i.Voters) > 0 || len(i.Brokers) > 1:
		return false
	}
	return len(i.Brokers) == 0 || len(i.Brokers[0].Features) == 0
}
