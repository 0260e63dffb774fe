package sharestate

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// A position that a link has copied has no leader epoch. One of these marks is stored in its place, in a share group's
// state and in a committed offset alike, and so reaches checkpoints too. Clients can neither commit nor see them.
const (
	Copied  kafka.LeaderEpoch = -2 // it follows the source
	Claimed kafka.LeaderEpoch = -3 // a member here has received it
)

// Follow notes the epochs that a linked log has gained since its leader opened the state. The next leader would
// otherwise take their records for a divergence. Like Merge, it moves nothing back.
func (s State) Follow(log Log) State {
	n, known := len(log.Epochs), len(s.Lineage)
	if n > 0 && known > 0 && log.Epochs[n-1].Epoch > s.Lineage[known-1].Epoch {
		s.Lineage = slices.Clone(log.Recent().Epochs)
	}
	return s
}
