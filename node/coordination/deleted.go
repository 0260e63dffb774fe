package coordination

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// lastUploadGrace is how long after a topic's deletion a commit whose outcome cannot be saved, as below feature level
	// 12, waits for the final upload of a deleted partition. The uploader must then query the outcome before the commit
	// completes. The period covers a failover to another replica, but does not stall producers for long if the bucket is
	// unreachable.
	lastUploadGrace = 30 * time.Second
	// The backoff between inquiries about the ongoing transactions of a deleted partition.
	inquireAgainAfter = 100 * time.Millisecond
	inquireAgainMax   = time.Second
)

// awaitsLastUpload reports whether a commit marker must be retried, because its topic was deleted less than
// lastUploadGrace ago, its final upload is unfinished, and the metadata does not take its outcome.
func awaitsLastUpload(img *image.Image, marker *txn.Marker) bool {
	for deleted := range img.DeletedTopics() {
		if !awaitsUpload(deleted, marker.Partition) || deleted.WantsOutcome(marker.Producer.ID) {
			continue
		}
		_, saved := deleted.Outcome(marker.Producer.ID)
		if !saved && time.Since(time.UnixMilli(deleted.DeletedAt)).Abs() < lastUploadGrace {
			return true
		}
	}
	return false
}

// Commits waits until the coordinators have decided the open transactions in a deleted partition, and makes them abort
// those that do not end soon. open maps their producer ids to producer epochs. The result maps the producer ids of the
// committed ones to the epochs of their commit markers. Set unsure if the log may lack its last records.
func (c *Coordinators) Commits(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16, unsure bool) (
	map[int64]int16, error,
) {
	undecided, commits := maps.Clone(open), map[int64]int16{}
	backoff := retry.Backoff{Min: inquireAgainAfter, Max: inquireAgainMax}
	for {
		findings, err := c.hurry(ctx, id, undecided)
		if err != nil {
			return nil, err
		}
		img := c.options.Metadata.Image()
		deleted, found := img.Deleted(id.ID)
		if !found {
			return nil, kafka.UnknownTopicID
		}
		for producerID, epoch := range undecided {
			producer := txn.Producer{ID: producerID, Epoch: epoch}
			outcome, decided := outcomeOf(img, deleted, id.Partition, producer, findings, unsure)
			if decided {
				delete(undecided, producerID)
			}
			if outcome.Committed {
				commits[producerID] = outcome.Epoch
			}
		}
		if len(undecided) == 0 {
			return commits, nil
		}
		if err := retry.Sleep(ctx, backoff.Next()); err != nil {
			return nil, err
		}
	}
}

// hurry asks the coordinators about those open transactions of a deleted partition that have no saved outcome, and
// shortens their timeouts. Afterwards, the image has the outcomes that the coordinators had forgotten by then.
func (c *Coordinators) hurry(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16) (
	txn.Findings, error,
) {
	deleted, found := c.options.Metadata.Image().Deleted(id.ID)
	if !found {
		return nil, kafka.UnknownTopicID
	}
	asked := inquiry{deleted: kafka.TopicPartition{Topic: deleted.Topic.Name, Partition: id.Partition}}
	for producerID, epoch := range open {
		if outcome, saved := deleted.Outcome(producerID); !saved || !outcome.Ends(epoch) {
			asked.producers = append(asked.producers, producerID)
		}
	}
	if len(asked.producers) == 0 {
		return nil, nil
	}
	findings, err := c.inquireExcept(ctx, asked, skipNone)
	if err != nil {
		return nil, err
	}
	return findings, c.markers.awaitNewest(ctx)
}

// outcomeOf returns how a producer's open transaction in a deleted partition must end, unless that is not decided yet.
// Before transaction version 2, a producer's transactions share an epoch, so an unsure log cannot tell which of them it
// has, and aborts it.
func outcomeOf(img *image.Image, deleted *image.DeletedTopic, partition int32, producer txn.Producer,
	findings txn.Findings, unsure bool,
) (_ image.Outcome, decided bool) {
	if outcome, saved := deleted.Outcome(producer.ID); saved && outcome.Ends(producer.Epoch) {
		outcome.Committed = outcome.Committed && (outcome.Bumped || !unsure)
		return outcome, true
	}
	tp := kafka.TopicPartition{Topic: deleted.Topic.Name, Partition: partition}
	switch {
	case findings.Committed(producer, tp, !unsure && !hasSuccessor(img, deleted)):
		return image.Outcome{Epoch: findings[producer.ID].Epoch, Committed: true}, true
	case findings.Ongoing(producer, tp):
		return image.Outcome{}, false
	}
	// A commit that may belong to a successor is decided by the outcome that its coordinator is about to save.
	return image.Outcome{}, !findings.Committed(producer, tp, true) || !deleted.WantsOutcome(producer.ID)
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
