package link

import (
	"context"
	"fmt"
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
	// sourceTimeout limits one step of a link operation, such as a read from the source.
	sourceTimeout = 10 * time.Second
	// quietPeriod is how long the source's end offsets must stay unchanged before a promotion. Being caught up is not
	// enough: a fast copy catches up between two requests of a running producer, whose later records would not be copied.
	quietPeriod = 500 * time.Millisecond
	// promotingFor is how long the status shows topics as Promoting after a promotion attempt. It is longer than the pause
	// between attempts.
	promotingFor = 2 * maxAttemptPause
)

// promotion is one attempt to promote topics.
type promotion struct {
	*task
	change Change
	link   *image.Link       // nil if the link was deleted
	topics []image.TopicInfo // the requested topics that are not promoted yet
	result Promotion
}

// promote makes one attempt to promote topics. blockers explains why the promotion is not complete. If there are
// blockers and result lists topics too, the promotion is stored, but the topics are not open for writes yet.
func (t *task) promote(ctx context.Context, change Change) (result Promotion, blockers []string, err error) {
	p := &promotion{task: t, change: change}
	_, err = p.selectTopics()
	if err != nil && change.Now {
		return result, nil, err
	}
	p.showPromoting()
	defer p.showPromoting()
	if !change.Now && p.link != nil && (err != nil || len(p.topics) > 0 || p.link.Active() && p.whole()) {
		blockers = p.refresh(ctx)
		if _, err = p.selectTopics(); err == nil && len(blockers) == 0 {
			blockers, err = p.prepare(ctx)
		}
	}
	if err != nil || len(blockers) > 0 {
		return result, blockers, err
	}
	return p.carryOut(ctx)
}

// carryOut is the second half of a promotion attempt: it seals the topics, stores the promotion and opens them for
// writes.
func (p *promotion) carryOut(ctx context.Context) (result Promotion, blockers []string, err error) {
	leave, err := p.enter(ctx)
	if err != nil {
		return result, nil, err
	}
	defer leave()
	prepared := namesOf(p.topics)
	all, err := p.selectTopics()
	if err != nil {
		return result, nil, err
	}
	if !p.change.Now && !(slices.Equal(prepared, namesOf(p.topics)) && len(inState(all, image.LinkStopped)) == 0) {
		return result, []string{"the link's topics have changed during the last attempt"}, nil
	}
	p.recall(inState(all, image.LinkEnding, image.LinkOpen))
	if blockers, err = p.decide(ctx); err != nil || len(blockers) > 0 {
		return result, blockers, err
	}
	p.result.Topics = namesOf(all)
	return p.result, p.finish(ctx), nil
}

func (p *promotion) whole() bool { return len(p.change.Topics) == 0 }

// selectTopics returns all topics of the request, and sets p.topics to those that are not promoted yet.
func (p *promotion) selectTopics() ([]image.TopicInfo, error) {
	img := p.Metadata.Image()
	all, err := p.named(img, p.change.Topics)
	p.link, _ = img.Link(p.name)
	p.topics = inState(all, image.LinkCopying, image.LinkPaused, image.LinkStopped, image.LinkSealed)
	if p.link == nil && !p.change.Now {
		return nil, noLink(p.name)
	}
	return all, err
}

func (p *promotion) showPromoting() {
	for _, topic := range p.topics {
		p.note(topic.ID, func(k *topicKnowledge) { k.promotingUntil = time.Now().Add(promotingFor) })
	}
}

// refresh polls the source for its latest topics, partitions and settings. It returns blockers if that fails, or if the
// whole link is being promoted and some topics are not copied yet.
func (p *promotion) refresh(ctx context.Context) (blockers []string) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	skipped, err := p.poll(ctx, pollOptions{allConfigs: true})
	if err != nil {
		return []string{"failed to read the source: " + err.Error()}
	}
	for _, topic := range skipped {
		if topic.pending && p.whole() {
			blockers = append(blockers, fmt.Sprintf("topic %s is not copied yet: %s", topic.Topic, topic.Reason))
		}
	}
	return blockers
}

// prepare checks whether the promotion is likely to succeed, before sealing the topics interrupts the copy.
func (p *promotion) prepare(ctx context.Context) (blockers []string, err error) {
	for _, topic := range inState(p.topics, image.LinkStopped) {
		blockers = append(blockers, fmt.Sprintf("topic %s is stopped: %s", topic.Name, stopText(topic.Link.Reason)))
	}
	if len(blockers) > 0 {
		return nil, fmt.Errorf("nothing was promoted: %s. Promote such topics with --now, or delete them: %w",
			listed(blockers), kafka.PolicyViolation)
	}
	reading, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	others := p.others()
	before := p.readEnds(reading, p.link, slices.Concat(p.topics, others))
	starts := p.source(p.link).Offsets(reading, partitionsOf(p.topics...), source.Start)
	if err := retry.Sleep(ctx, quietPeriod); err != nil {
		return nil, err
	}
	found := p.collect(ctx, slices.Concat(p.topics, others), ReportRequest{Flush: true, Examine: true})
	view, blockers := p.compare(ctx, found)
	if view.metadata != nil {
		blockers = slices.Concat(growing(p.topics, before, view.ends), blockers)
	}
	if len(blockers) == 0 {
		blockers, p.result.Warnings = found.undeleted(p.Metadata.Image(), p.topics, starts)
		blockers = slices.Concat(blockers, p.outdated(reading), p.torn(reading, found, others, before))
	}
	return blockers, nil
}

// outdated returns a blocker message for each paused topic whose settings have changed at the source. After a
// promotion, an outdated retention setting might delete records.
func (p *promotion) outdated(ctx context.Context) (blockers []string) {
	paused := inState(p.topics, image.LinkPaused)
	configs, img := p.source(p.link).Configs(ctx, namesOf(paused)), p.Metadata.Image()
	for _, topic := range paused {
		copied, rejected := p.followedConfigs(img, topic, configs[topic.Name])
		p.noteConfigs(topic.ID, configs[topic.Name], rejected)
		if !maps.Equal(copied, topic.Link.Configs) {
			blockers = append(blockers,
				fmt.Sprintf("the settings of topic %s have changed at the source, and it is paused", topic.Name))
		}
	}
	return blockers
}

// others returns the link's copying and paused topics that are not part of this promotion.
func (p *promotion) others() []image.TopicInfo {
	own := slices.Sorted(slices.Values(namesOf(p.topics)))
	return slices.DeleteFunc(inState(p.Metadata.Image().LinkTopics(p.name), image.LinkCopying, image.LinkPaused),
		func(topic image.TopicInfo) bool {
			_, found := slices.BinarySearch(own, topic.Name)
			return found
		})
}

// torn returns a blocker for each partition of others that may share an incompletely copied transaction with the topics
// being promoted.
func (p *promotion) torn(ctx context.Context, found logs, others []image.TopicInfo, ends offsets) []string {
	ids := found.producers(p.topics)
	if len(ids) == 0 || len(others) == 0 {
		return nil
	}
	behind := slices.DeleteFunc(partitionsOf(others...), func(tp kafka.TopicPartition) bool {
		return found[tp] != nil && ends[tp].Err == nil && found[tp].HighWatermark >= ends[tp].Value.Offset
	})
	return found.torn(others, ids, p.source(p.link).Producers(ctx, behind))
}

// compare reads the source's offsets and metadata, and checks the partition reports in found against them. It returns a
// blocker message for each difference and each open transaction.
func (p *promotion) compare(ctx context.Context, found logs) (view sourceView, blockers []string) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	view.ends = p.readEnds(ctx, p.link, p.topics)
	view.epochEnds = p.source(p.link).EpochEnds(ctx, found.lastEpochs(p.topics, view.ends))
	var err error // read the topic ids last, to confirm that the offsets read by name are from the same topics
	if view.metadata, err = p.source(p.link).Metadata(ctx, namesOf(p.topics)); err != nil {
		return view, []string{"failed to read the source: " + err.Error()}
	}
	return view, append(found.undecided(p.topics, p.Now()), found.differing(p.topics, view)...)
}

// decide seals the topics, checks their final logs and stores the promotion. The caller must hold task.turn.
func (p *promotion) decide(ctx context.Context) (blockers []string, err error) {
	if len(p.topics) == 0 {
		p.result.Warnings = append(p.result.Warnings, "no topic was left to promote")
		return nil, p.store(ctx, nil, sourceView{})
	}
	if p.change.Now {
		return p.force(ctx)
	}
	final, blockers, err := p.sealTopics(ctx)
	if err != nil || len(blockers) > 0 {
		return blockers, err
	}
	syncing, cancel := context.WithTimeout(ctx, 2*sourceTimeout)
	defer cancel()
	if err := p.SyncGroups(syncing, p.name, namesOf(p.topics)); err != nil {
		return []string{"failed to copy the offsets of groups: " + err.Error()}, nil
	}
	view, blockers := p.compare(ctx, final)
	if len(blockers) > 0 {
		return blockers, nil
	}
	return nil, p.store(ctx, final, view)
}

func (p *promotion) sealTopics(ctx context.Context) (final logs, blockers []string, err error) {
	var changes []command.LinkChange
	for _, topic := range p.topics {
		changes = append(changes, changeTo(topic, image.LinkSealed, ""))
	}
	p.topics, final, blockers, err = p.seal(ctx, changes)
	return final, blockers, err
}

// store promotes the sealed topics in one command. If any open transaction must be ended first, all topics enter
// LinkEnding instead of LinkOpen.
func (p *promotion) store(ctx context.Context, final logs, view sourceView) error {
	var cmd command.ChangeLink
	if p.link != nil && p.whole() && !p.link.Promoted {
		cmd.Link = new(*p.link)
		cmd.Link.Paused, cmd.Link.Promoted = false, true
	}
	state, commits := image.LinkOpen, map[kafka.TopicPartition][]int64{}
	for _, open := range p.result.Transactions {
		state = image.LinkEnding
		if open.Committed {
			commits[open.TopicPartition] = append(commits[open.TopicPartition], open.ProducerID)
		}
	}
	for _, topic := range p.topics {
		change := changeTo(topic, state, "")
		change.Link.PromotedAt, change.Link.Forced = p.Now().UnixMilli(), p.change.Now
		change.Link.Cuts = final.cuts(topic, view)
		for i, tp := range partitionsOf(topic) {
			cut := &change.Link.Cuts[i]
			cut.Commit, change.Epochs = commits[tp], append(change.Epochs, cut.Epoch)
			if cut.SourceEnd > cut.Offset {
				p.result.Missing = append(p.result.Missing, Range{tp, cut.Offset, cut.SourceEnd})
			}
		}
		cmd.Topics = append(cmd.Topics, change)
		if warning := p.note(topic.ID, nil).warning; warning != "" {
			p.warn("topic %s: %s", topic.Name, warning)
		}
	}
	if warning := p.snapshot().groupConfigs; warning != "" {
		p.warn("%s", warning)
	}
	for _, topic := range p.snapshot().skipped {
		if p.whole() {
			p.warn("topic %s was not copied: %s", topic.Topic, topic.Reason)
		}
	}
	if err := p.propose(ctx, cmd); err != nil || len(p.topics) == 0 {
		return err
	}
	p.logger.Info("promoted linked topics", "topics", listed(namesOf(p.topics)), "now", p.change.Now)
	for _, missing := range p.result.Missing {
		p.logger.Warn("promoted a partition without some records of its source", "partition", missing.TopicPartition,
			"start", missing.Start, "end", missing.End)
	}
	for _, warning := range p.result.Warnings {
		p.logger.Warn("promoted with a warning", "warning", warning)
	}
	return nil
}

func (p *promotion) warn(format string, args ...any) {
	p.result.Warnings = append(p.result.Warnings, fmt.Sprintf(format, args...))
}

// finish waits for the leaders to end the open transactions of the topics in LinkEnding, and then opens these topics.
// It returns the remaining blockers.
func (p *promotion) finish(ctx context.Context) []string {
	all, _ := p.named(p.Metadata.Image(), p.change.Topics)
	ending := inState(all, image.LinkEnding)
	if _, blockers := p.await(ctx, ending, p.unended(ending)); len(blockers) > 0 || len(ending) == 0 {
		return blockers
	}
	blockers, err := p.repair(ctx)
	if err != nil {
		return []string{err.Error()}
	}
	return blockers
}
