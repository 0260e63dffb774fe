package image

import (
	"iter"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// DeletedTopic is a deleted topic that can still be brought back. Clients do not see it, and its name is free.
type DeletedTopic struct {
	// Topic is the topic as of its deletion. Its partitions have no leader, and all have a tier state. Each ISR lists the
	// brokers that may upload the records that are not yet in the bucket, the former leader first. These brokers had every
	// acknowledged record, unless the partition's LastUpload is Unsure.
	Topic   *Topic
	Uploads []LastUpload // the state of each partition's last upload, indexed by partition number
	Index   uint64       // the metadata log index of the deletion
	// DeletedAt is the time of the deletion in Unix milliseconds. ElapsedMs is the same moment in the cluster's elapsed
	// time.
	DeletedAt, ElapsedMs int64
	// WaitMs is how long after the deletion the topic can be brought back. It depends on the age of the oldest known
	// record. A partition's last upload can raise it, up to MaxWaitMs, so that at least MinWaitMs remains after that
	// upload.
	WaitMs, MinWaitMs, MaxWaitMs int64
	Kept                         bool // the deletion can be undone indefinitely (firn.remote.delete=false)
	// Outcomes has the transactions that have ended while a last upload was pending, sorted by producer id.
	Outcomes []Outcome
}

// LastUpload is the state of a deleted partition's final upload, which copies to the bucket the records that were only
// on brokers at the deletion.
type LastUpload struct {
	Done bool
	// Unsure reports that records from the remote end offset on may be missing even though the upload is done.
	Unsure bool
	// Aborted is the number of transactions that were open at the deletion, and that the upload aborted.
	Aborted int32
}

// MayLackRecords reports whether an undo now may lose records that clients have seen.
func (u LastUpload) MayLackRecords() bool { return !u.Done || u.Unsure }

// Pending reports whether the last upload of any partition is not done.
func (d *DeletedTopic) Pending() bool {
	return slices.ContainsFunc(d.Uploads, func(upload LastUpload) bool { return !upload.Done })
}

// DueMs returns the deadline for undoing the deletion, in the cluster's elapsed time, or math.MaxInt64 if Kept is set.
// While a last upload is pending, the age of the oldest record is not known, so MaxWaitMs applies.
func (d *DeletedTopic) DueMs() int64 {
	switch {
	case d.Kept:
		return math.MaxInt64
	case d.Pending():
		return d.ElapsedMs + d.MaxWaitMs
	}
	return d.ElapsedMs + d.WaitMs
}

// Awaits reports whether a partition's last upload is pending and broker may perform it, and returns the leader epoch
// that the broker must use. Each broker gets a different epoch, because each may append its own transaction markers.
func (d *DeletedTopic) Awaits(partition int32, broker kafka.BrokerID) (kafka.LeaderEpoch, bool) {
	if partition < 0 || int(partition) >= len(d.Uploads) || d.Uploads[partition].Done {
		return 0, false
	}
	p := d.Topic.Partitions[partition]
	rank := slices.Index(p.ISR, broker)
	return p.Epoch + 1 + kafka.LeaderEpoch(rank), rank >= 0
}

// NextEpoch returns a leader epoch higher than any that the topic or its last uploads can have used.
func (d *DeletedTopic) NextEpoch() kafka.LeaderEpoch {
	next := kafka.LeaderEpoch(0)
	for _, p := range d.Topic.Partitions {
		next = max(next, p.Epoch+1+kafka.LeaderEpoch(len(p.ISR)))
	}
	return next
}

// Deleted finds a deleted topic that can be brought back.
func (i *Image) Deleted(id kafka.TopicID) (*DeletedTopic, bool) {
	value, _ := i.deleted.Get(id[:])
	topic, found := value.(*DeletedTopic)
	return topic, found
}

// DeletedPartition finds a partition of a deleted topic that can be brought back.
func (i *Image) DeletedPartition(tp kafka.TopicIDPartition) (*Partition, bool) {
	deleted, found := i.Deleted(tp.ID)
	if !found || tp.Partition < 0 || int(tp.Partition) >= len(deleted.Topic.Partitions) {
		return nil, false
	}
	return deleted.Topic.Partitions[tp.Partition], true
}

// DeletedTopics yields the deleted topics that can be brought back, by id.
func (i *Image) DeletedTopics() iter.Seq[*DeletedTopic] {
	return func(yield func(*DeletedTopic) bool) {
		i.deleted.Root().Walk(func(_ []byte, value any) bool { return !yield(value.(*DeletedTopic)) })
	}
}

// WithDeleted returns an image that contains topic, in place of any deleted topic with the same id. The caller must not
// modify topic afterwards.
func (i *Image) WithDeleted(topic *DeletedTopic) *Image {
	next, id := *i, topic.Topic.ID
	next.deleted, _, _ = i.deleted.Insert(id[:], topic)
	return &next
}

// WithoutDeleted removes a deleted topic.
func (i *Image) WithoutDeleted(id kafka.TopicID) *Image {
	next := *i
	next.deleted, _, _ = i.deleted.Delete(id[:])
	return &next
}

// PastRemoteEnd returns a partition's remote end offset, and whether a group's committed offset is above it. past is
// false for an untiered partition, and for a group in which an import stores its progress, since that value is not an
// offset of this topic.
func (t *Topic) PastRemoteEnd(group string, partition int32, offset int64) (end int64, past bool) {
	if partition < 0 || int(partition) >= len(t.Partitions) || t.Partitions[partition].Tier == nil {
		return 0, false
	}
	end = t.Partitions[partition].Tier.End
	return end, offset > end && !kafka.IsImportPosition(group)
}

// HasRemoteSegments reports whether any partition has segments in the bucket.
func (t *Topic) HasRemoteSegments() bool {
	return slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return p.Tier != nil && p.Tier.Segments > 0 })
}

// HiddenDueMs returns the elapsed time at which the last of the topic's hidden records may be removed, or 0 if it has
// none.
func (t *Topic) HiddenDueMs() (dueMs int64) {
	for _, p := range t.Partitions {
		if p.Tier == nil {
			continue
		}
		for _, hidden := range p.Tier.Undo.Ranges() {
			dueMs = max(dueMs, hidden.DueMs)
		}
	}
	return dueMs
}

// LeftMs returns a lower bound on the time that remains at elapsedMs to undo the deletion. The result is meaningless if
// Kept is set, since there is then no deadline.
func (d *DeletedTopic) LeftMs(elapsedMs int64) int64 {
	left := d.ElapsedMs + d.WaitMs - elapsedMs
	if d.Pending() {
		left = max(left, min(d.MinWaitMs, d.DueMs()-elapsedMs))
	}
	return max(left, 0)
}
