package link

import (
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// State is the state of a topic as users see it: the stored state, refined by the leaders' reports.
type State string

// The states of a linked topic.
const (
	Stopped   State = "stopped"
	Waiting   State = "waiting"
	Promoting State = "promoting"
	Paused    State = "paused"
	Copying   State = "copying"
	Following State = "following"
	Open      State = "open"
)

// Status describes a link as the controller sees it. Times are Unix milliseconds, and 0 means never.
type Status struct {
	Link      image.Link
	State     State  // the most urgent state among the link and its topics
	Error     string // why the last poll of the source failed
	Progress  Progress
	ContactAt int64
	Throttled time.Duration

	Topics       []TopicStatus
	Skipped      []Skipped
	Groups       []Group
	Transactions []Transaction // the transactions that are open in the copied records
	Events       []Event
	Warnings     []Warning
}

// Progress describes how far a copy is behind its source, and how fast it is catching up.
type Progress struct {
	RecordsBehind  int64
	SecondsBehind  int64
	BytesPerSecond int64
	SecondsLeft    int64 // estimated time to catch up; -1 if it is unknown or the lag is not shrinking
}

// TopicStatus describes a topic of a link.
type TopicStatus struct {
	Topic             string
	State             State
	Stop              string // why the topic is stopped: a Stop constant of package image
	Reason            string // why the topic is waiting, delayed or stopped
	Partitions        int
	Progress          Progress
	SourceRetentionMs int64 // -1 if it is unlimited or unknown
	WrittenAtSource   int64 // number of offsets written at the source since the promotion
}

// Skipped is a topic of the source that matches the link's patterns but is not copied.
type Skipped struct {
	Topic, Reason string
	Deliberate    bool // skipped on purpose: the topic was deleted here, or is itself a copy
	pending       bool // a later poll may start to copy the topic
}

// Warning is a failure that does not stop the copy of records.
type Warning struct {
	Topic string // empty if it is about the whole link
	Text  string
}

// Group is a group whose offsets the link copies.
type Group struct {
	Group                                   string
	Share, Here, ActiveHere, ActiveAtSource bool
	// OwnOffsets is true if some of the group's offsets are no longer copied from the source. The Here field is a weaker
	// condition: it is also true if the group merely has members in this cluster.
	OwnOffsets bool
	// WaitsFor lists the topics whose copy must advance before a consumer can fetch the group's offsets in this cluster.
	WaitsFor []string
	// Behind is how long the group's latest offsets from the source have been held back, waiting for records to be copied.
	// HeldBy lists some of the topics whose records they wait for.
	Behind time.Duration
	HeldBy []string
	// Rewound is true if a committed offset lies beyond the end of its leader epoch at the source, so that the end offset
	// of that epoch is copied instead.
	Rewound bool
}

// Transaction is a transaction that is open in the copied records of one partition.
type Transaction struct {
	kafka.TopicPartition
	OpenTransaction
	Committed bool // in a Promotion: true if it was committed, false if it was aborted
}

// Range is the range of offsets [Start, End) in a partition.
type Range struct {
	kafka.TopicPartition
	Start, End int64
}

// The kinds of an Event.
const (
	EventGap         = "gap"          // the source deleted the records before they were copied
	EventTruncated   = "truncated"    // the source lost the records, so the copy dropped them
	EventCompacted   = "compacted"    // the source may have removed tombstones before they were copied
	EventCopiedAgain = "copied_again" // the whole topic was copied again; the partition is -1
)

// Event records a range of offsets that could not be copied normally, and when that happened.
type Event struct {
	Kind string
	Range
	At int64
}

// Promotion is the result of a promotion. Missing lists records lost by a forced promotion (Change.Now), and
// Transactions the open transactions that it ended.
type Promotion struct {
	Topics       []string
	Missing      []Range
	Transactions []Transaction
	Warnings     []string
}
