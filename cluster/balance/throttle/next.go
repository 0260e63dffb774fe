package throttle

import "github.com/firnlog/firn/cluster/balance"

const (
	// DefaultAtOnce is the default number of partitions that are copied at a time: enough to use the throttled bandwidth
	// of many brokers, and few enough that each move finishes soon and frees the disk space of its old replicas.
	DefaultAtOnce = 32
	// maxNoteBytes limits the JSON size of a Note, so that the old and the new note together fit into a string of Kafka's
	// older requests (32,767 bytes).
	maxNoteBytes = 15_000
)

// Next splits the waiting moves into those to start now and the rest. At most atOnce moves, including the active ones,
// copy data at a time. All started moves, even those that copy nothing, must also fit in a Note of maxNoteBytes. If no
// move is active, at least one starts.
func Next(active, waiting []balance.Move, atOnce int) (now, rest []balance.Move) {
	// Upper bounds on the JSON size of a note's elements, excluding topic names.
	const ofTopic, ofPartition, ofReplica = 128, 8, 20
	bytes, copies, topics := 0, 0, map[string]bool{}
	fits := func(move balance.Move) bool {
		bytes += ofPartition
		if !topics[move.Partition.Topic] {
			topics[move.Partition.Topic] = true
			bytes += ofTopic + len(move.Partition.Topic)
		}
		added := len(move.Added())
		if added > 0 {
			copies++
			bytes += ofReplica * (len(move.From) + added)
		}
		return bytes <= maxNoteBytes && (added == 0 || copies <= atOnce)
	}
	for _, move := range active {
		fits(move)
	}
	count := 0
	for count < len(waiting) && (fits(waiting[count]) || len(active)+count == 0) {
		count++
	}
	return waiting[:count:count], waiting[count:]
}
