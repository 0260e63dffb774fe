package link

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// task holds the controller's state for managing one link. Its metadata commands carry the link and topic revisions on
// which they are based, so neither a former controller nor a concurrent request can apply an outdated decision.
type task struct {
	*Options
	name   string
	term   uint64 // the controller's term; each term has its own task
	logger *slog.Logger
	// If not nil, replaces the shared source client; Preview sets it, because its link may not exist.
	client  *source.Client
	changed chan struct{} // wakes runRepairs after a metadata change or a failure to unseal topics; capacity 1
	// turn is a lock that an operation holds for as long as it keeps topics in LinkSealed. A topic that is sealed while
	// turn is free was therefore left behind by a failure.
	turn *limit.Gate
	// polling is a lock that is held during a poll. It is taken before turn.
	polling      *limit.Gate
	groupConfigs groupConfigs

	mu    sync.Mutex // guards known
	known knowledge
}

// knowledge holds the results of a task's polls since this node became the controller. It is not persisted.
type knowledge struct {
	failure      string // the error of the last poll
	access       string // why ACLs or quotas were not copied
	groupConfigs string // why settings of groups were not copied
	contactAt    int64
	skipped      []Skipped
	topics       map[kafka.TopicID]*topicKnowledge
}

type topicKnowledge struct {
	configsAt      time.Time // when its settings were last read
	retentionMs    int64     // retention.ms at the source; -1 if unlimited or only compacted; 0 if unknown
	warning        string
	rejected       string  // why an existing topic cannot become a copy
	sourceEnds     []int64 // the source's last known end offsets; never changed in place
	stalledEnds    []int64 // the source's end offsets at the last poll, if a partition was stalled
	loggedAt       time.Time
	promotingUntil time.Time
	followed       bool // the topic has reached the state Following at least once
	history        history
}

func newTask(options *Options, name string) *task {
	return &task{
		Options: options, name: name, logger: options.Logger.With("link", name), changed: make(chan struct{}, 1),
		turn: limit.NewGate(1), polling: limit.NewGate(1), known: knowledge{topics: map[kafka.TopicID]*topicKnowledge{}},
		groupConfigs: groupConfigs{last: map[string]map[string]string{}},
	}
}

// note returns a copy of a topic's topicKnowledge. If change is not nil, it first calls change to update it, while
// holding t.mu.
func (t *task) note(id kafka.TopicID, change func(*topicKnowledge)) topicKnowledge {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known.topics[id] == nil {
		t.known.topics[id] = &topicKnowledge{}
	}
	if change != nil {
		change(t.known.topics[id])
	}
	return *t.known.topics[id]
}

func (t *task) source(link *image.Link) *source.Client {
	if t.client != nil {
		return t.client
	}
	return t.Sources.For(source.Link{Name: link.Name, Addresses: link.Bootstrap, ClusterID: link.SourceCluster})
}

func (t *task) propose(ctx context.Context, cmd command.ChangeLink) error {
	if cmd.Link == nil && len(cmd.Topics) == 0 {
		return nil
	}
	_, err := t.Metadata.Propose(ctx, cmd)
	return err
}

// changeTo returns the change that puts a topic of a link into a state.
func changeTo(topic image.TopicInfo, state image.LinkState, reason string) command.LinkChange {
	next := *topic.Link
	next.State, next.Before, next.Reason = state, image.LinkNone, reason
	if state == image.LinkSealed {
		next.Before, next.Reason = topic.Link.State, topic.Link.Reason
	}
	return command.LinkChange{ID: topic.ID, Revision: topic.Link.Revision, Link: &next}
}

// named returns the link's topics with the given names, or all its topics if names is empty.
func (t *task) named(img *image.Image, names []string) (topics []image.TopicInfo, err error) {
	if len(names) == 0 {
		return img.LinkTopics(t.name), nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		topic, _ := img.TopicInfo(name)
		if topic.Link == nil || topic.Link.Name != t.name {
			return nil, fmt.Errorf("link %q has no topic %q: see `firn link status %[1]s`: %[3]w", t.name, name,
				kafka.ResourceNotFound)
		}
		topics = append(topics, topic)
	}
	return topics, nil
}

func inState(topics []image.TopicInfo, states ...image.LinkState) []image.TopicInfo {
	return slices.DeleteFunc(slices.Clone(topics), func(topic image.TopicInfo) bool {
		return !slices.ContainsFunc(states, topic.Link.Is)
	})
}

// namesOf returns the topics' names. It never returns nil, which in a Metadata request would mean all topics.
func namesOf(topics []image.TopicInfo) []string {
	names := make([]string, len(topics))
	for i := range topics {
		names[i] = topics[i].Name
	}
	return names
}

func partitionsOf(topics ...image.TopicInfo) (partitions []kafka.TopicPartition) {
	for _, topic := range topics {
		for i := range topic.PartitionCount {
			partitions = append(partitions, kafka.TopicPartition{Topic: topic.Name, Partition: i})
		}
	}
	return partitions
}

// listed joins up to ten items for a message, followed by the number of items omitted.
func listed(reasons []string) string {
	const shown = 10
	if len(reasons) > shown {
		return fmt.Sprintf("%s; and %d more", strings.Join(reasons[:shown], "; "), len(reasons)-shown)
	}
	return strings.Join(reasons, "; ")
}

// repairPause is the wait between two attempts to finish an interrupted change.
const repairPause = 500 * time.Millisecond

// runRepairs finishes the changes that a failure has interrupted, until ctx ends. It does not contact the source.
func (t *task) runRepairs(ctx context.Context) {
	for t.turn.Enter(ctx) == nil {
		blockers, err := t.repair(ctx)
		t.turn.Leave()
		if err != nil || len(blockers) > 0 {
			if retry.Sleep(ctx, repairPause) != nil {
				return
			}
			continue
		}
		select {
		case <-t.changed:
		case <-ctx.Done():
			return
		}
	}
}
