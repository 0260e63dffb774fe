package survey

import (
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// The RPCs that a Look sends. Their messages are encoded with Gob, which matches fields by name, so do not rename any
// fields.
const (
	logsRPC    = rpc.Method[logsQuestion, logsAnswer](rpc.SurveyLogs)
	groupsRPC  = rpc.Method[groupsQuestion, []Group](rpc.SurveyGroups)
	stampsRPC  = rpc.Method[[]Place, map[Place]Stamp](rpc.SurveyTimestamps)
	nodeRPC    = rpc.Method[bool, Node](rpc.SurveyNode)
	quotasRPC  = rpc.Method[bool, quotasAnswer](rpc.SurveyQuotas)
	denialsRPC = rpc.Method[bool, Denials](rpc.SurveyDenials)
	sealRPC    = rpc.Method[kafka.TopicID, int](rpc.SealSegments)

	controllerRPC = rpc.Method[bool, Node](rpc.SurveyController)
)

// Depth selects how much detail a query returns about each log. Each level includes the lower ones.
type Depth int

// The levels of Depth, from the cheapest to the most expensive.
const (
	Bounds  Depth = iota // only offsets and sizes
	Uploads              // adds upload statistics, from each partition's metadata
	Times                // adds timestamps, which may need disk and bucket reads
)

type logsQuestion struct {
	All    bool
	Topics []kafka.TopicID
	Depth  Depth
}

type logsAnswer struct {
	Logs  []Log
	Rates map[kafka.TopicID]float64 // records produced per second, by topic; idle topics are omitted
}

// Log is a leader's report on one partition: its offsets and size, and depending on the Depth, upload statistics and
// timestamps. Unknown values are −1, except that UploadLagBytes and Uploads are then 0.
type Log struct {
	ID                     kafka.TopicIDPartition
	Start, LocalStart, End int64 // End is the high watermark
	Bytes                  int64 // size on the leader's disk

	UploadLagBytes int64
	Uploads        int64 // number of remote segments whose last record was appended within the last hour

	// Respectively, the timestamps of the partition's first record, its first record on local disk, its newest record in
	// the bucket, and its newest record.
	Oldest, LocalFrom, RemoteUntil, Newest int64
}

func newLog(id kafka.TopicIDPartition, state replica.LogState) Log {
	return Log{
		ID: id, Start: state.LogStartOffset, LocalStart: state.LocalLogStartOffset, End: state.HighWatermark,
		Bytes: state.Bytes, UploadLagBytes: max(state.UploadLagBytes, 0),
		Oldest: -1, LocalFrom: -1, RemoteUntil: -1, Newest: -1,
	}
}

func unknownLog() Log { return newLog(kafka.TopicIDPartition{}, replica.UnknownLogState()) }

// Lag returns the distance from offset to the high watermark, or −1 if either is unknown. Deleted records do not count.
func (l *Log) Lag(offset int64) int64 {
	if offset < 0 || l.End < 0 {
		return -1
	}
	return max(l.End-max(offset, l.Start), 0)
}

// Earlier returns the earlier of two timestamps. It ignores −1, which means unknown.
func Earlier(a, b int64) int64 {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Sum adds two amounts. The result is −1, which means unknown, if either is.
func Sum(a, b int64) int64 {
	if a < 0 || b < 0 {
		return -1
	}
	return a + b
}

type groupsQuestion struct {
	Replays bool   // with Bare, return only the positions of replays
	Topic   string // if set, return only this topic's offsets, and only the groups that have any
	Bare    bool   // return only names and offsets, which takes one pass over the coordinator state instead of three
}

// Group is a coordinator's report of one group.
type Group struct {
	Name, State, Type string
	Members           int
	Offsets           []Place
	Shares            ShareStates // set only for a share group; Offsets then holds its start offsets
	Replays           []Replay    // set only for groupsQuestion.Replays
}

// Place is an offset of a partition.
type Place struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Stamp is the timestamp of the record at a Place, in Unix milliseconds, or −1 if unknown.
type Stamp struct {
	Ms     int64
	AtMost bool // Ms is only an upper bound, because the record is no longer on the local disk
}

// Node is a node's report of its disks and traffic.
type Node struct {
	ID                    kafka.BrokerID
	TotalBytes, FreeBytes int64
	Traffic               []Sample
	// StoreWrites and StoreReads are the object store requests per hour, averaged over a month: those since the node
	// started, and its median hour for the rest.
	StoreWrites, StoreReads float64
	// StoreEarly is true while the node has run too briefly to have a median hour. The rest of the month then counts as 0.
	StoreEarly bool
	// DeletedBytesBilled is the size of the deleted objects that a minimum storage time bills at any moment, averaged
	// in the same way.
	DeletedBytesBilled float64
}

// Sample holds a node's traffic rates per second, averaged over one interval of length Step.
type Sample struct {
	At                           int64 // end of the interval in Unix milliseconds, a multiple of Step
	RecordsIn, BytesIn, BytesOut float64
}

type quotasAnswer struct{ Uses []quota.Use }

// Denials are the latest authorization failures of a node.
type Denials struct {
	Broker   kafka.BrokerID
	Refusals []audit.RecentDenial
}
