package txn

import "strconv"

// State is the state of a transactional id. Its numeric values are the ones stored in __transaction_state.
type State int8

// The transaction states, as in Kafka. Dead and PrepareEpochFence are never written: an expired id is removed at once,
// and fencing a producer goes directly to PrepareAbort.
const (
	Empty          State = iota // no transaction has started since InitProducerId
	Ongoing                     // partitions have been added
	PrepareCommit               // commit markers are being written
	PrepareAbort                // abort markers are being written
	CompleteCommit              // all commit markers are written
	CompleteAbort               // all abort markers are written
	Dead
	PrepareEpochFence
)

// stateNames are the names in DescribeTransactions and ListTransactions.
var stateNames = [...]string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

// String returns Kafka's name for the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return "state " + strconv.Itoa(int(s))
	}
	return stateNames[s]
}

// ParseState returns the state with a given name, and reports whether there is one.
func ParseState(name string) (State, bool) {
	for s, known := range stateNames {
		if known == name {
			return State(s), true
		}
	}
	return 0, false
}

// prepared reports whether the outcome is decided and the markers are being written.
func (s State) prepared() bool { return s == PrepareCommit || s == PrepareAbort }

// idle reports whether no transaction is in progress.
func (s State) idle() bool { return s == Empty || s == CompleteCommit || s == CompleteAbort }
