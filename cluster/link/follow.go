package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// configsPerPoll bounds the existing topics whose settings one poll reads. The next polls read the rest.
	configsPerPoll = 250
	// topicsPerCommand limits the number of topics in one metadata command, so that applying it does not occupy the
	// brokers for long.
	topicsPerCommand = 100
)

type sourceConfigs = source.Result[map[string]source.Config]

// follow creates the topics in fresh, replaces the topics in again with new copies, and updates the partitions and
// settings of the topics that are being copied.
func (p *pass) follow(ctx context.Context, fresh []*source.Topic, again []image.TopicInfo) error {
	img := p.Metadata.Image()
	copying := slices.DeleteFunc(inState(img.LinkTopics(p.name), image.LinkCopying), func(topic image.TopicInfo) bool {
		from := p.metadata.Topic(topic.Name)
		return from == nil || from.Err != nil || replaced(topic, from)
	})
	names := append(p.dueConfigs(copying), namesOf(again)...)
	for _, from := range fresh {
		names = append(names, from.Name)
	}
	configs := p.source(p.link).Configs(ctx, slices.Compact(slices.Sorted(slices.Values(names))))
	var planned []command.FollowedTopic
	for _, topic := range copying {
		if update, changed := p.planUpdate(img, topic, configs); changed {
			planned = append(planned, update)
		}
	}
	old := map[string]kafka.TopicID{}
	for _, topic := range again {
		fresh, old[topic.Name] = append(fresh, p.metadata.Topic(topic.Name)), topic.ID
	}
	for _, from := range fresh {
		topic, next, err := p.planNew(img, from, configs[from.Name], old[from.Name])
		if err != nil {
			p.skip(from.Name, err)
			continue
		}
		planned, img = append(planned, topic), next
	}
	for topics := range slices.Chunk(planned, topicsPerCommand) {
		if err := p.store(ctx, topics); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) skip(topic string, err error) {
	final := errors.Is(err, kafka.InvalidTopic) || errors.Is(err, kafka.PolicyViolation) ||
		errors.Is(err, kafka.InvalidConfig)
	p.skipped = append(p.skipped, Skipped{Topic: topic, Reason: err.Error(), pending: !final})
}

func (p *pass) store(ctx context.Context, topics []command.FollowedTopic) error {
	result, err := p.Metadata.Propose(ctx,
		command.FollowLink{Name: p.name, Revision: p.link.Revision, At: p.Now().UnixMilli(), Topics: topics})
	if err != nil {
		return err
	}
	for i, one := range result.([]command.TopicResult) {
		switch {
		case one.Err != nil && topics[i].Existing == 0:
			p.skip(one.Name, one.Err)
		case one.Err != nil && !errors.Is(one.Err, kafka.InvalidUpdateVersion):
			p.warnOf(one.ID, "failed to follow the source: "+one.Err.Error())
		case !topics[i].Replaces.ID.IsZero():
			p.logger.Warn("deleted a linked topic to copy it again", "topic", one.Name, "id", topics[i].Replaces.ID.String())
		}
	}
	// Creating topics has raised the link's revision, so take the new one. If the link has changed in another way, keep
	// the old revision, so that the next command fails.
	if now, found := p.Metadata.Image().Link(p.name); found && now.CreatedAt == p.link.CreatedAt &&
		now.Active() == p.link.Active() && slices.Equal(now.Deleted, p.link.Deleted) {
		p.link = now
	}
	return nil
}

func (t *task) warnOf(id kafka.TopicID, warning string) {
	t.note(id, func(k *topicKnowledge) { k.warning = warning })
}

// dueConfigs returns the topics whose settings this poll reads from the source: all of them if allConfigs is set, and
// otherwise up to configsPerPoll, least recently read first.
func (p *pass) dueConfigs(topics []image.TopicInfo) []string {
	names := namesOf(topics)
	if p.allConfigs || len(topics) <= configsPerPoll {
		return names
	}
	readAt := make(map[string]time.Time, len(topics))
	for _, topic := range topics {
		readAt[topic.Name] = p.note(topic.ID, nil).configsAt
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(readAt[a].Compare(readAt[b]), cmp.Compare(a, b)) })
	return names[:configsPerPoll]
}

// noteConfigs records the result of reading a topic's settings at the source: the time, any warning, and the retention.
func (t *task) noteConfigs(id kafka.TopicID, read sourceConfigs, rejected []string) {
	t.note(id, func(k *topicKnowledge) {
		k.configsAt, k.warning = time.Now(), ""
		switch {
		case errors.Is(read.Err, kafka.TopicAuthorizationFailed):
			k.warning = "its settings are not copied: the link's user lacks DescribeConfigs on it"
		case read.Err != nil:
			k.warning = "failed to read its settings at the source: " + read.Err.Error()
		case len(rejected) > 0:
			k.warning = "unsupported settings are not copied: " + strings.Join(rejected, ", ")
		}
		if read.Err == nil {
			k.retentionMs, _ = strconv.ParseInt(read.Value[retentionMs].Value, 10, 64)
			if read.Value[cleanupPolicy].Value == "compact" {
				k.retentionMs = -1
			}
		}
	})
}

func epochsOf(partitions []source.Partition) (epochs []kafka.LeaderEpoch) {
	for _, p := range partitions {
		epochs = append(epochs, p.LeaderEpoch)
	}
	return epochs
}

// planNew plans the creation of a topic, which replaces the earlier copy with id old unless that is zero. next is the
// image with this topic added, for planning further topics.
func (p *pass) planNew(img *image.Image, from *source.Topic, read sourceConfigs, old kafka.TopicID) (
	topic command.FollowedTopic, next *image.Image, err error,
) {
	switch {
	case from.Err != nil || len(from.Partitions) == 0:
		return topic, nil, fmt.Errorf("the source does not describe it yet: %w",
			cmp.Or[error](from.Err, kafka.LeaderNotAvailable))
	case errors.Is(read.Err, kafka.TopicAuthorizationFailed):
		read.Value = nil
	case read.Err != nil:
		return topic, nil, fmt.Errorf("failed to read its settings at the source: %w", read.Err)
	}
	own := ownConfigs(from.Name, p.link.Keep)
	if before, found := img.TopicByID(old); found && before.Link != nil {
		if topic.Replaces, err = p.Topics.Deletion(img, before); err != nil {
			return topic, nil, err
		}
		own, img = image.FollowConfigs(before.Configs, before.Link.Configs, nil), img.WithoutTopic(before)
	}
	kept := takeRegistryState(own)
	if err := img.CheckNewTopicName(from.Name); err != nil {
		return topic, nil, err
	}
	copied, rejected := CopiedConfigs(from.Name, read.Value, p.link.Keep, p.Settings(img))
	partitions := from.Partitions[:min(len(from.Partitions), controller.MaxPartitionsPerRequest)]
	topic.NewTopic, next, err = p.Topics.New(img, from.Name, image.FollowConfigs(own, nil, copied),
		int32(len(partitions)), partitions[0].Replicas)
	maps.Copy(topic.Configs, kept)
	topic.SourceID, topic.Copied, topic.Epochs = from.ID, copied, epochsOf(partitions)
	p.noteConfigs(topic.ID, read, rejected)
	return topic, next, err
}

// followedConfigs is like CopiedConfigs, but for a topic that is already linked. If reading the source's settings has
// failed, it returns the settings that were copied earlier. If there are none and access was denied, it falls back to
// unlimited retention.
func (t *task) followedConfigs(img *image.Image, topic image.TopicInfo, read sourceConfigs) (
	copied map[string]string, rejected []string,
) {
	if errors.Is(read.Err, kafka.TopicAuthorizationFailed) && len(topic.Link.Configs) == 0 {
		read.Value = nil // use unlimited retention: an adopted topic may never have received the source's
	} else if read.Err != nil {
		return topic.Link.Configs, nil
	}
	return CopiedConfigs(topic.Name, read.Value, topic.Link.Keep, t.Settings(img))
}

func (p *pass) planUpdate(img *image.Image, topic image.TopicInfo, configs map[string]sourceConfigs) (
	update command.FollowedTopic, changed bool,
) {
	from := p.metadata.Topic(topic.Name)
	update = command.FollowedTopic{
		NewTopic: command.NewTopic{ID: topic.ID, Name: topic.Name}, Existing: topic.PartitionCount,
		SourceID: cmp.Or(topic.Link.SourceID, from.ID), Copied: topic.Link.Configs,
	}
	if read, due := configs[topic.Name]; due {
		copied, rejected := p.followedConfigs(img, topic, read)
		p.noteConfigs(topic.ID, read, rejected)
		if !maps.Equal(copied, update.Copied) {
			after := image.FollowConfigs(topic.Configs, update.Copied, copied)
			if err := p.Topics.Check(img, topic.Configs, after); err != nil {
				p.warnOf(topic.ID, "its settings do not follow the source: "+err.Error())
			} else {
				update.Copied, changed = copied, true
			}
		}
	}
	if added := min(len(from.Partitions)-int(topic.PartitionCount), controller.MaxPartitionsPerRequest); added > 0 {
		first, _ := img.PartitionByID(kafka.TopicIDPartition{ID: topic.ID})
		placed, err := controller.Placement{}.Place(img, topic.PartitionCount, int32(added), int16(len(first.Target())))
		if err != nil {
			p.warnOf(topic.ID, "failed to add the source's new partitions: "+err.Error())
		}
		update.Partitions, update.Epochs = placed, epochsOf(from.Partitions[topic.PartitionCount:])
	}
	return update, changed || len(update.Partitions) > 0 || update.SourceID != topic.Link.SourceID
}
