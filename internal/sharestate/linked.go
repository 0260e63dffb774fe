package sharestate

import (
	"math"

	"github.com/firnlog/firn/internal/kafka"
)

// A position that a link has copied has no leader epoch. One of these marks is stored in its place, in a share group's
// state and in a committed offset alike, and so reaches checkpoints too. Clients can neither commit nor see them.
const (
	Copied  kafka.LeaderEpoch = -2 // it follows the source
	Claimed kafka.LeaderEpoch = -3 // a member here has received it
)

// OpenLinked is Open for the log of a linked topic, in which this cluster's leader epochs leave no trace. The lineage
// says so, or a leader would take the missing epoch for a truncation once the link is deleted.
func (s State) OpenLinked(leaderEpoch kafka.LeaderEpoch, log Log) (State, error) {
	s, err := s.Open(leaderEpoch, log)
	if err == nil {
		s.Lineage = []EpochStart{{leaderEpoch, math.MaxInt64}}
	}
	return s, err
}
