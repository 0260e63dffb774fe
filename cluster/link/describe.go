package link

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// followingWithin is the lag below which a topic's state is Following rather than Copying.
	followingWithin = 10 * time.Second
	// statusTimeout bounds the wait for the partition leaders, and separately the wait for the group coordinators.
	statusTimeout = time.Second
	// sampleEvery is the shortest time over which rates are measured.
	sampleEvery = 2 * time.Second
)

func (t *task) status(ctx context.Context, link *image.Link) Status {
	topics, known := t.Metadata.Image().LinkTopics(t.name), t.snapshot()
	linked := slices.DeleteFunc(slices.Clone(topics), func(topic image.TopicInfo) bool { return !topic.Linked() })
	collecting, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	found := t.collect(collecting, linked, ReportRequest{})
	s := Status{
		Link: *link, Error: known.failure, ContactAt: known.contactAt, Skipped: known.skipped,
		Topics: t.describeTopics(topics, found), Transactions: found.transactions(linked),
	}
	for _, topic := range linked {
		if warning := t.note(topic.ID, nil).warning; warning != "" {
			s.Warnings = append(s.Warnings, Warning{topic.Name, warning})
		}
		s.addReports(topic, found, t.Now())
	}
	if known.access != "" && link.Active() {
		s.Warnings = append(s.Warnings, Warning{Text: known.access})
	}
	if known.groupConfigs != "" && link.Active() {
		s.Warnings = append(s.Warnings, Warning{Text: known.groupConfigs})
	}
	s.Warnings = append(s.Warnings, t.schemaWarnings(topics)...)
	asking, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var err error
	if s.Groups, err = t.Groups(asking, t.name); err != nil && len(linked) > 0 {
		s.Warnings = append(s.Warnings, Warning{Text: "groups: " + err.Error()})
	}
	if len(linked) > 0 && slices.ContainsFunc(s.Groups, func(g Group) bool { return g.Rewound && !g.Here }) {
		s.Warnings = append(s.Warnings, Warning{Text: "some groups would repeat records here, because their offsets are " +
			"beyond the end of their leader epoch; `firn link check " + t.name + "` names them"})
	}
	s.summarize()
	return s
}

func (s *Status) addReports(topic image.TopicInfo, found logs, now time.Time) {
	if topic.Link.CopiedAgain {
		whole := Range{TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: -1}}
		s.Events = append(s.Events, Event{EventCopiedAgain, whole, topic.Link.LinkedAt})
	}
	for _, tp := range partitionsOf(topic) {
		if r := found[tp]; r != nil {
			s.Events, s.Throttled = append(s.Events, r.Events...), max(s.Throttled, r.Throttled)
			if r.SourceEnd >= 0 && topic.Link.Is(image.LinkCopying) {
				s.ContactAt = max(s.ContactAt, now.Add(-r.SinceContact).UnixMilli())
			}
		}
	}
}

// worse returns the state that needs more attention.
func worse(a, b State) State {
	order := []State{Open, Following, Copying, Paused, Promoting, Waiting, Stopped}
	return order[max(slices.Index(order, a), slices.Index(order, b))]
}

func (s *Status) summarize() {
	switch s.State = Open; {
	case s.Link.Paused:
		s.State = Paused
	case len(s.Topics) == 0 && !s.Link.Promoted:
		s.State = Following
	}
	for _, topic := range s.Topics {
		s.State = worse(s.State, topic.State)
		sum, p := &s.Progress, topic.Progress
		sum.RecordsBehind += p.RecordsBehind
		sum.BytesPerSecond += p.BytesPerSecond
		sum.SecondsBehind = max(sum.SecondsBehind, p.SecondsBehind)
		if p.SecondsLeft < 0 || sum.SecondsLeft >= 0 && p.SecondsLeft > sum.SecondsLeft {
			sum.SecondsLeft = p.SecondsLeft
		}
	}
	switch {
	case s.State == Open || s.State == Paused:
		s.Error = ""
	case s.Error != "":
		s.State = worse(s.State, Waiting)
	case slices.ContainsFunc(s.Skipped, func(topic Skipped) bool { return topic.pending }):
		s.State = worse(s.State, Copying)
	}
}

// describeTopics returns the status of each topic. It also records a progress sample and the source's end offsets.
func (t *task) describeTopics(topics []image.TopicInfo, found logs) []TopicStatus {
	all, now := make([]TopicStatus, len(topics)), time.Now()
	for i, topic := range topics {
		t.note(topic.ID, func(known *topicKnowledge) { all[i] = describeTopic(topic, found, known, now) })
	}
	return all
}

func describeTopic(topic image.TopicInfo, found logs, known *topicKnowledge, now time.Time) TopicStatus {
	s := TopicStatus{Topic: topic.Name, Partitions: int(topic.PartitionCount)}
	s.SourceRetentionMs = cmp.Or(known.retentionMs, -1)
	if known.history.levelAt.IsZero() {
		known.history.levelAt = now
	}
	switch topic.Link.State {
	case image.LinkCopying:
		known.sourceEnds = found.sourceEnds(topic, known.sourceEnds)
		s.describeCopy(topic, found, known, now)
		known.followed = known.followed || s.State == Following
		if now.Before(known.promotingUntil) {
			s.State = worse(s.State, Promoting)
		}
	case image.LinkPaused:
		s.State = Paused
		for i, tp := range partitionsOf(topic) {
			if r := found[tp]; r != nil && i < len(known.sourceEnds) {
				s.Progress.RecordsBehind += max(known.sourceEnds[i]-r.HighWatermark, 0)
			}
		}
		if s.Progress.RecordsBehind > 0 {
			s.Progress.SecondsBehind, s.Progress.SecondsLeft = int64(now.Sub(known.history.levelAt).Seconds()), -1
		}
	case image.LinkStopped:
		s.State, s.Stop, s.Reason = Stopped, topic.Link.Reason, stopText(topic.Link.Reason)
	case image.LinkOpen:
		s.State, s.WrittenAtSource = Open, writtenAtSource(topic.Link, known.sourceEnds)
	default:
		s.State = Promoting
	}
	return s
}

// sourceEnds returns the source's end offsets for a topic, indexed by partition. before holds the previous end offsets,
// which are kept for the partitions whose leaders report none.
func (l logs) sourceEnds(topic image.TopicInfo, before []int64) []int64 {
	ends := make([]int64, topic.PartitionCount)
	copy(ends, before)
	for i, tp := range partitionsOf(topic) {
		if r := l[tp]; r != nil && r.SourceEnd >= 0 {
			ends[i] = r.SourceEnd
		}
	}
	return ends
}

func (s *TopicStatus) describeCopy(topic image.TopicInfo, found logs, known *topicKnowledge, now time.Time) {
	h := &known.history
	s.State = Following
	current, complete, behind := sample{at: now}, true, time.Duration(0)
	for _, tp := range partitionsOf(topic) {
		r := found[tp]
		state, reason := partitionState(tp, r)
		if r == nil && now.Sub(h.levelAt) < sampleEvery { // its leader is still opening the log
			state, reason = Copying, ""
		}
		if worse(s.State, state) != s.State || state == s.State && s.Reason == "" {
			s.State, s.Reason = state, reason
			if state == Stopped {
				s.Stop = r.Stop
			}
		}
		complete = complete && r != nil && r.SourceEnd >= 0
		if r != nil {
			current.bytes += r.Bytes
			records, age := known.lag(r, now)
			current.behind, behind = current.behind+records, max(behind, age)
		}
	}
	s.Progress = Progress{RecordsBehind: current.behind, SecondsBehind: int64(behind.Seconds()), SecondsLeft: -1}
	if complete {
		s.Progress.BytesPerSecond, s.Progress.SecondsLeft = h.add(current)
	}
	if s.State == Following {
		s.Progress.SecondsLeft, h.levelAt = 0, now
	}
}

func partitionState(tp kafka.TopicPartition, r *Report) (state State, reason string) {
	switch {
	case r == nil:
		return Waiting, noReport(tp)
	case r.Stop != "":
		return Stopped, fmt.Sprintf("partition %d: %s", tp.Partition, cmp.Or(r.Reason, stopText(r.Stop)))
	case r.Waiting != "":
		return Waiting, fmt.Sprintf("partition %d: %s", tp.Partition, r.Waiting)
	case r.Delayed != "":
		return Copying, fmt.Sprintf("partition %d: %s", tp.Partition, r.Delayed)
	case !r.Readable || r.Behind >= followingWithin:
		return Copying, ""
	}
	return Following, ""
}

func stopText(stop string) string {
	switch stop {
	case image.StopGone:
		return "source topic gone: it was deleted or recreated"
	case image.StopDiverged:
		return "diverged: the copy has records that the source does not have"
	case image.StopLinkDeleted:
		return "its link was deleted"
	case image.StopRenamed:
		return "it was brought back under another name"
	}
	return stop
}

// history holds the progress samples from which a topic's copy rate and remaining time are derived.
type history struct {
	older, newer sample
	levelAt      time.Time // when the topic was last Following, or first seen
}

type sample struct {
	at            time.Time
	bytes, behind int64
}

// add records a sample, and returns the copy rate and the estimated time to catch up (-1 if the lag is not shrinking).
// Once there are enough samples, both are measured over at least sampleEvery.
func (h *history) add(current sample) (bytesPerSecond, secondsLeft int64) {
	if h.newer.at.IsZero() || current.bytes < h.newer.bytes { // a new partition leader restarts its byte count at 0
		h.older, h.newer = current, current
	} else if current.at.Sub(h.newer.at) >= sampleEvery {
		h.older, h.newer = h.newer, current
	}
	seconds := current.at.Sub(h.older.at).Seconds()
	if seconds <= 0 {
		return 0, -1
	}
	secondsLeft = -1
	if gained := h.older.behind - current.behind; gained > 0 {
		secondsLeft = int64(float64(current.behind) / float64(gained) * seconds)
	}
	return int64(float64(current.bytes-h.older.bytes) / seconds), secondsLeft
}
