package link

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// settleTimeout limits the wait for all in-sync replicas to enter a new leader epoch and replicate the leader's whole
// log.
const settleTimeout = 15 * time.Second

// enter acquires the lock t.turn, and restores any topics that a failure has left in LinkSealed to their previous
// state. leave does the same for topics that the caller has left sealed, and releases the lock.
func (t *task) enter(ctx context.Context) (leave func(), err error) {
	if err := t.turn.Enter(ctx); err != nil {
		return nil, err
	}
	if err := t.unseal(ctx); err != nil {
		t.turn.Leave()
		return nil, err
	}
	return func() {
		if t.unseal(ctx) != nil {
			retry.Wake(t.changed)
		}
		t.turn.Leave()
	}, nil
}

// seal proposes changes that put topics into LinkSealed, and waits until their logs can no longer change. It returns
// the topics and the final reports. blockers names the partitions that did not settle in time.
func (t *task) seal(ctx context.Context, changes []command.LinkChange) (
	topics []image.TopicInfo, final logs, blockers []string, err error,
) {
	if err := t.propose(ctx, command.ChangeLink{Topics: changes}); err != nil {
		return nil, nil, nil, err
	}
	img := t.Metadata.Image()
	for _, change := range changes {
		topic, _ := img.TopicInfoByID(change.ID)
		if !topic.Link.Is(image.LinkSealed) {
			return nil, nil, nil, fmt.Errorf("the controller has changed: %w", kafka.InvalidUpdateVersion)
		}
		topics = append(topics, topic)
	}
	final, blockers = t.await(ctx, topics, func(l logs) []string { return l.unsettled(topics) })
	return topics, final, blockers, nil
}

// await collects the leaders' reports until blocking returns no blockers or settleTimeout passes. It returns the last
// reports and blockers.
func (t *task) await(ctx context.Context, topics []image.TopicInfo, blocking func(logs) []string) (logs, []string) {
	backoff, start := retry.Backoff{Min: 5 * time.Millisecond, Max: 250 * time.Millisecond}, time.Now()
	for {
		found := t.collect(ctx, topics, ReportRequest{Flush: true, Examine: true})
		blockers := blocking(found)
		if len(blockers) == 0 || time.Since(start) > settleTimeout || retry.Sleep(ctx, backoff.Next()) != nil {
			return found, blockers
		}
	}
}

func (t *task) unseal(ctx context.Context) error {
	var cmd command.ChangeLink
	for _, topic := range inState(t.Metadata.Image().LinkTopics(t.name), image.LinkSealed) {
		cmd.Topics = append(cmd.Topics,
			command.LinkChange{ID: topic.ID, Revision: topic.Link.Revision, Link: topic.Link.Unsealed()})
	}
	return t.propose(ctx, cmd)
}

// repair completes interrupted changes. It restores topics in LinkSealed to their previous state, and opens the topics
// in LinkEnding for writes once all their transactions have ended. blockers explains why they cannot be opened yet. The
// caller must hold t.turn.
func (t *task) repair(ctx context.Context) (blockers []string, err error) {
	if err := t.unseal(ctx); err != nil {
		return nil, err
	}
	ending := inState(t.Metadata.Image().LinkTopics(t.name), image.LinkEnding)
	if blockers := t.unended(ending)(t.collect(ctx, ending, ReportRequest{Flush: true})); len(blockers) > 0 {
		return blockers, nil
	}
	var cmd command.ChangeLink
	for _, topic := range ending {
		cmd.Topics = append(cmd.Topics, changeTo(topic, image.LinkOpen, ""))
	}
	return nil, t.propose(ctx, cmd)
}

func (t *task) unended(topics []image.TopicInfo) func(logs) []string {
	return func(l logs) []string { return append(l.unsettled(topics), l.undecided(topics, t.Now())...) }
}
