package survey

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
)

// Options are the node components on which a Broker reports.
type Options struct {
	NodeID    kafka.BrokerID
	Replicas  *replica.Manager
	Groups    *group.Coordinator
	Shares    *share.Manager
	Manifests *manifest.Manifests
	// SummaryAt returns the summary of the manifest item that contains an offset. See metastore.Store.SummaryAt.
	SummaryAt func(kafka.TopicIDPartition, int64) (command.Summary, bool, error)
	Quotas    *quota.Quotas
	Audit     *audit.Log
	// Disks returns the total and free bytes of the disk under each log directory, summed over the directories. A
	// directory whose sizes are unknown counts as 0.
	Disks func() (total, free int64)
	// StoreUse returns the number of object store requests since the node started, and the byte-seconds that minimum
	// storage times add to its writes.
	StoreUse func() (writes, reads, minimumTime float64)
	// Controller serves the RPCs that other nodes send to the active controller.
	Controller rpc.Server
}

// Broker reports one node's logs, groups, traffic, quota use and denials. It serves the RPCs that a Look sends.
type Broker struct {
	options Options
	traffic traffic
}

// NewBroker returns a Broker and registers its RPC handlers. It measures traffic only while Run runs.
func NewBroker(options Options, brokers rpc.Brokers) *Broker {
	b := &Broker{options: options}
	logsRPC.Serve(brokers, b.logs)
	groupsRPC.Serve(brokers, b.groups)
	sharesRPC.Serve(brokers, b.share)
	stampsRPC.Serve(brokers, b.stamps)
	sealRPC.Serve(brokers, b.seal)
	nodeRPC.Serve(brokers, b.node)
	controllerRPC.Serve(options.Controller, b.node)
	quotasRPC.Serve(brokers, func(context.Context, bool) (quotasAnswer, error) {
		return quotasAnswer{Uses: b.traffic.last().uses}, nil
	})
	denialsRPC.Serve(brokers, func(context.Context, bool) (Denials, error) {
		return Denials{Broker: options.NodeID, Refusals: options.Audit.RecentDenials()}, nil
	})
	return b
}

func (b *Broker) node(context.Context, bool) (Node, error) {
	node := Node{ID: b.options.NodeID, Traffic: b.traffic.last().samples}
	node.TotalBytes, node.FreeBytes = b.options.Disks()
	hours, now := b.traffic.last().store, b.storeUse()
	node.StoreEarly = hours.isEarly()
	node.StoreWrites = hours.perHour(now, func(use storeUse) float64 { return use.writes })
	node.StoreReads = hours.perHour(now, func(use storeUse) float64 { return use.reads })
	node.DeletedBytesBilled = hours.perHour(now, func(use storeUse) float64 { return use.minimumTime }) /
		time.Hour.Seconds()
	return node, nil
}

func (b *Broker) groups(_ context.Context, question groupsQuestion) ([]Group, error) {
	offsets, shares := map[string][]Place{}, map[string]ShareStates{}
	replays := map[string][]Replay{}
	add := func(one group.Committed) {
		if one.Offset < 0 || question.Topic != "" && one.Topic != question.Topic {
			return
		}
		if question.Replays {
			replay, found := replayOf(one.Group, one.Topic, one.Metadata)
			if !found {
				return
			}
			replays[one.Group] = append(replays[one.Group], replay)
		}
		offsets[one.Group] = append(offsets[one.Group], Place{one.Topic, one.Partition, one.Offset})
		if one.Share != nil {
			if shares[one.Group] == nil {
				shares[one.Group] = ShareStates{}
			}
			shares[one.Group][one.TopicPartition] = *one.Share
		}
	}
	err := errors.Join(b.options.Groups.EachOffset(add), group.ShareGroups{Coordinator: b.options.Groups}.EachOffset(add))
	if err != nil {
		return nil, err
	}
	var groups []Group
	// While the coordinator is loading, fall through to List, which reports that as an error.
	if _, loading := b.options.Groups.Runtime().Shards(); question.Bare && !loading {
		for name, places := range offsets {
			groups = append(groups, Group{Name: name, Offsets: places, Shares: shares[name], Replays: replays[name]})
		}
		return groups, nil
	}
	members := map[string]int{}
	if err := b.options.Groups.EachGroup(func(name string, count int) { members[name] = count }); err != nil {
		return nil, err
	}
	listed := b.options.Groups.List(kmsg.NewPtrListGroupsRequest())
	if listed.ErrorCode != 0 {
		return nil, kafka.Errno(listed.ErrorCode)
	}
	for _, one := range listed.Groups {
		if question.Topic == "" || offsets[one.Group] != nil {
			groups = append(groups, Group{
				Name: one.Group, State: one.GroupState, Type: one.GroupType, Members: members[one.Group],
				Offsets: offsets[one.Group], Shares: shares[one.Group],
			})
		}
	}
	return groups, nil
}
