package sharestate

import "github.com/firnlog/firn/internal/kafka"

// A position that a link has copied has no leader epoch. One of these marks is stored in its place, in a share group's
// state and in a committed offset alike, and so reaches checkpoints too. Clients can neither commit nor see them.
const (
	Copied  kafka.LeaderEpoch = -2 // it follows the source
	Claimed kafka.LeaderEpoch = -3 // a member here has received it
)
