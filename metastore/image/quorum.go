package image

import "github.com/firnlog/firn/internal/kafka"

// Quorum is the status of the metadata quorum, as its leader sees it. It is not part of the metadata.
type Quorum struct {
	Leader kafka.BrokerID // kafka.NoBroker if no leader responded; the other fields are then this node's view
	Term   uint64         // raft's term: the epoch of the leader
	Index  uint64         // the index of the last committed log entry
	Nodes  []QuorumNode   // sorted by id
}

// QuorumNode is a node that replicates the metadata log, or a configured voter that has not joined.
type QuorumNode struct {
	ID        kafka.BrokerID
	Directory kafka.UUID // its metadata directory id; zero if it has not joined, or has always been a single node
	Address   string     // host:port of its controller listener; set only if Wanted is
	Votes     bool
	Wanted    bool // it is a configured voter, and votes once it has caught up
	// LastIndex is the index of the node's last entry, or 0 if it is unknown.
	LastIndex uint64
	// HeardMs is when the leader last heard from the node, and CaughtUpMs when the node was last caught up. Both are Unix
	// milliseconds by the leader's clock, or 0 if that has not happened under this leader.
	HeardMs, CaughtUpMs int64
}

// Node finds a node of the quorum.
func (q *Quorum) Node(id kafka.BrokerID) (QuorumNode, bool) {
	for _, node := range q.Nodes {
		if node.ID == id {
			return node, true
		}
	}
	return QuorumNode{}, false
}
