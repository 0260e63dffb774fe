package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// chooseCluster finds the one cluster in a bucket that no finished restore has taken over.
func chooseCluster(ctx context.Context, bucket objectstore.Bucket) (kafka.UUID, error) {
	all, err := checkpoint.Clusters(ctx, bucket)
	if err != nil {
		return kafka.UUID{}, err
	}
	var own []kafka.UUID
	for _, cluster := range all {
		current, err := isCurrent(ctx, bucket, cluster)
		if err != nil {
			return kafka.UUID{}, err
		}
		if current {
			own = append(own, cluster)
		}
	}
	switch {
	case len(own) == 1:
		return own[0], nil
	case len(own) == 0:
		return kafka.UUID{}, errors.New("no cluster found in this store: check the bucket and the prefix")
	}
	names := make([]string, len(own))
	for i, cluster := range own {
		names[i] = cluster.Hex()
		if read, err := checkpoint.Read(ctx, bucket, cluster); err == nil {
			names[i] += " (" + time.UnixMilli(read.Root.WrittenAt).UTC().Format(time.RFC3339) + ")"
		}
	}
	return kafka.UUID{}, fmt.Errorf("found %d clusters in this store, with the times of their last checkpoints: %s; "+
		"choose one with --cluster", len(own), strings.Join(names, ", "))
}

// isCurrent reports whether a cluster is a candidate for a restore. It is false if a finished restore has taken the
// cluster over, or if its prefix holds only the leftovers of an interrupted restore.
func isCurrent(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	owner, err := checkpoint.Owner(ctx, bucket, cluster)
	switch {
	case err != nil:
		return false, err
	case owner == cluster:
		return HasState(ctx, bucket, cluster)
	}
	claim, err := UnfinishedClaim(ctx, bucket, cluster)
	return claim != nil, err
}

// ErrNoTopic indicates that a requested topic is not in the checkpoint.
var ErrNoTopic = errors.New("it is not in the latest checkpoint; `firn restore --dry-run` lists the available topics")

// missingTopicError wraps ErrNoTopic for a topic that is not among the checkpoint's deleted topics either.
type missingTopicError struct {
	topic       string
	predecessor kafka.UUID // a taken-over cluster that had the topic, or zero
}

func (e *missingTopicError) Error() string {
	if e.predecessor.IsZero() {
		return fmt.Sprintf("topic %s: %v", e.topic, ErrNoTopic)
	}
	return fmt.Sprintf("topic %s is not in the latest checkpoint, but cluster %s had it before it was taken over: if "+
		"that restore left the topic out, stop the restored node, and add it there with --cluster %[2]s", e.topic,
		e.predecessor.Hex())
}

func (e *missingTopicError) Unwrap() error { return ErrNoTopic }

func selectTopics(read *checkpoint.Checkpoint, names []string) ([]checkpoint.Topic, error) {
	all := read.Topics
	if len(names) == 0 {
		return all, nil
	}
	var selected []checkpoint.Topic
	for _, name := range names {
		i := slices.IndexFunc(all, func(topic checkpoint.Topic) bool { return topic.Name == name })
		if i < 0 && slices.ContainsFunc(read.Deleted, func(d checkpoint.DeletedTopic) bool { return d.Topic.Name == name }) {
			return nil, fmt.Errorf("topic %s is deleted, and `firn undo topic` brings it back in the running cluster or after "+
				"a restore of all topics: %w", name, ErrNoTopic)
		}
		if i < 0 {
			return nil, &missingTopicError{topic: name}
		}
		if !slices.ContainsFunc(selected, func(topic checkpoint.Topic) bool { return topic.Name == name }) {
			selected = append(selected, all[i])
		}
	}
	return selected, nil
}

// findInPredecessor returns the most recent of owner's predecessor clusters whose checkpoint contains topic, or zero.
// The result is only used in an error message, so read errors are ignored.
func findInPredecessor(ctx context.Context, bucket objectstore.Bucket, owner kafka.UUID, topic string) kafka.UUID {
	var found kafka.UUID
	all, _ := checkpoint.Clusters(ctx, bucket)
	distance := len(all) + 1
	for _, cluster := range all {
		claims, err := checkpoint.Claims(ctx, bucket, cluster)
		if err != nil || len(claims) == 0 || len(claims) >= distance || claims[len(claims)-1].Successor != owner {
			continue
		}
		if read, err := checkpoint.Read(ctx, bucket, cluster); err == nil {
			if _, has := read.Image().TopicInfo(topic); has {
				found, distance = cluster, len(claims)
			}
		}
	}
	return found
}
