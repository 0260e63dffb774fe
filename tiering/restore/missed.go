package restore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// applyDeletions repeats the deletions of topics that cannot continue: a tiered topic has taken the name, an undo
// has changed it, or the objects may be gone. Any other topic stays, although the checkpoint shows its deletion.
func (c *Continued) applyDeletions(left Survivor, read *checkpoint.Checkpoint) error {
	listed, owners, names := map[kafka.TopicID]bool{}, map[string]kafka.TopicID{}, map[kafka.TopicID]string{}
	canonical := strings.NewReplacer(".", "_").Replace // names that differ only in these characters collide
	for i := range read.Deleted {
		listed[read.Deleted[i].Topic.ID] = true
	}
	for i := range read.Topics {
		topic := &read.Topics[i]
		if listed[topic.ID] = true; topic.Tiered() {
			owners[canonical(topic.Name)], names[topic.ID] = topic.ID, topic.Name
		}
	}
	for topic := range left.Image().Topics() {
		owner, named := owners[canonical(topic.Name)]
		name, tiered := names[topic.ID]
		replaced := named && owner != topic.ID || tiered && name != topic.Name
		restored := listed[topic.ID] && topic.Attached() // checkpoints list only the cluster's own topics
		dropped := !listed[topic.ID] && !topic.Attached() && tieredOrErased(topic, read.Erasures)
		if kafka.IsInternalTopic(topic.Name) || !replaced && !restored && !dropped {
			continue
		}
		if err := left.DeleteTopic(topic.ID, listed[topic.ID] && !topic.Attached()); err != nil {
			return err
		}
		c.Warnings = append(c.Warnings,
			fmt.Sprintf("The lost nodes had deleted topic %s (id %s). The recovery repeats that.", topic.Name, topic.ID))
	}
	return nil
}

// tieredOrErased reports whether the lost nodes may have uploaded or erased records of a topic.
func tieredOrErased(topic *image.Topic, erasures []*image.Erasure) bool {
	return slices.ContainsFunc(topic.Partitions, func(p *image.Partition) bool { return p.Tier != nil }) ||
		slices.ContainsFunc(erasures, func(e *image.Erasure) bool { return e.TopicID == topic.ID })
}

// fences returns the leader epochs of the partitions that have a surviving replica with all committed records. An
// uncommitted upload of an earlier epoch adds nothing to that replica, and after an unclean election it contradicts it.
func fences(img *image.Image, lost []kafka.BrokerID) map[kafka.TopicIDPartition]kafka.LeaderEpoch {
	epochs := map[kafka.TopicIDPartition]kafka.LeaderEpoch{}
	survives := func(id kafka.BrokerID) bool { return !slices.Contains(lost, id) }
	add := func(topic *image.Topic, i int) {
		if p := topic.Partitions[i]; slices.ContainsFunc(p.ISR, survives) || slices.ContainsFunc(p.Eligible, survives) {
			epochs[kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}] = p.Epoch
		}
	}
	for topic := range img.Topics() {
		for i := range topic.Partitions {
			add(topic, i)
		}
	}
	for deleted := range img.DeletedTopics() {
		for i, upload := range deleted.Uploads {
			if !upload.Done && !upload.Unsure {
				add(deleted.Topic, i)
			}
		}
	}
	return epochs
}

// keepTiered cancels each unfinished disabling of tiered storage, and reports it.
func (c *Continued) keepTiered(topics []Topic) {
	for i := range topics {
		if topics[i].cancelDisabling(); topics[i].TieredAgain {
			c.Warnings = append(c.Warnings, fmt.Sprintf("Tiered storage was being disabled for topic %s. The recovery "+
				"enables it again, because the bucket may have the only copy.", topics[i].Name))
		}
	}
}

// newerBrokerConfigs returns the dynamic broker settings of a checkpoint, which are the defaults of its topics.
func newerBrokerConfigs(img *image.Image, root *checkpoint.Root) map[string]map[string]string {
	all := map[string]map[string]string{"": newerConfigs(img.BrokerConfig(""), root.BrokerConfigs)}
	for _, name := range slices.Concat(img.BrokerConfigNames(), slices.Collect(maps.Keys(root.SingleBrokerConfigs))) {
		if name != "" && !strings.HasPrefix(name, "-") { // under a negative id, a node publishes its static settings
			all[name] = newerConfigs(img.BrokerConfig(name), root.SingleBrokerConfigs[name])
		}
	}
	return all
}

// newerConfigs returns the newer settings with the older throttles, because reassignments continue from the metadata.
func newerConfigs(older, newer map[string]string) map[string]string {
	isThrottle := func(name string) bool {
		return strings.Contains(name, ".replication.throttled.") || name == "firn.reassign.note"
	}
	configs := map[string]string{}
	for name, value := range newer {
		if !isThrottle(name) {
			configs[name] = value
		}
	}
	for name, value := range older {
		if isThrottle(name) {
			configs[name] = value
		}
	}
	if len(configs) == 0 {
		return nil
	}
	return configs
}
