package group

import (
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/streams"
)

// Active describes a group that currently has members.
type Active struct {
	Group   string
	Stable  bool        // no rebalance is in progress
	Offsets []Committed // the committed offsets in the topics that its members read
	// NotReady is true for a streams group whose topics do not match its topology.
	NotReady bool
}

// EachActive calls visit, in no particular order, for each group that has members and that this broker coordinates. It
// reads offsets only from journals that contain such groups.
func (c *Coordinator) EachActive(visit func(Active)) error {
	return c.eachShard(func(shard *coordinator.Shard) error {
		offsets := map[string][]Committed{}
		if len(activeGroups(shard, offsets)) == 0 {
			return nil
		}
		add := func(one Committed) { offsets[one.Group] = append(offsets[one.Group], one) }
		if err := errors.Join(c.eachCommitted(shard, add), c.eachShareStart(shard, add)); err != nil {
			return err
		}
		for _, active := range activeGroups(shard, offsets) {
			visit(active)
		}
		return nil
	})
}

func activeGroups(shard *coordinator.Shard, offsets map[string][]Committed) (all []Active) {
	shard.Lock()
	defer shard.Unlock()
	if shard.Serving() != nil {
		return nil
	}
	for id, s := range shard.State.(*registry).slots {
		if s.group == nil {
			continue
		}
		if summary := s.group.Summary(); summary.Members > 0 {
			all = append(all, Active{
				Group: id, Stable: summary.State == "Stable", NotReady: summary.State == streams.NotReady,
				Offsets: slices.DeleteFunc(offsets[id], func(one Committed) bool {
					return summary.Subscribed == nil || !summary.Subscribed(one.Topic)
				}),
			})
		}
	}
	return all
}
