package groups

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// followFor is how long after a promotion offsets are still read from the source, for groups that have not yet moved to
// this cluster.
const followFor = 24 * time.Hour

// Metadata is the node's copy of the cluster metadata.
type Metadata interface {
	Image() *image.Image
	CatchUp(ctx context.Context) error
}

// Options are the dependencies of a Follower. All are required.
type Options struct {
	Logger      *slog.Logger
	Metadata    Metadata
	Brokers     rpc.Brokers
	Source      func(*image.Link) *source.Client
	Coordinator func() *group.Coordinator
	Poll        time.Duration
	Now         func() time.Time // the wall clock
}

// Follower copies offsets from the links' sources for the groups that this broker coordinates. It implements
// group.Links.
type Follower struct {
	// CreateOffsetsTopic creates __consumer_offsets, which a cluster without consumers does not have. Set it before Run.
	CreateOffsetsTopic func(context.Context) error

	options Options
	changed chan struct{} // signals that the links have changed
	lookups chan func(context.Context)
	// awaited limits concurrent offset lookups by consumers. optional limits lookups for all topics, which admin tools
	// make.
	awaited, optional *limit.Gate
	hasTopics         atomic.Bool // true if any topic belongs to a link, even a deleted link

	mu      sync.Mutex // a leaf lock
	links   map[identity]*linkState
	stopped bool
	// diverged is the set of partitions whose leaders have reported a divergence from the source, and have not verified
	// the copy since.
	diverged map[kafka.TopicIDPartition]bool
}

// identity distinguishes a link from an earlier one of the same name.
type identity struct {
	name, cluster, groups string
	createdAt             int64
}

func identityOf(l *image.Link) identity {
	return identity{l.Name, l.SourceCluster, l.Groups, l.CreatedAt}
}

// linkState is this broker's state for copying the group offsets of one link. It is kept only in memory.
type linkState struct {
	selection link.Selection
	selects   func(group string) bool
	wake      chan struct{}
	warnings  limit.Log
	seen      atomic.Pointer[survey]
	// Since when listing the source's groups has been failing without even a partial result, or nil.
	failingSince atomic.Pointer[time.Time]
	backlog      atomic.Pointer[backlog]
	waits        waits

	storing   *limit.Gate // a lock that guards snapshots
	snapshots []*snapshot // polled group offsets that are held until the topics catch up, oldest first
}

// New returns a Follower, and registers its RPC.
func New(options Options) *Follower {
	f := &Follower{
		options: options, changed: make(chan struct{}, 1), links: map[identity]*linkState{},
		lookups: make(chan func(context.Context), maxAwaited+maxOptional),
		awaited: limit.NewGate(maxAwaited), optional: limit.NewGate(maxOptional),
		diverged: map[kafka.TopicIDPartition]bool{},
	}
	groupsRPC.Serve(options.Brokers, f.serve)
	return f
}

// Apply handles a metadata change, and wakes Run if the links have changed.
func (f *Follower) Apply(img *image.Image, delta image.Delta) {
	if !delta.Reset && !delta.LinksChanged {
		return
	}
	found := false
	for topic := range img.TopicInfos() {
		if found = topic.Link != nil; found {
			break
		}
	}
	f.hasTopics.Store(found)
	retry.Wake(f.changed)
}

// Run polls each link's source and runs the lookups, until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	polled := map[*linkState]bool{}
	for {
		select {
		case lookup := <-f.lookups:
			running.Go(func() { lookup(ctx) })
		case <-f.changed:
			current := map[*linkState]bool{}
			for _, l := range f.options.Metadata.Image().Links() {
				state := f.stateOf(l)
				current[state] = true
				if !polled[state] {
					running.Go(func() { f.poll(ctx, identityOf(l), state) })
				}
			}
			for state := range polled {
				retry.Wake(state.wake) // lets the poll loop of a deleted link exit
			}
			polled = current
			f.mu.Lock()
			maps.DeleteFunc(f.links, func(_ identity, state *linkState) bool { return !current[state] })
			f.mu.Unlock()
		case <-ctx.Done():
			f.mu.Lock()
			f.stopped = true
			f.mu.Unlock()
			for len(f.lookups) > 0 {
				(<-f.lookups)(ctx)
			}
			return nil
		}
	}
}

func (f *Follower) stateOf(l *image.Link) *linkState {
	f.mu.Lock()
	defer f.mu.Unlock()
	state := f.links[identityOf(l)]
	if state == nil {
		selection, err := link.Select(l) // the patterns were validated when the link was created
		state = &linkState{
			selects: func(group string) bool { return err == nil && selection.Group(group) },
			wake:    make(chan struct{}, 1), warnings: limit.Log{Lines: 3, Interval: 5 * time.Minute},
			selection: selection, storing: limit.NewGate(1), waits: waits{byKey: map[waitKey]wait{}},
		}
		state.backlog.Store(&backlog{})
		state.seen.Store(&survey{})
		f.links[identityOf(l)] = state
	}
	return state
}

func (f *Follower) warn(l *image.Link, message string, args ...any) {
	if allowed, _ := f.stateOf(l).warnings.Allow(); allowed {
		f.options.Logger.With("link", l.Name).Warn(message, args...)
	}
}

// belongs reports whether a topic belongs to link l, rather than to an earlier link with the same name and another
// source.
func belongs(topic image.TopicInfo, l *image.Link) bool {
	return topic.Link != nil && topic.Link.Name == l.Name && topic.Link.SourceCluster == l.SourceCluster
}

// reads reports whether the link currently copies a topic's group offsets from the source.
func (f *Follower) reads(topic image.TopicInfo, l *image.Link) bool {
	if !belongs(topic, l) {
		return false
	}
	if topic.Linked() {
		return topic.Link.Is(image.LinkCopying) || topic.Link.Is(image.LinkSealed) && topic.Link.Before != image.LinkStopped
	}
	return !l.Paused && !topic.Link.Forced && f.options.Now().Sub(time.UnixMilli(topic.Link.PromotedAt)) < followFor
}

// Partition implements group.Links.
func (f *Follower) Partition(tp kafka.TopicPartition) (linked group.LinkedPartition) {
	img := f.options.Metadata.Image()
	if len(img.Links()) == 0 && !f.hasTopics.Load() {
		return linked
	}
	topic, _ := img.TopicInfo(tp.Topic)
	p, found := img.Partition(tp)
	if !found || topic.Link == nil {
		return linked
	}
	// True while a promoted topic is being linked again. That may still fail, so the topic does not count as linked yet.
	resuming := topic.Link.Is(image.LinkSealed) && topic.Link.Before == image.LinkOpen
	linked.Linked, linked.LeaderEpoch = topic.Linked() && !topic.Link.Is(image.LinkEnding) && !resuming, p.Epoch
	if linked.Linked {
		linked.LinkedAt = topic.Link.LinkedAt
	}
	linked.PromotedAt = topic.Link.PromotedAt
	if int(tp.Partition) < len(topic.Link.Cuts) {
		linked.CutOffset, linked.CutEpoch = topic.Link.Cuts[tp.Partition].Offset, topic.Link.Cuts[tp.Partition].Epoch
	} else {
		linked.PromotedAt = 0 // the partition was added after the promotion
	}
	return linked
}

// Follows implements group.Links.
func (f *Follower) Follows(id, name string) bool {
	img := f.options.Metadata.Image()
	return slices.ContainsFunc(img.Links(), func(l *image.Link) bool {
		topic, _ := img.TopicInfo(name)
		return (name == "" || belongs(topic, l) && (topic.Linked() || f.reads(topic, l))) && f.stateOf(l).selects(id)
	})
}

// Retains implements group.Links.
func (f *Follower) Retains(id, name string) bool {
	img := f.options.Metadata.Image()
	topic, _ := img.TopicInfo(name)
	return slices.ContainsFunc(img.Links(), func(l *image.Link) bool {
		state := f.stateOf(l)
		return belongs(topic, l) && state.selects(id) && !state.seen.Load().groups[id].absent
	})
}
