package link

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// conflictError is a POLICY_VIOLATION: the state of a topic or link does not allow an operation. For example, adopt
// treats it as a lasting reason why an existing topic cannot become a copy, whereas it retries other errors.
type conflictError string

func (e conflictError) Error() string { return string(e) }
func (conflictError) Unwrap() error   { return kafka.PolicyViolation }

func conflict(format string, args ...any) error { return conflictError(fmt.Sprintf(format, args...)) }

const (
	// adoptAfter is how long a poll keeps comparing existing topics with the source once some are ready to be linked. The
	// remaining topics are left to the next poll.
	adoptAfter = 5 * time.Second
	// parallelReads bounds the partitions that are compared with the source at a time.
	parallelReads = 16
)

// adopt links topics that already exist in this cluster. A topic qualifies if it is empty, if its logs are a prefix of
// the source's, or if a deleted link to the same source left it behind.
func (p *pass) adopt(ctx context.Context, topics []image.TopicInfo) error {
	var changes []command.LinkChange
	examined, start := logs{}, time.Now()
	examining, cancel := context.WithTimeout(ctx, pollTimeout/2) // leave the poll time to create the new topics
	defer cancel()
	for _, topic := range topics {
		if rejected := p.note(topic.ID, nil).rejected; rejected != "" && !p.retryRejected {
			p.skip(topic.Name, conflictError(rejected))
			continue
		}
		if examining.Err() != nil || len(changes) > 0 && time.Since(start) > adoptAfter {
			p.skip(topic.Name, errors.New("it exists here, and has not been compared with the source yet"))
			continue
		}
		from := p.metadata.Topic(topic.Name)
		found, err := p.examine(examining, topic, from)
		rejected, _ := errors.AsType[conflictError](err)
		p.note(topic.ID, func(k *topicKnowledge) { k.rejected = string(rejected) })
		if err != nil {
			p.skip(topic.Name, err)
			continue
		}
		maps.Copy(examined, found)
		change := command.LinkChange{ID: topic.ID, Link: &image.TopicLink{State: image.LinkSealed}}
		if topic.Linked() {
			change = changeTo(topic, image.LinkSealed, "")
		} else {
			change.Link.LinkedAt = p.Now().UnixMilli()
			change.Link.Continued = slices.ContainsFunc(partitionsOf(topic), func(tp kafka.TopicPartition) bool {
				return found[tp].End > 0
			})
		}
		change.Link.Name, change.Link.SourceCluster, change.Link.SourceID = p.name, p.link.SourceCluster, from.ID
		changes = append(changes, change)
	}
	if len(changes) == 0 {
		return nil
	}
	leave, err := p.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	sealed, final, _, err := p.seal(ctx, changes)
	if err != nil {
		return err
	}
	// A coordinator that knows the topic but not its link would tell a group that it has no offsets.
	telling, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	if err := p.SyncGroups(telling, p.name, nil); err != nil {
		for _, topic := range sealed {
			p.skip(topic.Name, fmt.Errorf("a group coordinator has not learned of the link yet: %w", err))
		}
		return nil
	}
	return p.continueSealed(ctx, sealed, examined, final)
}

// continueSealed starts copying into topics that adopt has sealed against writes. It skips a topic whose logs have
// changed between the examined and final reports.
func (p *pass) continueSealed(ctx context.Context, sealed []image.TopicInfo, examined, final logs) error {
	if current, _ := p.Metadata.Image().Link(p.name); current == nil || current.Revision != p.link.Revision {
		return fmt.Errorf("the link has changed: %w", kafka.InvalidUpdateVersion)
	}
	var cmd command.ChangeLink
	for _, topic := range sealed {
		err := final.checkUnchanged(topic, examined)
		change := changeTo(topic, image.LinkCopying, "")
		change.Epochs = epochsOf(p.metadata.Topic(topic.Name).Partitions)
		if err == nil && p.link.Keep && !topic.Link.Keep {
			err = p.keep(ctx, topic, change.Link)
		}
		if err != nil {
			p.skip(topic.Name, err)
			continue
		}
		p.logger.Info("linked an existing topic", "topic", topic.Name)
		cmd.Topics = append(cmd.Topics, change)
	}
	return p.propose(ctx, cmd)
}

func (l logs) checkUnchanged(topic image.TopicInfo, before logs) error {
	if blockers := l.unsettled([]image.TopicInfo{topic}); len(blockers) > 0 {
		return errors.New(blockers[0])
	}
	for _, tp := range partitionsOf(topic) {
		if before[tp] == nil || before[tp].End != l[tp].End {
			return fmt.Errorf("a producer writes to %s here", tp)
		}
	}
	return nil
}

// keep applies the settings of --keep (see ownConfigs) to an existing topic. These settings then no longer follow the
// source.
func (p *pass) keep(ctx context.Context, topic image.TopicInfo, link *image.TopicLink) error {
	own, cmd := ownConfigs(topic.Name, true), command.AlterConfigs{Resource: command.ResourceTopic, Name: topic.Name}
	link.Keep, link.Configs = true, maps.Clone(link.Configs)
	for _, name := range slices.Sorted(maps.Keys(own)) {
		delete(link.Configs, name)
		cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: name, Value: new(own[name])})
	}
	if err := p.Topics.Check(p.img, topic.Configs, image.FollowConfigs(own, nil, topic.Configs)); err != nil {
		return err
	}
	_, err := p.Metadata.Propose(ctx, cmd)
	return err
}

// examine checks that an existing topic can become a copy of the source's topic from, and returns the reports of its
// partition leaders.
func (p *pass) examine(ctx context.Context, topic image.TopicInfo, from *source.Topic) (logs, error) {
	left := topic.Link.Is(image.LinkStopped) && topic.Link.Reason == image.StopLinkDeleted
	switch forbidden := p.img.Check(topic, image.Adopt); {
	case from.Err != nil:
		return nil, fmt.Errorf("the source does not describe it yet: %w", from.Err)
	case topic.Linked() && !left:
		return nil, conflict("a topic of that name belongs to link %s", topic.Link.Name)
	case topic.Link.Is(image.LinkOpen):
		return nil, conflict("a topic of that name was promoted from link %s", topic.Link.Name)
	case forbidden != nil:
		return nil, conflictError(forbidden.Error())
	case from.Link != "" && !left: // if three clusters link in a ring, our topic may be the original
		return nil, conflict("a topic of that name exists here, and the source's is only a copy")
	case len(from.Partitions) < int(topic.PartitionCount):
		return nil, conflict("a topic of that name exists here with more partitions; delete it to copy the source's")
	}
	same := left && topic.Link.SourceCluster == p.link.SourceCluster && !replaced(topic, from)
	return p.checkPrefix(ctx, topic, same)
}

// checkPrefix checks that the source has the last local batch of each partition, and returns the leaders' reports. It
// skips the comparison if known is true, meaning that the topic is known to be a copy of the source's.
func (p *pass) checkPrefix(ctx context.Context, topic image.TopicInfo, known bool) (logs, error) {
	found := p.collect(ctx, []image.TopicInfo{topic}, ReportRequest{Flush: true, LastBatch: !known})
	if blockers := found.unreported([]image.TopicInfo{topic}); len(blockers) > 0 {
		return nil, errors.New(blockers[0])
	}
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(parallelReads)
	for _, tp := range partitionsOf(topic) {
		if r := found[tp]; !known && r.End > 0 {
			reading.Go(func() error { return p.checkLastBatch(ctx, topic, tp, r) })
		}
	}
	return found, reading.Wait()
}

func (p *pass) checkLastBatch(ctx context.Context, topic image.TopicInfo, tp kafka.TopicPartition, r *Report) error {
	switch read, err := p.source(p.link).Read(ctx, tp, r.End-1, 1); {
	case err != nil && !errors.Is(err, kafka.OffsetOutOfRange):
		return fmt.Errorf("failed to compare %s with the source: %w", tp, err)
	case err != nil && r.Start == r.End && topic.Linked(): // both sides have deleted all that was copied
	case err == nil && len(read.RecordBatches) == 0 && read.HighWatermark >= r.End && r.Start < r.End:
		return fmt.Errorf("failed to compare %s with the source, which has not returned its records yet", tp)
	case err != nil || r.LastBatch == (Fingerprint{}) || FirstBatch(read.RecordBatches) != r.LastBatch:
		return conflict("a topic of that name exists here, and the source does not have the last records of %s; "+
			"delete it to copy the source's", tp)
	}
	return nil
}

// Fingerprint identifies a batch. Unrelated logs often share offsets and leader epochs, but not checksums.
type Fingerprint struct {
	Offset, EndOffset int64
	LeaderEpoch       kafka.LeaderEpoch
	CRC               uint32
}

// FirstBatch returns the fingerprint of the first batch of a fetch, or zero.
func FirstBatch(data []byte) Fingerprint {
	data, _ = record.ConvertLegacy(data) // the batches before a corrupt one are enough
	batch, _, err := record.Next(data)
	if err != nil || len(batch) == 0 {
		return Fingerprint{}
	}
	return Fingerprint{batch.BaseOffset(), batch.NextOffset(), max(batch.LeaderEpoch(), 0), batch.CRC()}
}
