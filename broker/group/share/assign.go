package share

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/group/assignor"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// assign increments the group epoch and computes a new target assignment if the subscriptions or the metadata of the
// subscribed topics have changed.
func (g *Group) assign(c *membership.Change, subscriptionsChanged bool) {
	topics := g.cluster.Topics()
	if !subscriptionsChanged && topics == g.hashed {
		return
	}
	membership.Set(c, &g.hashed, topics)
	input, hash := assignor.Group{Topics: map[kafka.TopicID]int32{}}, fnv.New64a()
	for _, topic := range g.subscribed(topics) {
		input.Topics[topic.ID] = topic.Partitions
		fmt.Fprintf(hash, "%s %s %d\n", topic.Name, topic.ID, topic.Partitions)
	}
	next := records.ShareMetadataValue{Epoch: g.metadata.Epoch + 1, MetadataHash: int64(hash.Sum64())}
	if !subscriptionsChanged && next.MetadataHash == g.metadata.MetadataHash {
		return
	}
	membership.Set(c, &g.metadata, next)
	c.Records = append(c.Records, g.Record())
	for _, m := range g.members {
		one := assignor.Member{ID: m.id, Current: m.target}
		for _, name := range m.subscription.Topics {
			if topic, exists := topics.Named(name); exists {
				one.Topics = append(one.Topics, topic.ID)
			}
		}
		input.Members = append(input.Members, one)
	}
	target := assignor.Simple(input)
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		if m := g.members[id]; !m.target.Equal(target[id]) {
			m.target = target[id]
			membership.Put(c, g.members, id, m)
			value := records.ConsumerTargetMemberValue{Assigned: listOf(m.target)}
			c.Write(g.key(records.ShareTargetMember, id), value.Append(nil))
		}
	}
	value := records.ConsumerTargetValue{Epoch: next.Epoch, TimestampMs: c.Now.UnixMilli()}
	c.Write(g.key(records.ShareTarget, ""), value.Append(nil))
}

// subscribed returns the existing topics that members subscribe to, sorted by name.
func (g *Group) subscribed(topics consumer.Topics) (existing []consumer.Topic) {
	names := map[string]bool{}
	for _, m := range g.members {
		for _, name := range m.subscription.Topics {
			names[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if topic, exists := topics.Named(name); exists {
			existing = append(existing, topic)
		}
	}
	return existing
}

func compareTopics(a, b kafka.TopicID) int { return slices.Compare(a[:], b[:]) }

func listOf(assignment assignor.Assignment) (list []records.TopicPartitions) {
	for _, topic := range slices.SortedFunc(maps.Keys(assignment), compareTopics) {
		list = append(list, records.TopicPartitions{TopicID: topic, Partitions: assignment[topic]})
	}
	return list
}

func assignmentOf(list []records.TopicPartitions) assignor.Assignment {
	assignment := assignor.Assignment{}
	for _, one := range list {
		assignment[one.TopicID] = one.Partitions
	}
	return assignment
}
