package link

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// The functions of this file do no I/O. Most return blockers: messages that explain why topics cannot be promoted yet.

type offsets = map[kafka.TopicPartition]source.Result[source.Offset]

// sourceView holds the metadata and offsets that the source has reported for some topics.
type sourceView struct {
	metadata  *source.Metadata
	ends      offsets
	epochEnds offsets // where the leader epoch of our last batch ends at the source
}

// diverges reports whether the source's leader epochs show that it lacks the last batch of the local log that r
// describes. It returns false if the source did not report them.
func (v sourceView) diverges(tp kafka.TopicPartition, r *Report) bool {
	end, asked := v.epochEnds[tp]
	return asked && end.Err == nil && end.Value.Offset >= 0 &&
		!epochs.End{Epoch: end.Value.LeaderEpoch, EndOffset: end.Value.Offset}.Covers(r.LastEpoch, r.End)
}

// lastEpochs returns the leader epoch of each log's last batch. It omits the partitions for which the source reported
// no leader epoch with its end offset. Those use an old message format without epochs, so the epochs of their copied
// batches were assigned locally.
func (l logs) lastEpochs(topics []image.TopicInfo, ends offsets) map[kafka.TopicPartition]kafka.LeaderEpoch {
	epochs := map[kafka.TopicPartition]kafka.LeaderEpoch{}
	for _, tp := range partitionsOf(topics...) {
		if r := l[tp]; r != nil && r.LastEpoch >= 0 && ends[tp].Err == nil && ends[tp].Value.LeaderEpoch >= 0 {
			epochs[tp] = r.LastEpoch
		}
	}
	return epochs
}

func noReport(tp kafka.TopicPartition) string {
	return fmt.Sprintf("%s has no responding leader in this cluster", tp)
}

func (l logs) unreported(topics []image.TopicInfo) (blockers []string) {
	for _, tp := range partitionsOf(topics...) {
		if l[tp] == nil {
			blockers = append(blockers, noReport(tp))
		}
	}
	return blockers
}

// unsettled returns a blocker message for each partition that has no report or is not fully replicated, so that a
// leader election could still change its end offset.
func (l logs) unsettled(topics []image.TopicInfo) []string {
	blockers := l.unreported(topics)
	for _, tp := range partitionsOf(topics...) {
		if r := l[tp]; r != nil && (!r.Settled || r.HighWatermark != r.End) {
			blockers = append(blockers, fmt.Sprintf("%s is not fully replicated in this cluster yet", tp))
		}
	}
	return blockers
}

func (l logs) transactions(topics []image.TopicInfo) (all []Transaction) {
	for _, tp := range partitionsOf(topics...) {
		if r := l[tp]; r != nil {
			for _, open := range r.Open {
				all = append(all, Transaction{TopicPartition: tp, OpenTransaction: open})
			}
		}
	}
	return all
}

func (l logs) undecided(topics []image.TopicInfo, now time.Time) (blockers []string) {
	for _, open := range l.transactions(topics) {
		blockers = append(blockers, fmt.Sprintf("producer %d has an open transaction in %s from offset %d, last written "+
			"%s ago", open.ProducerID, open.TopicPartition, open.FirstOffset,
			max(now.Sub(time.UnixMilli(open.Timestamp)), 0).Round(time.Second)))
	}
	return blockers
}

// replaced reports whether the source's topic has been recreated since it was copied.
func replaced(topic image.TopicInfo, from *source.Topic) bool {
	if id := topic.Link.SourceID; !id.IsZero() && !from.ID.IsZero() {
		return id != from.ID
	}
	return from.Err == nil && len(from.Partitions) < int(topic.PartitionCount)
}

// gone reports whether the source has deleted or recreated a topic. from must come from a Metadata request that named
// the topic.
func gone(topic image.TopicInfo, from *source.Topic) bool {
	return from != nil && (errors.Is(from.Err, kafka.UnknownTopicOrPartition) || replaced(topic, from))
}

// differing returns a blocker message for each topic or partition that is not known to have exactly the same committed
// records as the source.
func (l logs) differing(topics []image.TopicInfo, view sourceView) (blockers []string) {
	for _, topic := range topics {
		switch from := view.metadata.Topic(topic.Name); {
		case from == nil || gone(topic, from):
			blockers = append(blockers, fmt.Sprintf("topic %s: %s", topic.Name, stopText(image.StopGone)))
		case from.Err != nil:
			blockers = append(blockers, fmt.Sprintf("the source does not describe topic %s: %v", topic.Name, from.Err))
		case len(from.Partitions) != int(topic.PartitionCount):
			blockers = append(blockers, fmt.Sprintf("topic %s has %d partitions at the source, and %d here", topic.Name,
				len(from.Partitions), topic.PartitionCount))
		default:
			for i, tp := range partitionsOf(topic) {
				if text := difference(tp, l[tp], from.Partitions[i].LeaderEpoch, view); text != "" {
					if topic.Link.Is(image.LinkPaused) {
						text += ", and it is paused"
					}
					blockers = append(blockers, text)
				}
			}
		}
	}
	return blockers
}

func difference(tp kafka.TopicPartition, r *Report, sourceEpoch kafka.LeaderEpoch, view sourceView) string {
	end, epochEnd := view.ends[tp], view.epochEnds[tp]
	switch {
	case r == nil:
		return noReport(tp)
	case r.Stop != "":
		return fmt.Sprintf("%s is stopped: %s", tp, r.Reason)
	case end.Err != nil:
		return fmt.Sprintf("the end offset of %s at the source is unknown: %v", tp, end.Err)
	case r.HighWatermark < end.Value.Offset && !breakage.LinkPromotesEarly:
		return fmt.Sprintf("%s is %d records behind the source", tp, end.Value.Offset-r.HighWatermark)
	case epochEnd.Err != nil:
		return fmt.Sprintf("the leader epochs of %s at the source are unknown: %v", tp, epochEnd.Err)
	case r.End > end.Value.Offset, sourceEpoch >= 0 && r.LastEpoch > sourceEpoch, view.diverges(tp, r):
		return fmt.Sprintf("%s has records that the source does not have", tp)
	}
	return ""
}

// growing returns a blocker message for each partition whose end offset at the source changed between two reads, or
// could not be read the first time.
func growing(topics []image.TopicInfo, before, after offsets) (blockers []string) {
	for _, tp := range partitionsOf(topics...) {
		switch a, b := before[tp], after[tp]; {
		case b.Err != nil: // logs.differing reports this error
		case a.Err != nil:
			blockers = append(blockers, fmt.Sprintf("failed to read the end offset of %s at the source: %v", tp, a.Err))
		case a.Value.Offset != b.Value.Offset:
			blockers = append(blockers, fmt.Sprintf("a producer still writes to %s at the source", tp))
		}
	}
	return blockers
}

// undeleted returns a blocker message for each partition that follows the source's deletions, but whose log start
// offset is still below the source's. A paused topic will not catch up, so it gets a warning instead.
func (l logs) undeleted(img *image.Image, topics []image.TopicInfo, starts offsets) (blockers, warnings []string) {
	for _, topic := range topics {
		if img.Forbids(topic, image.FollowDeletion) {
			continue
		}
		for _, tp := range partitionsOf(topic) {
			switch r, start := l[tp], starts[tp]; {
			case start.Err != nil:
				blockers = append(blockers, fmt.Sprintf("the log start offset of %s at the source is unknown: %v", tp, start.Err))
			case r.Start >= start.Value.Offset:
			case topic.Link.Is(image.LinkPaused):
				warnings = append(warnings, fmt.Sprintf("%s keeps offsets %d to %d, which the source deleted while the topic "+
					"was paused", tp, r.Start, start.Value.Offset-1))
			default:
				blockers = append(blockers, fmt.Sprintf("%s still has records that the source has deleted", tp))
			}
		}
	}
	return blockers, warnings
}

// producers returns the transactional producers that have written to the given topics.
func (l logs) producers(topics []image.TopicInfo) map[int64]bool {
	ids := map[int64]bool{}
	for _, tp := range partitionsOf(topics...) {
		if r := l[tp]; r != nil {
			for _, id := range r.Producers {
				ids[id] = true
			}
		}
	}
	return ids
}

// torn returns a blocker for each partition that may lack records or markers of a transaction by the producers in ids.
// behind maps each partition whose copy lags to its producers at the source.
func (l logs) torn(topics []image.TopicInfo, ids map[int64]bool,
	behind map[kafka.TopicPartition]source.Result[[]source.Producer],
) (blockers []string) {
	for _, tp := range partitionsOf(topics...) {
		at := behind[tp]
		switch r := l[tp]; {
		case r != nil && slices.ContainsFunc(r.Open, func(open OpenTransaction) bool { return ids[open.ProducerID] }):
			blockers = append(blockers, fmt.Sprintf("a producer of these topics has an open transaction in %s", tp))
		case at.Err != nil || slices.ContainsFunc(at.Value, func(p source.Producer) bool { return ids[p.ID] }):
			blockers = append(blockers, fmt.Sprintf("%s is behind, and may share transactions with these topics", tp))
		}
	}
	return blockers
}

// reconcile sets the outcome of each open transaction, and returns an explanation for each. Entries with the same
// producer id and epoch may be one transaction in several partitions, so none of them is committed if the source's
// decision about any of them is unknown.
func reconcile(open []Transaction, decisions []source.Decision) (explanations []string) {
	producer := func(i int) [2]int64 { return [2]int64{open[i].ProducerID, int64(open[i].ProducerEpoch)} }
	unknown := map[[2]int64]bool{}
	for i, decision := range decisions {
		unknown[producer(i)] = unknown[producer(i)] || !decision.Known
	}
	for i, decision := range decisions {
		outcome := "aborted"
		if open[i].Committed = decision.Commit && !unknown[producer(i)]; open[i].Committed {
			outcome = "committed"
		} else if decision.Commit {
			decision.Reason += ", but its outcome in another partition is unknown"
		}
		explanations = append(explanations, fmt.Sprintf("the transaction of producer %d in %s was %s: %s",
			open[i].ProducerID, open[i].TopicPartition, outcome, decision.Reason))
	}
	return explanations
}

// cuts returns the promotion point of each of a topic's partitions: the offset at which the copied records end, the
// leader epoch for new records, and the source's end offset. view may be empty.
func (l logs) cuts(topic image.TopicInfo, view sourceView) []image.LinkCut {
	cuts := make([]image.LinkCut, topic.PartitionCount)
	var from *source.Topic
	if view.metadata != nil {
		from = view.metadata.Topic(topic.Name)
	}
	for i, tp := range partitionsOf(topic) {
		r := l[tp]
		cuts[i] = image.LinkCut{Offset: r.End, Epoch: r.LeaderEpoch + epochs.Margin, SourceEnd: max(r.End, r.SourceEnd)}
		if from == nil || i >= len(from.Partitions) || topic.Link.Reason != "" || replaced(topic, from) {
			continue
		}
		cuts[i].Epoch = max(cuts[i].Epoch, from.Partitions[i].LeaderEpoch+epochs.Margin)
		if end, asked := view.ends[tp]; asked && end.Err == nil {
			cuts[i].SourceEnd = end.Value.Offset
		}
	}
	return cuts
}
