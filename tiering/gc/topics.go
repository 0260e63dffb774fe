package gc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// dropDue makes topic deletions final once their undo period is over, and returns when the next one is due. The
// metadata state machine resolves a race with an undo, and marks a topic's objects as kept until it is dropped.
func (c *Collector) dropDue(ctx context.Context, r rule) (nextMs int64, err error) {
	nextMs = never
	for deleted := range c.options.Metadata.Image().DeletedTopics() {
		if due := deleted.DueMs(); due > r.nowMs {
			nextMs = min(nextMs, due)
			continue
		}
		err := c.propose(ctx, command.DropDeleted{ID: deleted.Topic.ID, ElapsedMs: r.nowMs, IfDue: true})
		switch {
		case err == nil:
			c.options.Logger.Info("deleted topic can no longer be brought back", "topic", deleted.Topic.Name,
				"id", deleted.Topic.ID.String())
		case !errors.Is(err, kafka.UnknownTopicID) && !errors.Is(err, kafka.PolicyViolation):
			return 0, err
		}
	}
	return nextMs, nil
}

// dropInterval is how often deleted topics are checked for the end of their undo period while the collector backs off
// after a failure.
const dropInterval = 30 * time.Second

// dropDuring sleeps until at most dropInterval of backoff is left, and returns the remaining time. Meanwhile it
// periodically finalizes topic deletions whose undo period is over. That works without the bucket, and frees the disk
// space used by the topics' last records.
func (c *Collector) dropDuring(ctx context.Context, backoff time.Duration) (rest time.Duration) {
	end := time.Now().Add(backoff)
	for time.Until(end) > dropInterval && retry.Sleep(ctx, dropInterval) == nil {
		img := c.options.Metadata.Image()
		if img.Controller != c.options.BrokerID {
			continue
		}
		ctx := command.InTerm(ctx, img.ControllerTerm)
		if _, err := c.dropDue(ctx, rule{nowMs: c.options.Metadata.ElapsedMs()}); err != nil && ctx.Err() == nil {
			c.options.Logger.Log(ctx, kafka.RetryLevel(err), "garbage collection failed, retrying", "err", err)
		}
	}
	return time.Until(end)
}

// topicWaits counts each topic whose deletion is final as one garbage entry.
func (c *Collector) topicWaits(r rule) (waits Waits, err error) {
	topics, err := c.options.Source.DeletedTopics()
	for _, topic := range topics {
		switch age := r.nowMs - topic.ElapsedMs; {
		case topic.Kept:
		case age < r.graceMs:
			waits.Grace++
		case r.lacksCheckpoints(topic):
			waits.Checkpoints++
		case r.topicPinned(topic.ID):
			waits.Pins++
		case age < r.uploadDeadlineMs:
			waits.Grace++
		default:
			waits.Due++
		}
	}
	return waits, err
}

func (r *rule) lacksCheckpoints(topic command.DeletedTopic) bool {
	return topic.Index > max(r.settled, r.waiver.index)
}

// collectTopics deletes the objects of deleted topics that are due, and returns the cluster's elapsed time at which the
// next topic's wait ends.
func (c *Collector) collectTopics(ctx context.Context, r rule) (nextMs int64, err error) {
	topics, err := c.options.Source.DeletedTopics()
	if err != nil {
		return 0, err
	}
	nextMs = never
	var due []command.DeletedTopic
	for _, topic := range topics {
		switch at := topic.ElapsedMs + c.options.Grace.Milliseconds(); {
		case topic.Kept:
		case at > r.nowMs:
			nextMs = min(nextMs, at)
		case r.lacksCheckpoints(topic) || r.topicPinned(topic.ID):
			// The topic waits for a checkpoint or a pin, so it has no due time.
		default:
			due = append(due, topic)
		}
	}
	// Each deleteTopic call holds at most maxBatch keys.
	window := limit.Window[command.DeletedTopic]{Items: objectstore.MaxRequests}
	for topic, err := range limit.Ordered(ctx, window, limit.Each(due), c.deleteTopic) {
		if err != nil {
			if err := c.skip(ctx, err); err != nil {
				return 0, err
			}
			continue
		}
		// Keep the topic's entry until both the grace period and the upload deadline have passed, because a reader may still
		// use an object and an upload may still complete.
		if quiet := topic.ElapsedMs + max(c.options.Grace, c.options.UploadDeadline).Milliseconds(); quiet > r.nowMs {
			nextMs = min(nextMs, quiet)
			continue
		}
		if err := c.forgetTopic(ctx, topic); err != nil {
			return 0, err
		}
	}
	return nextMs, nil
}

// forgetTopic removes a deleted topic's entry from the metadata.
func (c *Collector) forgetTopic(ctx context.Context, topic command.DeletedTopic) error {
	if err := c.forget(ctx, command.TopicCollected{TopicID: topic.ID}); err != nil {
		return err
	}
	c.options.Logger.Info("deleted all objects of a deleted topic", "topic", topic.Name, "id", topic.ID.String())
	return nil
}

// deleteTopic deletes the topic's objects, in batches, until a listing finds none.
func (c *Collector) deleteTopic(ctx context.Context, topic command.DeletedTopic) (command.DeletedTopic, error) {
	clusters := topic.Origins
	if len(clusters) == 0 {
		clusters = []kafka.UUID{c.options.ClusterID}
	}
	for _, cluster := range clusters {
		if err := c.deletePrefix(ctx, segment.TopicPrefix(cluster, topic.ID)); err != nil {
			return topic, fmt.Errorf("delete the remaining objects of topic %s: %w", topic.Name, err)
		}
	}
	return topic, nil
}

func (c *Collector) deletePrefix(ctx context.Context, prefix string) error {
	for {
		var keys []string
		err := c.options.Bucket.List(ctx, prefix, "",
			func(object objectstore.ObjectInfo) error {
				keys = append(keys, object.Key)
				if len(keys) == maxBatch {
					return fs.SkipAll
				}
				return nil
			})
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			return nil
		}
		if err := c.delete(ctx, keys); err != nil {
			return err
		}
	}
}
