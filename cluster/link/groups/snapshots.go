package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// maxSnapshots limits the snapshots of group offsets that are queued until the topics catch up. The longer the link's
	// lag, the further apart the snapshots are, and the more records groups reprocess after a failover.
	maxSnapshots = 16
	// reportsTimeout limits the wait for progress reports from this cluster's partition leaders. A partition without a
	// report counts as behind.
	reportsTimeout = 2 * time.Second
	// linkedWithin, plus one poll interval, is how long group offsets are held back for a source topic that the link has
	// not created in this cluster yet. The wait is limited because the link may never create the topic.
	linkedWithin = time.Minute
	// longestTransaction is Kafka's default transaction.max.timeout.ms.
	longestTransaction = 15 * time.Minute
)

type reports = map[kafka.TopicPartition]*link.Report

// snapshot holds the group offsets from one poll, and the source's end offsets of all topics, read just afterwards. The
// group offsets are stored once the copy has reached those end offsets. By then, all records that a group produced
// before its commit have been copied, so it can resume from the stored offsets without losing output.
type snapshot struct {
	at     time.Time
	groups map[string]polled // the groups that were read without an error
	ends   link.Ends
}

type polled struct {
	copying group.Copy
	share   bool
	offsets []group.SourceOffset
}

// backlog describes the snapshots whose end offsets the copy has not reached. It is immutable.
type backlog struct {
	since  time.Time // the time of the oldest snapshot; zero if there is none
	topics []string  // the topics that have not reached the oldest snapshot's end offsets
	// groups has an entry for each group whose newest offsets are not stored yet. The value lists the group's lagging
	// topics.
	groups  map[string][]string
	problem string
}

func always(string) bool { return true }
func never(string) bool  { return false }

// topicsOf returns the names of the link's unpromoted topics, plus the source topics in from that the link has yet to
// create in this cluster.
func topicsOf(img *image.Image, l *image.Link, state *linkState, from []source.Topic) (names []string) {
	for topic := range img.TopicInfos() {
		if belongs(topic, l) && topic.Linked() {
			names = append(names, topic.Name)
		}
	}
	for _, topic := range from {
		if _, exists := img.TopicInfo(topic.Name); !exists && state.takes(l, &topic) {
			names = append(names, topic.Name)
		}
	}
	return names
}

// takes reports whether a link is meant to start copying a topic of its source.
func (s *linkState) takes(l *image.Link, topic *source.Topic) bool {
	return l.Active() && s.selection.Topic(topic.Name) && !slices.Contains(l.Deleted, topic.Name) &&
		(topic.Link == "" || l.Chain)
}

// stoppedTopics returns the topics in which the copy of a partition has stopped.
func stoppedTopics(found reports) map[string]bool {
	stopped := map[string]bool{}
	for tp, r := range found {
		if r.Stop != "" {
			stopped[tp.Topic] = true
		}
	}
	return stopped
}

// readAllEnds reads the source's end offsets of all the link's topics. img must predate the read of the group offsets,
// or a topic that was promoted by force in the meantime would be left out.
func (f *Follower) readAllEnds(ctx context.Context, img *image.Image, l *image.Link) (link.Ends, error) {
	client := f.options.Source(l)
	metadata, err := client.Metadata(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("read the source's topics: %w", err)
	}
	return link.ReadEnds(ctx, client, img, metadata, topicsOf(img, l, f.stateOf(l), metadata.Topics)), nil
}

// collect returns the partition leaders' progress reports for the topics in ends, and updates f.diverged.
func (f *Follower) collect(ctx context.Context, ends link.Ends) reports {
	ctx, cancel := context.WithTimeout(ctx, reportsTimeout)
	defer cancel()
	var topics []image.TopicInfo
	for topic := range f.options.Metadata.Image().TopicInfos() {
		if _, wanted := ends[kafka.TopicPartition{Topic: topic.Name}]; wanted {
			topics = append(topics, topic)
		}
	}
	found := link.Collect(ctx, f.options.Metadata.Image, f.options.Brokers, topics, link.ReportRequest{Flush: true})
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range found {
		switch {
		case r.Stop == image.StopDiverged:
			f.diverged[r.Partition] = true
		case r.Verified:
			delete(f.diverged, r.Partition)
		case f.diverged[r.Partition]:
			// Restore the divergence, which a leader forgets when the topic is paused or enters image.LinkSealed.
			r.Stop = image.StopDiverged
		}
	}
	return found
}

// withSnapshot inserts a snapshot into a queue in time order. If the queue is full, it drops a snapshot from the
// middle. It always keeps the oldest, so that even a slow link eventually reaches some snapshot's end offsets.
func withSnapshot(queue []*snapshot, added *snapshot) []*snapshot {
	at := 0
	for ; at < len(queue) && !queue[at].at.After(added.at); at++ {
		queue[at].ends.Lower(added.ends)
		for id, one := range added.groups {
			if !slices.ContainsFunc(one.offsets, func(offset group.SourceOffset) bool { return !offset.Deleted }) {
				delete(queue[at].groups, id) // an older snapshot must not restore a deleted group
			}
		}
	}
	if queue = slices.Insert(queue, at, added); len(queue) <= maxSnapshots {
		return queue
	}
	closest, span := 1, func(i int) time.Duration { return queue[i+1].at.Sub(queue[i-1].at) }
	for i := 2; i < len(queue)-1; i++ {
		if span(i) < span(closest) {
			closest = i
		}
	}
	return slices.Delete(queue, closest, closest+1)
}

// storePassed queues a snapshot, which may be nil, and stores the group offsets of the newest snapshot whose end
// offsets the copy has reached. Offsets in the topics being promoted (final) wait only for those topics. It does not
// contact the source.
func (f *Follower) storePassed(ctx context.Context, l *image.Link, added *snapshot, final map[string]bool) error {
	state := f.stateOf(l)
	if err := state.storing.Enter(ctx); err != nil {
		return err
	}
	defer state.storing.Leave()
	if added != nil {
		state.snapshots = withSnapshot(state.snapshots, added)
	}
	if len(state.snapshots) == 0 {
		return nil
	}
	all := link.Ends{}
	for _, s := range state.snapshots {
		maps.Copy(all, s.ends)
	}
	found := f.collect(ctx, all)
	img, count := f.options.Metadata.Image(), 0
	if len(final) > 0 {
		behind := slices.DeleteFunc(added.ends.Behind(img, found, always), func(topic string) bool { return !final[topic] })
		if len(behind) > 0 && !breakage.LinkPromotesEarly {
			return fmt.Errorf("the copy of %s is behind them", strings.Join(behind, ", "))
		}
	}
	newest, passed := map[string]polled{}, map[string]polled{}
	for i, s := range state.snapshots {
		maps.Copy(newest, s.groups)
		if len(f.behind(img, s, found, always)) == 0 {
			maps.Copy(passed, s.groups)
			count = i + 1
		}
	}
	state.snapshots = slices.Delete(state.snapshots, 0, count)
	for id, one := range newest {
		one.offsets = slices.DeleteFunc(slices.Clone(one.offsets), func(offset group.SourceOffset) bool {
			topic, _ := img.TopicInfoByID(offset.TopicID)
			return topic.Name != offset.Topic || !topic.Linked() && !f.reads(topic, l)
		})
		holdBack(id, one.offsets, passed[id].offsets, found, final)
		newest[id] = one
	}
	if len(topicsOf(img, l, state, nil)) == 0 {
		state.snapshots = nil // no topic is being copied any longer
	}
	state.backlog.Store(f.backlogOf(img, state.snapshots, newest, found))
	return eachGroup(newest, func(_ string, one polled) error { return one.store(ctx, final) })
}

func (f *Follower) behind(img *image.Image, s *snapshot, found reports, decided func(string) bool) []string {
	return slices.DeleteFunc(s.ends.Behind(img, found, decided), func(name string) bool {
		_, exists := img.TopicInfo(name)
		return !exists && time.Since(s.at) > linkedWithin+f.options.Poll
	})
}

// holdBack keeps a group's stored offsets from running ahead of the copied records. passed holds older offsets of the
// group that the link has caught up with. For each offset ahead of those, holdBack sets Safe to the older offset, or to
// the log start offset if there is none: storing nothing would let auto.offset.reset skip to the end. It skips the
// topics being promoted (final).
func holdBack(id string, offsets, passed []group.SourceOffset, found reports, final map[string]bool) {
	before := make(map[kafka.TopicIDPartition]group.SourceOffset, len(passed))
	for _, one := range passed {
		before[kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}] = one
	}
	for i := range offsets {
		one := &offsets[i]
		last := before[kafka.TopicIDPartition{ID: one.TopicID, Partition: one.Partition}]
		safe := group.SafeOffset{Offset: max(last.Offset, 0), Metadata: last.Metadata}
		if r := found[one.TopicPartition]; r != nil && !kafka.IsImportPosition(id) {
			safe.Offset = max(safe.Offset, r.Start)
		}
		if safe.Offset < one.Offset && !final[one.Topic] {
			one.Safe = &safe
		}
	}
}

func (p polled) store(ctx context.Context, final map[string]bool) (err error) {
	var result group.CopyResult
	switch {
	case len(p.offsets) == 0:
	case p.share:
		err = p.copying.StoreStarts(ctx, p.offsets)
	default:
		result, err = p.copying.Store(ctx, p.offsets)
	}
	for _, one := range result.Pending {
		if final[one.Topic] {
			return fmt.Errorf("its offset in %s is in an open transaction at the source", one.TopicPartition)
		}
	}
	if kafka.CodeOf(err) == kafka.NotCoordinator && len(final) == 0 {
		return nil // the group's coordinator has changed since the snapshot
	}
	return err
}

func (f *Follower) backlogOf(img *image.Image, queue []*snapshot, newest map[string]polled, found reports) *backlog {
	if len(queue) == 0 {
		return &backlog{}
	}
	b := &backlog{since: queue[0].at, topics: f.behind(img, queue[0], found, always), groups: map[string][]string{}}
	uncopied, stopped := f.behind(img, queue[0], found, never), stoppedTopics(found)
	// Use the newest snapshot, because a consumer waits for its newest offsets.
	awaited := f.behind(img, queue[len(queue)-1], found, never)
	for id, one := range newest {
		ahead, reads := false, map[string]bool{}
		for _, offset := range one.offsets {
			ahead, reads[offset.Topic] = ahead || offset.Safe != nil, true
		}
		if !ahead {
			continue
		}
		b.groups[id] = nil
		for _, topic := range awaited {
			if reads[topic] && !stopped[topic] || link.IsStreamsTopic(id, topic) {
				b.groups[id] = append(b.groups[id], topic)
			}
		}
	}
	if len(uncopied)+len(stopped) == 0 && len(b.groups) > 0 && time.Since(b.since) > longestTransaction {
		b.problem = "their offsets have waited over 15 minutes for an open transaction; end it at the source"
	}
	return b
}
