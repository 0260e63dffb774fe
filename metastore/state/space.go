package state

// Space is the first byte of every key, and identifies its owner. The values never change.
type Space byte

// The key spaces of the state database. Those in ReplicatedSpaces belong to the metadata state machine. They are
// identical on all nodes at the same applied index, and are the only spaces that a raft snapshot contains or replaces.
const (
	// SpaceApplied holds the index of the last applied command, under the empty key. It is written in the same batch as
	// what the command changed.
	SpaceApplied Space = 'a'
	// SpaceMetadata holds topics, partitions, settings, brokers, the next producer id, the cluster id.
	SpaceMetadata Space = 'm'
	// SpaceTier holds tier state per partition, manifest entries, reservations, garbage, markers of deleted topics.
	SpaceTier Space = 't'

	// SpaceStorage is local to the broker: flushed offsets, high watermarks, producer checkpoints, append times.
	SpaceStorage Space = 's'
	// SpaceCoordinator is local to the broker. It holds the coordinator state that was read from the partitions of
	// internal topics.
	SpaceCoordinator Space = 'c'
	// SpaceVerify is local to the node. It holds the progress and findings of bucket verification, the results of the
	// checks that the bucket belongs to this cluster, and flags about the node's earlier starts.
	SpaceVerify Space = 'v'
	// SpaceCache is local to the broker. It records the contents of the disk cache for remote reads.
	SpaceCache Space = 'k'
)

// The key spaces of the raft database, which is separate from the state database.
const (
	// SpaceRaftLog holds the entries of the raft log by index.
	SpaceRaftLog Space = 'l'
	// SpaceRaftStable holds raft's current term and vote, and the metastore's own local values, such as the cluster id and
	// the metadata directory id.
	SpaceRaftStable Space = 'v'
	// SpaceRaftSnapshot holds snapshots: descriptions and chunks.
	SpaceRaftSnapshot Space = 'p'
)

// ReplicatedSpaces returns the key spaces of the metadata state machine, in key order.
func ReplicatedSpaces() []Space { return []Space{SpaceApplied, SpaceMetadata, SpaceTier} }

// key prefixes a key with the space's byte.
func (s Space) key(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), byte(s)), key...)
}

// end returns the exclusive upper bound of the keys that begin with prefix, or nil if there is none.
func end(prefix []byte) []byte {
	limit := append([]byte(nil), prefix...)
	for i := len(limit) - 1; i >= 0; i-- {
		if limit[i] < 0xff {
			limit[i]++
			return limit[:i+1]
		}
	}
	return nil
}
