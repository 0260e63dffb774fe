package coordination

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// lastUploadGrace is how long after a topic's deletion a transaction's commit waits for the final upload of a deleted
// partition. The uploader must query the transaction's outcome before the commit completes, because the coordinator
// forgets it when the producer continues. The period covers a failover to another replica, but does not stall producers
// for long if the bucket is unreachable.
const lastUploadGrace = 30 * time.Second

// awaitsLastUpload reports whether tp belongs to a topic that was deleted less than lastUploadGrace ago, and its final
// upload is unfinished. A commit marker for tp must then be retried.
func awaitsLastUpload(img *image.Image, tp kafka.TopicPartition) bool {
	for deleted := range img.DeletedTopics() {
		if deleted.Topic.Name == tp.Topic && int(tp.Partition) < len(deleted.Uploads) &&
			!deleted.Uploads[tp.Partition].Done && time.Since(time.UnixMilli(deleted.DeletedAt)).Abs() < lastUploadGrace {
			return true
		}
	}
	return false
}

// Commits asks the transaction coordinators which of the open transactions in a deleted partition are committed. open
// maps their producer ids to producer epochs. The result maps the producer ids of the committed ones to the epochs of
// their commit markers. Set unsure if the log may lack its last records.
func (c *Coordinators) Commits(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16, unsure bool) (
	map[int64]int16, error,
) {
	suspects := map[replica.OpenTransaction]bool{}
	for producer := range open {
		suspects[replica.OpenTransaction{ProducerID: producer}] = true
	}
	findings, err := c.inquire(ctx, suspects)
	if err != nil {
		return nil, err
	}
	img := c.options.Metadata.Image()
	deleted, found := img.Deleted(id.ID)
	if !found {
		return nil, kafka.UnknownTopicID
	}
	tp := kafka.TopicPartition{Topic: deleted.Topic.Name, Partition: id.Partition}
	byName := !unsure && !hasSuccessor(img, deleted)
	commits := map[int64]int16{}
	for producer, epoch := range open {
		if findings.Committed(txn.Producer{ID: producer, Epoch: epoch}, tp, byName) {
			commits[producer] = findings[producer].Epoch
		}
	}
	return commits, nil
}

// hasSuccessor reports whether the name of a deleted topic was reused, by an existing topic or by one that was deleted
// later.
func hasSuccessor(img *image.Image, deleted *image.DeletedTopic) bool {
	for other := range img.DeletedTopics() {
		if other.Topic.Name == deleted.Topic.Name && other.Index > deleted.Index {
			return true
		}
	}
	_, exists := img.TopicInfo(deleted.Topic.Name)
	return exists
}

// dropsDeletedTopic reports whether delta makes a topic's deletion permanent. Share groups keep their state for a
// deleted topic as long as the deletion can be undone.
func dropsDeletedTopic(img *image.Image, delta image.Delta) bool {
	return slices.ContainsFunc(delta.DeletedChanged, func(id kafka.TopicID) bool {
		_, deleted := img.Deleted(id)
		_, exists := img.TopicInfoByID(id)
		return !deleted && !exists
	})
}
