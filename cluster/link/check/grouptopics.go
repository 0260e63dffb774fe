package check

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// catchUpWait is how long a copy is given to reach the source's end offsets before it is reported as behind. The copy
	// of a busy source always lags a little.
	catchUpWait = time.Second
	// leadersTimeout limits the wait for reports from this cluster's partition leaders.
	leadersTimeout = 5 * time.Second
)

// checkGroupTopics adds findings for Kafka Streams state topics that are not copied, and for groups whose input or
// state topics are still behind the source.
func (r *run) checkGroupTopics(ctx context.Context, commits map[string][]source.Commit) {
	metadata, err := r.client.Metadata(ctx, nil)
	if err != nil {
		r.add(kind{Warning, "not-checked", "Listing the topics of groups failed", ""}.because(err), "groups")
		return
	}
	r.checkGroupEpochs(ctx, metadata, commits)
	behind := r.topicsBehind(ctx, metadata)
	for group, offsets := range commits {
		inputs := map[string]bool{}
		for _, commit := range offsets {
			if r.selection.Topic(commit.Topic) {
				inputs[commit.Topic] = true
			}
		}
		if len(inputs) == 0 {
			continue
		}
		for _, topic := range metadata.Topics {
			isState := link.IsStreamsTopic(group, topic.Name)
			if _, exists := r.image.TopicInfo(topic.Name); isState && !exists &&
				(!r.selection.Topic(topic.Name) || slices.Contains(r.link.Deleted, topic.Name)) {
				r.add(kind{Error, "streams-state", "The link copies the offsets of a Kafka Streams application but not these " +
					"topics, so it would continue here without its state",
					"Include them, or leave its group out with --groups."}, topic.Name)
			}
			if (isState || inputs[topic.Name]) && slices.Contains(behind, topic.Name) {
				r.add(kind{Warning, "groups-behind", "The copy of " + topic.Name + " is behind. If these groups move now, " +
					"they wait for it", "Wait with `firn link status " + r.link.Name + " --wait`."}, group)
			}
		}
	}
}

func (r *run) topicsBehind(ctx context.Context, metadata *source.Metadata) []string {
	topics := r.image.LinkTopics(r.link.Name)
	names := make([]string, len(topics))
	for i, topic := range topics {
		names[i] = topic.Name
	}
	ends := link.ReadEnds(ctx, r.client, r.image, metadata, names)
	ctx, cancel := context.WithTimeout(ctx, leadersTimeout)
	defer cancel()
	for waited := false; ; waited = true {
		found := link.Collect(ctx, r.Image, r.Brokers, topics, link.ReportRequest{Flush: true})
		behind := ends.Behind(r.Image(), found, func(string) bool { return false })
		if len(behind) == 0 || waited || retry.Sleep(ctx, catchUpWait) != nil {
			return behind
		}
	}
}

// checkGroupEpochs adds a finding for groups whose committed offsets lie beyond the end of their leader epoch. The link
// rewinds such offsets, so the groups may read records again.
func (r *run) checkGroupEpochs(ctx context.Context, metadata *source.Metadata, commits map[string][]source.Commit) {
	selected := map[string]source.Result[[]source.Commit]{}
	for group, offsets := range commits {
		selected[group] = source.Result[[]source.Commit]{Value: slices.DeleteFunc(slices.Clone(offsets),
			func(commit source.Commit) bool { return !r.selection.Topic(commit.Topic) })}
	}
	r.client.Resolve(ctx, metadata, selected)
	for group, result := range selected { // an unavailable partition has its own finding
		if source.AnyRewound(result.Value) {
			r.add(kind{Warning, "groups-repeat", "These groups have offsets beyond the end of their leader epoch, and " +
				"continue here at that end. Either the source has lost records, or their client commits an outdated epoch",
				"If the source had no unclean election, stop them and commit their offsets there without an epoch."}, group)
		}
	}
}
