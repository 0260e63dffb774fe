package sharestate

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Sentinel leader epochs for a group's position in a linked topic, used where the position has no real leader epoch.
// They are stored in the leader epoch field of a share group's state or of a committed offset, and are therefore also
// saved in the bucket's checkpoints. Clients can neither commit nor see them.
const (
	Copied  kafka.LeaderEpoch = -2 // the position still follows the group in the source cluster
	Claimed kafka.LeaderEpoch = -3 // the group in this cluster has taken the position over
)

// Follow returns s with Lineage updated to include the leader epochs that a cluster link has copied into log since the
// leader called Open. Otherwise the next leader would mistake the records of those epochs for a diverged log. If log
// has no newer epoch, s is unchanged, so calls may be repeated or reordered.
func (s State) Follow(log Log) State {
	n, known := len(log.Epochs), len(s.Lineage)
	if n > 0 && known > 0 && log.Epochs[n-1].Epoch > s.Lineage[known-1].Epoch {
		s.Lineage = slices.Clone(log.Recent().Epochs)
	}
	return s
}
