package link

import (
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// resumption holds the state of a request to resume copying. It checks all topics before it changes any.
type resumption struct {
	pass
	change Change
	cmd    command.ChangeLink
	open   []image.TopicInfo // promoted topics that become copies again
	again  []image.TopicInfo // topics to replace with new copies
	names  []string
}

func (t *task) resume(ctx context.Context, change Change) ([]string, error) {
	r := &resumption{pass: pass{task: t}, change: change}
	if err := r.run(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, forceTimeout)
	defer cancel()
	_, _ = t.poll(ctx, pollOptions{retryRejected: true}) // if this fails, the next poll creates the new topics
	return r.names, nil
}

func (r *resumption) run(ctx context.Context) error {
	leave, err := r.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := r.selectTopics(); err != nil {
		return err
	}
	found := r.collect(ctx, r.topics, ReportRequest{})
	for _, topic := range r.topics {
		if err := r.plan(ctx, topic, found); err != nil {
			return fmt.Errorf("nothing was resumed: topic %s: %w", topic.Name, err)
		}
	}
	if err := r.checkSchemasUnused(ctx); err != nil {
		return err
	}
	if err := r.checkNewCopies(ctx); err != nil {
		return err
	}
	if err := r.closeOpen(ctx, found); err != nil {
		return err
	}
	if len(r.open) == len(inState(r.img.LinkTopics(r.name), image.LinkEnding, image.LinkOpen)) {
		r.cmd.Link.Promoted = false
	}
	if err := r.propose(ctx, r.cmd); err != nil || len(r.again) == 0 {
		return err
	}
	if err := r.replace(ctx); err != nil {
		return fmt.Errorf("failed to replace %s; repeat the command: %w", listed(namesOf(r.again)), err)
	}
	return nil
}

func (r *resumption) replaces(topic image.TopicInfo) bool {
	return slices.ContainsFunc(r.again, func(other image.TopicInfo) bool { return other.ID == topic.ID })
}

// checkNewCopies checks that new copies of the topics in r.again can be created.
func (r *resumption) checkNewCopies(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	configs := r.source(r.link).Configs(ctx, namesOf(r.again))
	for _, topic := range r.again {
		if _, _, err := r.planNew(r.img, r.metadata.Topic(topic.Name), configs[topic.Name], topic.ID); err != nil {
			return conflict("nothing was resumed: topic %s cannot be copied again: %v", topic.Name, err)
		}
	}
	return nil
}

func (r *resumption) replace(ctx context.Context) error {
	if err := r.releaseSchemas(ctx); err != nil {
		return err
	}
	if r.link, _ = r.Metadata.Image().Link(r.name); r.link == nil {
		return noLink(r.name)
	}
	if err := r.follow(ctx, nil, r.again); err != nil || len(r.skipped) == 0 {
		return err
	}
	return conflict("topic %s was not copied again: %s", r.skipped[0].Topic, r.skipped[0].Reason)
}

func (r *resumption) selectTopics() (err error) {
	r.img = r.Metadata.Image()
	if r.link, _ = r.img.Link(r.name); r.link == nil {
		return noLink(r.name)
	}
	r.cmd.Link = new(*r.link)
	if len(r.change.Topics) == 0 {
		r.cmd.Link.Paused, r.topics = false, r.img.LinkTopics(r.name)
		if r.link.Paused || slices.ContainsFunc(r.topics, image.TopicInfo.Linked) {
			r.topics = slices.DeleteFunc(r.topics, func(topic image.TopicInfo) bool { return !topic.Linked() })
		}
		return nil
	}
	var present []string
	r.cmd.Link.Deleted = slices.Clone(r.link.Deleted)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(r.change.Topics))) {
		switch at, deleted := slices.BinarySearch(r.cmd.Link.Deleted, name); {
		case !deleted:
			present = append(present, name)
		case !r.link.Active():
			return conflict("topic %s was deleted here, and a paused or promoted link creates no topics", name)
		default:
			r.cmd.Link.Deleted, r.names = slices.Delete(r.cmd.Link.Deleted, at, at+1), append(r.names, name)
		}
	}
	if len(present) > 0 {
		r.topics, err = r.named(r.img, present)
	}
	return err
}

func (r *resumption) plan(ctx context.Context, topic image.TopicInfo, found logs) (err error) {
	named, stored := len(r.change.Topics) > 0, topic.Link.Is(image.LinkStopped)
	stopped := stored || found.stopped(topic, "")
	switch {
	case topic.Link.Is(image.LinkEnding):
		return conflict("it is being promoted")
	case r.discardsSchemas(topic):
		err, r.again = r.checkSchemasReplacement(ctx, topic, found), append(r.again, topic)
	case r.change.CopyAnew && (named || stopped || !topic.Linked()):
		if err = r.checkReplacement(topic); err == nil {
			err = r.checkSource(ctx, topic)
		}
		r.again = append(r.again, topic)
	case stored && !named || topic.Link.Is(image.LinkCopying) && !stopped:
		return nil
	case stored || !topic.Linked():
		err = r.checkContinues(ctx, topic)
		fallthrough
	default:
		if topic.Linked() {
			r.cmd.Topics = append(r.cmd.Topics, changeTo(topic, image.LinkCopying, ""))
		}
	}
	r.names = append(r.names, topic.Name)
	if !topic.Linked() {
		r.open = append(r.open, topic)
	}
	return err
}

// checkReplacement checks that a topic may be deleted for a new copy.
func (r *resumption) checkReplacement(topic image.TopicInfo) error {
	if err := r.img.Check(topic, image.CopyAgain); err != nil {
		return err
	}
	whole, _ := r.img.TopicByID(topic.ID)
	_, err := r.Topics.Deletion(r.img, whole)
	return err
}

// checkSource checks that the source has a topic with the same name as topic, and that the link may copy it.
func (r *resumption) checkSource(ctx context.Context, topic image.TopicInfo) (err error) {
	if r.metadata == nil {
		ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
		defer cancel()
		if r.metadata, err = r.source(r.link).Metadata(ctx, nil); err != nil {
			return sourceError(err)
		}
	}
	from := r.metadata.Topic(topic.Name)
	switch {
	case from == nil || from.Err != nil:
		return conflict("the source has no such topic; promote the copy with --now, or delete it")
	case copyOfCopy(r.img, r.link, from) != "":
		return conflictError(copyOfCopy(r.img, r.link, from))
	}
	return nil
}

// checkContinues checks that copying a stopped or promoted topic can continue where it ended. In particular, the
// source's topic must still be the one that was copied.
func (r *resumption) checkContinues(ctx context.Context, topic image.TopicInfo) error {
	const advice = "--copy-anew replaces the copy"
	if err := r.checkSource(ctx, topic); err != nil {
		return err
	}
	switch from, forbidden := r.metadata.Topic(topic.Name), r.img.Check(topic, image.Resume); {
	case replaced(topic, from) || topic.Link.SourceCluster != r.link.SourceCluster:
		return conflict("the source has another topic of that name; %s", advice)
	case forbidden != nil:
		return conflict("%v; %s", forbidden, advice)
	case len(from.Partitions) < int(topic.PartitionCount):
		return conflict("it has more partitions than at the source; %s", advice)
	case topic.Linked():
		_, err := r.checkPrefix(ctx, topic, false)
		if kafka.CodeOf(err) == kafka.PolicyViolation {
			return conflict("the source does not have its last records; %s", advice)
		}
		return err
	}
	return nil
}

// closeOpen seals the promoted topics in r.open against writes, and adds to r.cmd the changes that link them again.
func (r *resumption) closeOpen(ctx context.Context, found logs) error {
	if blockers := found.unreported(r.open); len(blockers) > 0 {
		return conflict("nothing was resumed: %s", listed(blockers))
	}
	if err := r.checkDiscard(r.open, found); err != nil { // check before sealing interrupts the producers
		return err
	}
	var changes []command.LinkChange
	for _, topic := range r.open {
		changes = append(changes, changeTo(topic, image.LinkSealed, ""))
	}
	sealed, final, blockers, err := r.seal(ctx, changes)
	if err == nil && len(blockers) > 0 {
		err = conflict("nothing was resumed: %s", listed(blockers))
	} else if err == nil {
		err = r.checkDiscard(sealed, final)
	}
	if err != nil {
		return err
	}
	for _, topic := range sealed {
		change := changeTo(topic, image.LinkCopying, "")
		if r.replaces(topic) {
			// The topic stays stopped until its new copy replaces it.
			change = changeTo(topic, image.LinkStopped, image.StopDiverged)
			change.Link.Keep = false // --keep would forbid replacing the schema registry's topic: see checkSchemasReplacement
		}
		if len(final.writtenHere(topic)) == 0 {
			change.Link.Cuts = nil
		}
		r.cmd.Topics = append(r.cmd.Topics, change)
	}
	return nil
}

// writtenHere returns the offset ranges that were written to a topic in this cluster since its promotion.
func (l logs) writtenHere(topic image.TopicInfo) (written []Range) {
	for i, tp := range partitionsOf(topic) {
		own := Range{TopicPartition: tp, End: l[tp].End}
		if i < len(topic.Link.Cuts) {
			own.Start = topic.Link.Cuts[i].Offset
		}
		if own.End > own.Start {
			written = append(written, own)
		}
	}
	return written
}

// checkDiscard checks that the records written since the promotion may be deleted, which the user must confirm with
// --discard. Unless a topic is being replaced, truncating them must also leave a prefix of the source's log.
func (r *resumption) checkDiscard(topics []image.TopicInfo, found logs) error {
	img := r.Metadata.Image()
	var lost []string
	for _, topic := range topics {
		config, err := settings.ResolveTopic(topic.Configs, r.Settings(img))
		if err != nil {
			return err
		}
		for _, own := range found.writtenHere(topic) {
			lost = append(lost, fmt.Sprintf("offsets %d to %d of %s", own.Start, own.End-1, own.TopicPartition))
			p, exists := img.Partition(own.TopicPartition)
			switch {
			case img.Forbids(topic, image.RemoveRecords):
				return img.Check(topic, image.RemoveRecords)
			case img.Forbids(topic, image.Truncate):
				return conflict("nothing was resumed: %s cannot be cut back, because it has an erasure", own.TopicPartition)
			case r.replaces(topic) || !r.change.Discard:
			case config.CleanupCompact, int(own.Partition) >= len(topic.Link.Cuts),
				found[own.TopicPartition].Start > own.Start, exists && p.Tier != nil && p.Tier.End > own.Start:
				return conflict("nothing was resumed: %s cannot be cut back, because it is compacted, new, or already "+
					"uploaded or deleted beyond offset %d. Add --copy-anew to replace the topic", own.TopicPartition, own.Start)
			case found[own.TopicPartition].Discard != "":
				return conflict("nothing was resumed: %s cannot be cut back. The records from offset %d on would be removed, "+
					"but %s. Add --copy-anew to replace the topic", own.TopicPartition, own.Start, found[own.TopicPartition].Discard)
			}
		}
	}
	if len(lost) > 0 && !r.change.Discard {
		return conflict("nothing was resumed, because that deletes what was written here since the promotion: %s. "+
			"Confirm it with --discard", listed(lost))
	}
	return nil
}
