package link

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// pollTimeout limits one poll of the source. Topics that it has not created by then are left to the next poll.
	pollTimeout = time.Minute
	// partitionsPerInterval slows down the polls of large links: the pause between polls grows by one Interval for every
	// partitionsPerInterval partitions. This bounds the CPU time of a large, idle link.
	partitionsPerInterval = 4000
)

type pollOptions struct {
	allConfigs    bool // read the settings of all topics and groups, even if they are not due
	retryRejected bool // re-examine the existing topics that an earlier poll refused to adopt
}

// pass holds the state of one poll of the source.
type pass struct {
	*task
	pollOptions
	img      *image.Image // taken before the source's metadata was read
	link     *image.Link
	topics   []image.TopicInfo
	metadata *source.Metadata
	skipped  []Skipped
}

// runPolls polls the source periodically until ctx ends.
func (t *task) runPolls(ctx context.Context) {
	for {
		_, _ = t.poll(ctx, pollOptions{}) // poll saves its error for the status
		partitions := 0
		for _, topic := range t.Metadata.Image().LinkTopics(t.name) {
			partitions += int(topic.PartitionCount)
		}
		if retry.Sleep(ctx, t.Interval*time.Duration(1+partitions/partitionsPerInterval)) != nil {
			return
		}
	}
}

// poll brings the link's topics up to date with the source, and returns those that it has skipped.
func (t *task) poll(parent context.Context, options pollOptions) ([]Skipped, error) {
	if err := t.polling.Enter(parent); err != nil {
		return nil, errors.New(cmp.Or(t.snapshot().failure, "it has not responded in time"))
	}
	defer t.polling.Leave()
	ctx, cancel := context.WithTimeout(parent, pollTimeout)
	defer cancel()
	p := &pass{task: t, pollOptions: options, img: t.Metadata.Image()}
	if p.link, _ = p.img.Link(t.name); p.link == nil {
		return nil, noLink(t.name)
	}
	p.topics = p.img.LinkTopics(t.name)
	needed := p.link.Active() || len(inState(p.topics, image.LinkCopying)) > 0
	var err error
	if needed || len(p.watched()) > 0 {
		err = p.run(ctx)
	}
	if parent.Err() == nil {
		p.record(err, needed)
	}
	return p.skipped, err
}

func (p *pass) run(ctx context.Context) (err error) {
	if p.metadata, err = p.source(p.link).Metadata(ctx, nil); err != nil {
		return err
	}
	found := p.collect(ctx, inState(p.topics, image.LinkCopying), ReportRequest{})
	p.describeTopics(p.topics, found)
	if err := p.stopGone(ctx, found); err != nil {
		return err
	}
	fresh, existing := p.sortNew()
	if !p.link.Active() {
		p.skipInactive(fresh, existing)
		fresh, existing = nil, nil
	}
	if err := p.adopt(ctx, existing); err != nil {
		return err
	}
	if err := p.follow(ctx, fresh, p.withoutUsed(ctx, p.missedTombstones(found))); err != nil {
		return err
	}
	p.watch(ctx)
	p.copyAccess(ctx)
	p.copyGroupConfigs(ctx)
	p.readStalledEnds(ctx, found)
	return nil
}

const notCopiedInTime = "it was not copied before the link was promoted"

// skipInactive marks the source's new topics as skipped, because the link is paused or promoted.
func (p *pass) skipInactive(fresh []*source.Topic, existing []image.TopicInfo) {
	paused := errors.New("the link is paused")
	for _, from := range fresh {
		p.skip(from.Name, paused)
	}
	for _, topic := range existing {
		if rejected := p.note(topic.ID, nil).rejected; rejected != "" || p.link.Promoted {
			p.skip(topic.Name, conflictError(cmp.Or(rejected, notCopiedInTime)))
		} else {
			p.skip(topic.Name, paused)
		}
	}
}

// record saves the outcome of a poll for the status, and logs new problems. needed is false if the link no longer
// copies anything. err then does not count as a failure, because the source may have been shut down.
func (p *pass) record(err error, needed bool) {
	failure, img := "", p.Metadata.Image()
	if err != nil && needed && !errors.Is(err, kafka.InvalidUpdateVersion) {
		failure = err.Error()
	}
	before := p.snapshot()
	if failure != "" && before.failure == "" {
		p.logger.Warn("failed to poll the source of a link, retrying", "err", err)
	}
	logged := map[string]bool{}
	for _, topic := range before.skipped {
		logged[topic.Topic] = true
	}
	for _, topic := range p.skipped {
		if err == nil && !topic.Deliberate && !topic.pending && !logged[topic.Topic] {
			p.logger.Warn("skipped a topic of the source", "topic", topic.Topic, "reason", topic.Reason)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.failure = failure
	if p.metadata != nil {
		p.known.contactAt = p.Now().UnixMilli()
	}
	if err == nil {
		slices.SortFunc(p.skipped, func(a, b Skipped) int { return cmp.Compare(a.Topic, b.Topic) })
		p.known.skipped = p.skipped
	}
	maps.DeleteFunc(p.known.topics, func(id kafka.TopicID, _ *topicKnowledge) bool {
		_, exists := img.TopicInfoByID(id)
		return !exists
	})
}

// snapshot returns a copy of t.known without the per-topic state.
func (t *task) snapshot() knowledge {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.known
	known.topics = nil
	return known
}

// stopGone stops the topics that the source has deleted or recreated, and restarts a stopped topic if its id reappears
// at the source.
func (p *pass) stopGone(ctx context.Context, found logs) error {
	var cmd command.ChangeLink
	var suspects, stopped []image.TopicInfo
	for _, topic := range inState(p.topics, image.LinkCopying, image.LinkPaused, image.LinkStopped) {
		from, hasID := p.metadata.Topic(topic.Name), !topic.Link.SourceID.IsZero()
		switch {
		case topic.Link.Is(image.LinkStopped):
			if topic.Link.Reason == image.StopGone && hasID && from != nil && from.ID == topic.Link.SourceID {
				cmd.Topics = append(cmd.Topics, changeTo(topic, p.afterStop(topic), ""))
			}
		case !hasID && found.stopped(topic, image.StopGone):
			stopped = append(stopped, topic)
		case from == nil || replaced(topic, from):
			suspects = append(suspects, topic)
		}
	}
	// Ask by name: the list of all topics also omits those that the link's user may no longer describe.
	if len(suspects) > 0 {
		named, err := p.source(p.link).Metadata(ctx, namesOf(suspects))
		if err != nil {
			return err
		}
		stopped = append(stopped, slices.DeleteFunc(suspects, func(topic image.TopicInfo) bool {
			return !gone(topic, named.Topic(topic.Name))
		})...)
	}
	for _, topic := range stopped {
		p.logger.Warn("stopped a linked topic", "topic", topic.Name, "reason", stopText(image.StopGone))
		change := changeTo(topic, image.LinkStopped, image.StopGone)
		change.Link.Before = topic.Link.State
		cmd.Topics = append(cmd.Topics, change)
	}
	return p.propose(ctx, cmd)
}

func (p *pass) afterStop(topic image.TopicInfo) image.LinkState {
	if p.link.Paused || topic.Link.Before != image.LinkCopying {
		return image.LinkPaused
	}
	return image.LinkCopying
}

// stopped reports whether the copy of any partition of a topic has stopped for the given reason. An empty reason
// matches all reasons.
func (l logs) stopped(topic image.TopicInfo, reason string) bool {
	return slices.ContainsFunc(partitionsOf(topic), func(tp kafka.TopicPartition) bool {
		return l[tp] != nil && l[tp].Stop != "" && (reason == "" || l[tp].Stop == reason)
	})
}

// missedTombstones returns the topics to copy again automatically, because the source may have compacted tombstones
// away before they were copied. A topic that was already copied again qualifies only if it has caught up since, so that
// a slow copy does not restart forever.
func (p *pass) missedTombstones(found logs) (again []image.TopicInfo) {
	for _, topic := range inState(p.topics, image.LinkCopying) {
		from := p.metadata.Topic(topic.Name)
		if found.stopped(topic, image.StopTombstones) && !found.stopped(topic, image.StopGone) && from != nil &&
			!replaced(topic, from) && !p.img.Forbids(topic, image.CopyAgain) &&
			(!topic.Link.CopiedAgain || p.note(topic.ID, nil).followed) {
			again = append(again, topic)
		}
	}
	return again
}

// withoutUsed filters out the topics in which a group's offset was set in this cluster rather than copied. Replacing
// such a topic with a new copy would reset the group to its offsets at the source. If the check fails, it returns no
// topics.
func (p *pass) withoutUsed(ctx context.Context, topics []image.TopicInfo) []image.TopicInfo {
	if len(topics) == 0 {
		return nil
	}
	used, err := p.UsedTopics(ctx, p.name, namesOf(topics))
	if err != nil {
		return nil // the next poll asks again
	}
	return slices.DeleteFunc(topics, func(topic image.TopicInfo) bool { return slices.Contains(used, topic.Name) })
}

// sortNew classifies the selected source topics that the link does not copy yet: fresh must be created, and existing
// already exist in this cluster. Topics that must not be copied are added to p.skipped.
func (p *pass) sortNew() (fresh []*source.Topic, existing []image.TopicInfo) {
	selection, _ := Select(p.link) // checked when the link was created
	for i := range p.metadata.Topics {
		from := &p.metadata.Topics[i]
		topic, exists := p.img.TopicInfo(from.Name)
		ours := topic.Link != nil && topic.Link.Name == p.name && topic.Link.Reason != image.StopLinkDeleted
		if ours || !selection.Topic(from.Name) {
			continue
		}
		_, deleted := slices.BinarySearch(p.link.Deleted, from.Name)
		skipped := Skipped{Topic: from.Name, Reason: copyOfCopy(p.img, p.link, from), Deliberate: true}
		switch {
		case skipped.Reason != "":
		case deleted:
			skipped.Reason = "it was deleted here; `firn link resume " + p.name + " " + from.Name + "` copies it again"
		case exists:
			existing = append(existing, topic)
		case p.link.Promoted:
			skipped.Reason, skipped.Deliberate = notCopiedInTime, false
		default:
			fresh = append(fresh, from)
		}
		if skipped.Reason != "" {
			p.skipped = append(p.skipped, skipped)
		}
	}
	return fresh, existing
}

// copyOfCopy returns the reason to skip a topic that is itself a linked copy at the source, or "" if there is none.
func copyOfCopy(img *image.Image, link *image.Link, from *source.Topic) string {
	switch {
	case from.Link == "":
	case from.LinkSource == img.ClusterID.String():
		return "the source copies it from this cluster"
	case !link.Chain:
		return "the source copies it through its link " + from.Link + "; only a link with --chain takes such topics"
	}
	return ""
}

func (p *pass) copyAccess(ctx context.Context) {
	failure := ""
	if p.link.Active() && (p.link.ACLs || p.link.Quotas) {
		if err := p.CopyAccess(ctx, p.link); err != nil {
			failure = err.Error()
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.access = failure
}
