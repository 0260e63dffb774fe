package upsert

import "cmp"

// place identifies a record by partition and offset, with the times that order it against records of other partitions.
type place struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
	Timestamp int64 `json:"timestamp"` // Unix milliseconds
	// connect.Event.Processed, Debezium's processing time; it breaks timestamp ties.
	Processed int64 `json:"processed,omitempty"`
}

// noPartition is the Kafka partition of a row whose partition column is null, as when another engine inserted it.
const noPartition = -1

// compareTime orders records by timestamp, and then by Debezium's processing time.
func (p place) compareTime(other place) int {
	return cmp.Or(cmp.Compare(p.Timestamp, other.Timestamp), cmp.Compare(p.Processed, other.Processed))
}

// compareProcessing orders records by Debezium's processing time if both have one, and otherwise or on a tie by
// compareTime.
func (p place) compareProcessing(other place) int {
	if p.Processed != 0 && other.Processed != 0 && p.Processed != other.Processed {
		return cmp.Compare(p.Processed, other.Processed)
	}
	return p.compareTime(other)
}

// compareEvents orders the events of one source table. Across partitions it prefers Debezium's processing time, which
// keeps their order even if brokers set the record timestamps.
func (p place) compareEvents(other place) int {
	switch {
	case p.Partition == other.Partition:
		return cmp.Compare(p.Offset, other.Offset)
	case p.Processed != 0 && other.Processed != 0:
		return cmp.Compare(p.Processed, other.Processed)
	}
	return p.compareTime(other)
}
