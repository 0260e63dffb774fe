package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/metastore/image"
)

const groupsRPC = rpc.Method[request, response](rpc.LinkGroups)

// activeFor is how long after its last commit at the source a group is still reported as active there.
const activeFor = time.Minute

type request struct {
	Link   string
	Used   bool // if true, return the subset of Topics in which groups have set offsets in this cluster
	Sync   bool // if true, store group offsets for a promotion; without Used or Sync, the response describes the groups
	Topics []string
	Now    bool // true if the promotion is forced; with empty Topics, the source is then not contacted
}

type response struct {
	Partitions []int32 // the partitions of __consumer_offsets that the broker led during the whole request
	Groups     []link.Group
	Used       []string
	Problem    string // the error of the last poll, or a warning about offsets that cannot be stored yet
}

// Sync makes every coordinator copy its groups' offsets from the source, for a promotion of topics. It fails if an
// offset in those topics is pending in a transaction at the source, or if a coordinator is down.
//
// If topics is empty, Sync does not contact the source, and only rewrites the stored offsets in topics that are already
// promoted (see storeCuts). This must be done before a link is deleted.
func (f *Follower) Sync(ctx context.Context, name string, topics []string) error {
	return f.sync(ctx, request{Link: name, Sync: true, Topics: topics})
}

// SyncPassed is like Sync, but for a forced promotion. It stores each group's newest offsets that the copy has caught
// up with: all topics must be copied up to the end offsets that the source had when the group's offsets were read.
func (f *Follower) SyncPassed(ctx context.Context, name string, topics []string) error {
	return f.sync(ctx, request{Link: name, Sync: true, Topics: topics, Now: true})
}

func (f *Follower) sync(ctx context.Context, asked request) error {
	if _, exists := f.options.Metadata.Image().TopicInfo(kafka.GroupMetadataTopic); !exists && len(asked.Topics) > 0 {
		if err := f.CreateOffsetsTopic(ctx); err != nil {
			return err
		}
	}
	_, err := f.callCoordinators(ctx, asked)
	return err
}

// Status describes a link's groups, sorted by id. With an error, the list may be incomplete or outdated.
func (f *Follower) Status(ctx context.Context, name string) (groups []link.Group, err error) {
	responses, err := f.callCoordinators(ctx, request{Link: name})
	for _, one := range responses {
		groups = append(groups, one.Groups...)
		if err == nil && one.Problem != "" {
			err = errors.New(one.Problem)
		}
	}
	slices.SortStableFunc(groups, func(a, b link.Group) int { return cmp.Compare(a.Group, b.Group) })
	return slices.CompactFunc(groups, func(a, b link.Group) bool { return a.Group == b.Group }), err
}

// Used filters topics to those in which some group's offset was set in this cluster rather than copied.
func (f *Follower) Used(ctx context.Context, name string, topics []string) (used []string, err error) {
	responses, err := f.callCoordinators(ctx, request{Link: name, Used: true, Topics: topics})
	for _, one := range responses {
		used = append(used, one.Used...)
	}
	return used, err
}

// callCoordinators sends a request to every group coordinator. It fails unless the responses cover all partitions of
// __consumer_offsets.
func (f *Follower) callCoordinators(ctx context.Context, asked request) (responses []response, err error) {
	topic, exists := f.options.Metadata.Image().Topic(kafka.GroupMetadataTopic)
	if !exists {
		return nil, nil
	}
	requests, covered := map[kafka.BrokerID]request{}, map[int32]bool{}
	for _, p := range topic.Partitions {
		if p.Leader >= 0 {
			requests[p.Leader] = asked
		}
	}
	for _, result := range groupsRPC.CallEach(ctx, f.options.Brokers, requests) {
		if result.Err != nil {
			err = result.Err
			continue
		}
		responses = append(responses, result.Response)
		for _, partition := range result.Response.Partitions {
			covered[partition] = true
		}
	}
	if err == nil && len(covered) < len(topic.Partitions) {
		err = fmt.Errorf("some groups have no coordinator in this cluster: %w", kafka.CoordinatorNotAvailable)
	}
	return responses, err
}

func (f *Follower) serve(ctx context.Context, asked request) (result response, err error) {
	if asked.Sync {
		if err := f.options.Metadata.CatchUp(ctx); err != nil {
			return result, err
		}
	}
	l, found := f.options.Metadata.Image().Link(asked.Link)
	if !found {
		return result, fmt.Errorf("link %q does not exist: %w", asked.Link, kafka.ResourceNotFound)
	}
	before, _ := f.options.Coordinator().Runtime().Shards()
	switch {
	case asked.Used:
		used := map[string]bool{}
		err = f.eachPosition(func(one group.Committed) {
			used[one.Topic] = used[one.Topic] || one.LeaderEpoch != sharestate.Copied
		})
		result.Used = slices.DeleteFunc(asked.Topics, func(topic string) bool { return !used[topic] })
	case !asked.Sync:
		result, err = f.describe(l)
	case asked.Now:
		err = f.storePassed(ctx, l, nil, nil)
		if len(asked.Topics) > 0 {
			err = cmp.Or(f.copyAll(ctx, l, nil).err, err)
		}
	case len(asked.Topics) == 0:
		err = f.storeCuts(ctx, l)
	default:
		final := map[string]bool{}
		for _, topic := range asked.Topics {
			final[topic] = true
		}
		err = f.copyAll(ctx, l, final).err
	}
	after, _ := f.options.Coordinator().Runtime().Shards()
	for _, shard := range after {
		if slices.Contains(before, shard) {
			result.Partitions = append(result.Partitions, shard.Partition())
		}
	}
	return result, err
}

func (f *Follower) describe(l *image.Link) (result response, err error) {
	state := f.stateOf(l)
	seen := state.seen.Load()
	groups, copied, err := f.usage(l)
	err = errors.Join(err, f.options.Coordinator().EachGroup(func(id string, members int) {
		status, known := groups[id]
		there := seen.groups[id]
		if known || there.count > 0 || there.members && members > 0 {
			groups[id] = link.Group{
				Group: id, Share: status.Share || there.share, Here: status.Here || members > 0, ActiveHere: members > 0,
				ActiveAtSource: there.members || time.Since(there.movedAt) < activeFor, Rewound: there.rewound,
				OwnOffsets: status.Here,
			}
		}
	}))
	maps.DeleteFunc(groups, func(id string, _ link.Group) bool { return !state.selects(id) })
	held := state.backlog.Load()
	addWaits(groups, copied, held, state.waits.current())
	result.Problem = held.problem
	result.Groups = slices.Collect(maps.Values(groups))
	if seen.err != nil {
		result.Problem = seen.err.Error()
	}
	return result, err
}

// addWaits adds to each group's status the lagging topics that delay its offsets, and the length of the delay.
func addWaits(groups map[string]link.Group, copied map[string][]kafka.TopicPartition, held *backlog,
	waiting map[string][]string,
) {
	const maxNames = 10 // limits HeldBy, which is repeated for each group
	for id, own := range held.groups {
		if one, found := groups[id]; found && len(copied[id]) > 0 && time.Since(held.since) >= 2*recheckAfter {
			one.Behind, one.HeldBy = time.Since(held.since), held.topics[:min(len(held.topics), maxNames)]
			groups[id], waiting[id] = one, append(waiting[id], own...)
		}
	}
	for id, topics := range waiting {
		one := groups[id]
		one.Group, one.WaitsFor = id, slices.Compact(slices.Sorted(slices.Values(topics)))
		groups[id] = one
	}
}

// usage returns the groups that this broker coordinates and that have offsets in the link's topics. It also returns, by
// group, the partitions whose offsets were copied from the source.
func (f *Follower) usage(l *image.Link) (map[string]link.Group, map[string][]kafka.TopicPartition, error) {
	img, groups, copied := f.options.Metadata.Image(), map[string]link.Group{}, map[string][]kafka.TopicPartition{}
	add := func(one group.Committed) {
		if topic, _ := img.TopicInfo(one.Topic); belongs(topic, l) {
			here := groups[one.Group].Here || one.LeaderEpoch != sharestate.Copied
			groups[one.Group] = link.Group{Group: one.Group, Share: one.Share != nil, Here: here}
			if one.LeaderEpoch == sharestate.Copied {
				copied[one.Group] = append(copied[one.Group], one.TopicPartition)
			}
		}
	}
	return groups, copied, f.eachPosition(add)
}

func (f *Follower) eachPosition(visit func(group.Committed)) error {
	coordinator := f.options.Coordinator()
	return errors.Join(coordinator.EachOffset(visit), group.ShareGroups{Coordinator: coordinator}.EachOffset(visit))
}
