package backup

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Point is a restore point. It records the end offset of every backed-up partition at one instant, and lists the backup
// objects that contain the records.
type Point struct {
	ID PointID
	// At is the controller's time just before it paused the high watermarks, in Unix milliseconds.
	At int64
	// Index is the metadata log index when the restore point was taken.
	Index      uint64
	Entries    []Entry    // sorted by partition
	Committing []Producer // producers with a decided but unfinished commit, sorted by id
	Objects    []Object   // ordered so that each partition's offsets ascend
	// Uncovered lists the topics that existed but that the backup did not cover, in ascending order.
	Uncovered []kafka.TopicID
	// Caps is sorted by topic id, and empty in a version 1 point. The backup of __consumer_offsets may not have the
	// capped offsets yet, so a restore applies them again.
	Caps []Cap
}

// Cap holds a topic's end offsets at its last undo or quorum recovery. They limit the offsets committed until then.
type Cap struct {
	Topic   string
	TopicID kafka.TopicID
	AtMs    int64
	Offsets []int64 // by partition; math.MaxInt64 means no limit
}

// PointID orders the restore points of a cluster. Restore points written by a stale clone of the cluster or by a former
// controller sort lower.
type PointID struct {
	Generation uint64 // the generation of the bucket's owner
	Term       uint64 // the controller term
	Round      uint64
}

func (id PointID) compare(other PointID) int {
	return cmp.Or(cmp.Compare(id.Generation, other.Generation), cmp.Compare(id.Term, other.Term),
		cmp.Compare(id.Round, other.Round))
}

// Kind determines how a partition is backed up.
type Kind uint8

// The kinds of partitions.
const (
	// Records is a partition of a tiered topic. Its batches are copied from the remote end onward.
	Records Kind = iota
	// Offsets is a partition of __consumer_offsets. Its backup is a snapshot plus the batches after it.
	Offsets
	// Transactions is a partition of __transaction_state. Its state is sampled, but its batches are not copied.
	Transactions
)

// Entry describes the backup of one partition.
type Entry struct {
	Partition   kafka.TopicIDPartition
	Kind        Kind
	LeaderEpoch kafka.LeaderEpoch
	// [From, End) is the offset range stored in backup objects. End is the sampled high watermark, unless Problem is set
	// or Kind is Transactions.
	From, End int64
	EndEpoch  kafka.LeaderEpoch // the leader epoch of the record before End
	Spans     []Span
	// Snapshot is the object that contains the group coordinator's state at offset From. It is zero if the partition has
	// no snapshot.
	Snapshot Object
	// Stable is, for kind Records, the last stable offset, or the remote end if that is higher. For kind Transactions, it
	// is the sampled high watermark, or 0 below feature.BrokerElections.
	Stable int64
	Start  int64 // for kind Records: the log start offset that clients saw
	// RemovedBelow is the offset below which records were removed for good. Those from there to Start were only hidden. It
	// is 0 in a version 1 point.
	RemovedBelow int64
	// Problem is the reason why the partition is not up to date in this restore point, or "". If it is set, At is the time
	// of the last restore point in which the partition was up to date, or 0.
	Problem string
	At      int64
}

// Span is a range of rounds that copied consecutive offsets of a log. A new span starts after a segment roll, so that
// uploading a segment makes whole spans obsolete.
type Span struct {
	First, Last uint64 // rounds, inclusive
	End         int64
	Bytes       int64
	SinceMs     int64 // the cluster's elapsed time in the first round
}

// Producer identifies a producer whose transaction commit is decided but unfinished. Epoch is the producer epoch of its
// commit markers.
type Producer struct {
	ID    int64
	Epoch int16
}

// Object describes a backup object.
type Object struct {
	ID    kafka.UUID
	Round uint64
	// Index is the metadata log index that the broker had applied before reading the log. The object has no records
	// that were in remote segments by then.
	Index      uint64
	Bytes      int64
	IndexBytes int64 // size of the list of parts, including the trailer
	PlainBytes int64 // total size of the parts before compression
}

// Entry returns the entry of a partition, or nil.
func (p *Point) Entry(id kafka.TopicIDPartition) *Entry {
	i, found := slices.BinarySearchFunc(p.Entries, id, func(e Entry, id kafka.TopicIDPartition) int {
		return comparePartitions(e.Partition, id)
	})
	if !found {
		return nil
	}
	return &p.Entries[i]
}

// LeavesOut reports whether a topic existed at the restore point but was not covered by the backup.
func (p *Point) LeavesOut(id kafka.TopicID) bool {
	_, found := slices.BinarySearchFunc(p.Uncovered, id, compareTopics)
	return found
}

// BytesFrom estimates the size of the entry's batches from an offset on.
func (e *Entry) BytesFrom(offset int64) (total int64) {
	for _, span := range e.Spans {
		if span.End > offset {
			total += span.Bytes
		}
	}
	return total
}

// uses reports whether the backup objects written in the given round may contain batches that the entry needs.
func (e *Entry) uses(round uint64) bool {
	return slices.ContainsFunc(e.Spans, func(s Span) bool { return s.First <= round && round <= s.Last })
}

func compareTopics(a, b kafka.TopicID) int { return bytes.Compare(a[:], b[:]) }

func comparePartitions(a, b kafka.TopicIDPartition) int {
	return cmp.Or(compareTopics(a.ID, b.ID), cmp.Compare(a.Partition, b.Partition))
}

// Covers reports whether the backup includes a topic with these settings. It excludes topics whose uploads are disabled
// or delayed, because remote segments would not replace their backup objects, and attached or linked topics, whose
// records belong to another cluster.
func Covers(topic image.TopicInfo, cfg *settings.TopicConfig) bool {
	lags := cfg.RemoteCopyLagMs != 0 && cfg.RemoteCopyLagBytes != 0
	return cfg.RemoteStorageEnable && !cfg.RemoteCopyDisable && !lags && !topic.Attached() && !topic.Linked()
}

// HasRecordsOf reports whether the backup, while it is on, copies the records of a topic that is not internal.
func HasRecordsOf(topic image.TopicInfo, layers settings.BrokerLayers) bool {
	kind, covered := kindOf(topic, layers)
	return covered && kind == Records
}

// kindOf returns how a topic is backed up, or false if the backup does not cover it.
func kindOf(topic image.TopicInfo, layers settings.BrokerLayers) (Kind, bool) {
	switch {
	case topic.Name == kafka.GroupMetadataTopic:
		return Offsets, true
	case topic.Name == kafka.TransactionStateTopic:
		return Transactions, true
	case !settings.IsTiered(topic.Configs):
		return Records, false
	}
	cfg, err := settings.ResolveTopic(topic.Configs, layers.Lookup) // invalid settings also stop segment uploads
	return Records, err == nil && Covers(topic, &cfg)
}
