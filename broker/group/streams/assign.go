package streams

import (
	"strconv"
	"time"

	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/sticky"
	"github.com/firnlog/firn/broker/group/streams/topology"
)

// notValidated is the value of ValidatedTopologyEpoch while the topology's topics are missing or wrongly partitioned.
const notValidated = -1

// layout is a cached topology.Layout, together with the topology and topic metadata from which it was derived.
type layout struct {
	*topology.Layout
	of     *topology.Topology
	topics consumer.Topics
	hash   int64 // hash of the metadata of the topology's topics
}

// layout returns the tasks and internal topics derived from the group's topology. The result is cached until the
// topology or the metadata of its topics changes.
func (g *Group) layout() *layout {
	topics, l := g.cluster.Topics(), g.laidOut
	if l != nil && l.of == g.topology && l.topics == topics {
		return l
	}
	hash := consumer.HashTopics(topics, g.topology.Topics())
	if l == nil || l.of != g.topology || l.hash != hash {
		l = &layout{of: g.topology, hash: hash, Layout: g.topology.Layout(func(name string) int32 {
			if topic, ok := topics.Named(name); ok {
				return topic.Partitions
			}
			return 0
		})}
		g.laidOut, g.routes = l, nil
	}
	l.topics = topics
	return l
}

// refresh increments the group epoch if the members, the topic metadata, the topology's readiness or the number of
// standbys have changed.
func (c *change) refresh(l *layout, membersChanged bool) {
	next := c.metadata
	next.MetadataHash, next.ValidatedTopologyEpoch = l.hash, notValidated
	if l.Ready() {
		next.ValidatedTopologyEpoch = 0
	}
	next.AssignmentConfigs = []records.KeyValue{{Key: "num.standby.replicas", Value: strconv.Itoa(c.settings().Standbys)}}
	if membersChanged || next.MetadataHash != c.metadata.MetadataHash ||
		next.ValidatedTopologyEpoch != c.metadata.ValidatedTopologyEpoch ||
		!sameValues(next.AssignmentConfigs, c.metadata.AssignmentConfigs) {
		next.Epoch++
		c.setMetadata(next)
	}
}

func (g *Group) awaitsTarget() bool { return g.metadata.Epoch > g.assignment.Epoch }

// nextAssignment returns the earliest time at which the next target assignment may be computed. longest is the
// configured length of the wait that ends then: the initial rebalance delay, the assignment interval, or 0 for no wait.
func (g *Group) nextAssignment() (at time.Time, longest time.Duration) {
	settings := g.settings()
	switch {
	case !g.delayedUntil.IsZero():
		return g.delayedUntil, settings.InitialDelay
	case len(g.target) == 0:
		return time.UnixMilli(0), 0
	}
	return time.UnixMilli(g.assignment.TimestampMs).Add(settings.Assignment), settings.Assignment
}

// assign computes the target assignment if it is behind the group epoch. During the initial delay or the assignment
// interval it does nothing, and Tick tries again later. If l is not ready, the assignment is empty.
func (c *change) assign(l *layout) {
	if !c.awaitsTarget() {
		return
	}
	if at, longest := c.nextAssignment(); membership.MustWait(c.Now, at, longest) {
		return
	}
	var subtopologies []sticky.Subtopology
	for _, s := range c.topology.Subtopologies() {
		subtopologies = append(subtopologies, sticky.Subtopology{
			ID: s.SubtopologyID, Tasks: l.Tasks[s.SubtopologyID], Stateful: len(s.StateChangelogTopics) > 0,
		})
	}
	var members []sticky.Member
	for _, id := range c.memberIDs() {
		members = append(members, sticky.Member{
			ID: id, Process: c.members[id].metadata.ProcessID, Offsets: c.progress[id].offsets,
			Previous: sticky.Assignment{Active: c.target[id].in(active), Standby: c.target[id].in(standby)},
		})
	}
	assigned := sticky.Assign(subtopologies, members, c.settings().Standbys)
	for _, m := range members {
		target := tasks{}
		for _, task := range assigned[m.ID].Active {
			target[replica{task, active}] = 0
		}
		for _, task := range assigned[m.ID].Standby {
			target[replica{task, standby}] = 0
		}
		if before, had := c.target[m.ID]; !had || !before.sameAs(target) {
			c.setTarget(m.ID, target)
		}
	}
	membership.Set(&c.Change, &c.delayedUntil, time.Time{})
	c.setAssigned()
}
