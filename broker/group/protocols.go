package group

import (
	"bytes"
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
)

// replayable is a group whose state is rebuilt by replaying its stored records.
type replayable interface {
	machine.Group
	Replay(key records.Key, value []byte) error
	Loaded(now time.Time)
}

// protocol describes the stored records of one group type with broker-side assignment: consumer, share or streams.
type protocol struct {
	groupType machine.Type   // also used as the group's protocol type
	metadata  records.Kind   // each group has one such record
	member    records.Kind   // each member has one such record
	others    []records.Kind // replayed after metadata and member, in this order
	create    func(c *Coordinator, id string) replayable
}

// protocols returns all types of groups except the classic one.
func protocols() []protocol {
	return []protocol{
		streamsProtocol(),
		shareProtocol(),
		{
			machine.Consumer, records.ConsumerMetadata, records.ConsumerMember,
			[]records.Kind{
				records.ConsumerTarget, records.ConsumerTargetMember, records.ConsumerCurrentMember,
				records.ConsumerRegularExpression,
			},
			func(c *Coordinator, id string) replayable {
				return consumer.New(id, c.options.Config.Consumer, c.options.Cluster)
			},
		},
	}
}

// load reads a group from the view. It returns nil if there is no group of this type with the id.
func (p protocol) load(r *registry, id string, now time.Time) (machine.Group, error) {
	_, found, err := r.shard.Get(records.Key{Kind: p.metadata, Group: id}.Encode())
	if err != nil || !found {
		return nil, err
	}
	group := p.create(r.coordinator, id)
	for _, kind := range append([]records.Kind{p.metadata, p.member}, p.others...) {
		err := r.shard.Scan(records.GroupPrefix(kind, id), func(encoded []byte, entry coordinator.Entry) error {
			key, err := records.ParseKey(encoded)
			if err != nil {
				return err
			}
			return group.Replay(key, bytes.Clone(entry.Value))
		})
		if err != nil {
			return nil, err
		}
	}
	group.Loaded(now)
	return group, nil
}

// stored adds to groups a summary, with the member count, of each group of this type in the view.
func (p protocol) stored(shard *coordinator.Shard, groups map[string]machine.Summary) error {
	for _, kind := range []records.Kind{p.metadata, p.member} {
		err := shard.Scan(records.Prefix(kind), func(encoded []byte, _ coordinator.Entry) error {
			key, err := records.ParseKey(encoded)
			if err != nil {
				return err
			}
			summary := emptyGroup(p.groupType, string(p.groupType))
			if kind == p.member {
				summary.Members = groups[key.Group].Members + 1
			}
			groups[key.Group] = summary
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
