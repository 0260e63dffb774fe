package group

import (
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
)

// loaded builds a shard's in-memory state. It loads the groups that have members, and restarts their sessions. Other
// groups are loaded on demand.
func (c *Coordinator) loaded(shard *coordinator.Shard) error {
	r := &registry{
		coordinator: c, shard: shard, slots: map[string]*slot{}, resting: map[string]*slot{},
		waiting: map[machine.Waiter]waiting{},
	}
	stored := map[string]machine.Summary{}
	if err := storedMachines(shard, stored); err != nil {
		return err
	}
	for id, summary := range stored {
		if summary.Members == 0 {
			continue
		}
		s, err := r.find(id)
		if err != nil {
			r.end()
			return err
		}
		r.settle(s)
	}
	shard.State = r
	c.sweepLater(shard)
	return nil
}

func (c *Coordinator) lost(shard *coordinator.Shard) { shard.State.(*registry).end() }

// load builds a group's state machine from the view, or returns nil if there is no such group. As in Kafka, a group
// with only offsets is an empty classic group. stored is false if all those offsets are in open transactions, so that
// an abort may remove the group.
func (r *registry) load(id string) (group machine.Group, stored bool, err error) {
	now, settings := time.Now(), r.coordinator.options.Config.Classic
	for _, p := range protocols() {
		if group, err := p.load(r, id, now); group != nil || err != nil {
			return group, true, err
		}
	}
	entry, found, err := r.shard.Get(records.Key{Kind: records.GroupMetadata, Group: id}.Encode())
	if err != nil {
		return nil, false, err
	}
	if found {
		value, err := parseGroup(id, entry)
		if err != nil {
			return nil, false, err
		}
		return classic.Load(id, settings, value, now), true, nil
	}
	offsets := records.GroupPrefix(records.OffsetCommit, id)
	staged := r.shard.StagedKeys(offsets)
	found, err = hasPrefix(r.shard, offsets)
	if err != nil || !found && len(staged) == 0 {
		return nil, false, err
	}
	return classic.New(id, settings, now), found, nil
}
