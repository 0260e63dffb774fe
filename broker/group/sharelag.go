package group

import (
	"fmt"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/sharestate"
)

// eachShareState visits the committed share partition states whose keys begin with prefix. States of deleted topics
// have no topic name.
func (c *Coordinator) eachShareState(shard *coordinator.Shard, prefix []byte, visit func(Committed)) error {
	return eachStoredShareState(shard, prefix, func(one Committed) {
		topic, _ := c.options.Cluster.Topics().WithID(one.TopicID)
		one.Topic = topic.Name
		visit(one)
	})
}

// eachStoredShareState visits the committed share partition states whose keys begin with prefix. It does not fill in
// topic names.
func eachStoredShareState(shard view, prefix []byte, visit func(Committed)) error {
	return shard.Scan(prefix, func(encoded []byte, entry coordinator.Entry) error {
		key, err := records.ParseKey(encoded)
		if err != nil {
			return err
		}
		state, err := sharestate.Parse(entry.Value)
		if err != nil {
			return fmt.Errorf("read the state of share group %q: %w", key.Group, err)
		}
		visit(Committed{
			TopicPartition: kafka.TopicPartition{Partition: key.Partition}, Group: key.Group,
			TopicID: key.TopicID, Offset: state.Start, LeaderEpoch: state.LeaderEpoch, Share: &state,
		})
		return nil
	})
}

// eachShareStart visits the share partition states that have a start offset and whose topic exists.
func (c *Coordinator) eachShareStart(shard *coordinator.Shard, visit func(Committed)) error {
	return c.eachShareState(shard, records.Prefix(records.ShareState), func(one Committed) {
		if one.Topic != "" && one.Offset != sharestate.Undecided {
			visit(one)
		}
	})
}

// ShareStates returns a share group's committed partition states in existing topics, sorted by topic id and partition.
func (c *Coordinator) ShareStates(id string) (states []Committed, err error) {
	if id == "" {
		return nil, kafka.InvalidGroupID
	}
	shard, err := c.runtime.Find(id)
	if err != nil {
		return nil, err
	}
	err = c.eachShareState(shard, records.GroupPrefix(records.ShareState, id), func(one Committed) {
		if one.Topic != "" {
			states = append(states, one)
		}
	})
	if err == nil && !serves(shard) {
		err = kafka.NotCoordinator
	}
	return states, err
}

// ShareGroups enumerates a coordinator's share groups and their start offsets.
type ShareGroups struct{ Coordinator *Coordinator }

// EachGroup visits the share groups with the number of their members.
func (s ShareGroups) EachGroup(visit func(group string, members int)) error {
	return s.Coordinator.eachShard(func(shard *coordinator.Shard) error {
		groups := map[string]machine.Summary{}
		err := shareProtocol().stored(shard, groups)
		for id, summary := range groups {
			visit(id, summary.Members)
		}
		return err
	})
}

// EachOffset visits the start offsets of the share groups.
func (s ShareGroups) EachOffset(visit func(Committed)) error {
	return s.Coordinator.eachShard(func(shard *coordinator.Shard) error {
		return s.Coordinator.eachShareStart(shard, visit)
	})
}

// OffsetGroups enumerates a coordinator's groups that commit offsets, that is, all except share groups.
type OffsetGroups struct{ *Coordinator }

// EachGroup visits all but the share groups, with the number of their members.
func (o OffsetGroups) EachGroup(visit func(group string, members int)) error {
	return o.eachShard(func(shard *coordinator.Shard) error {
		groups, err := summarizeShard(shard)
		for id, summary := range groups {
			if summary.Type != machine.Share {
				visit(id, summary.Members)
			}
		}
		return err
	})
}
