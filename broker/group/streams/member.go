package streams

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/broker/group/membership"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/sticky"
)

// memberState is a member's progress towards its target assignment. The values are persisted and must not change.
type memberState int8

const (
	stable     memberState = 1 // the member holds the whole target assignment of its epoch
	unrevoked  memberState = 2 // the member has not yet confirmed a revocation
	unreleased memberState = 3 // the member waits for other members to release tasks
)

// member is a stream thread. Members are replaced, never modified.
type member struct {
	id            string
	metadata      records.StreamsMemberValue
	epoch         int32
	previousEpoch int32
	state         memberState
	assigned      tasks
	revoking      tasks
}

func newMember(id string) *member { return &member{id: id, state: stable} }

// with returns a modified copy.
func (m *member) with(modify func(next *member)) *member {
	next := *m
	modify(&next)
	return &next
}

// instanceID returns the instance id of a static member, or "" for a dynamic member.
func (m *member) instanceID() string { return orEmpty(m.metadata.InstanceID) }

func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

func (m *member) reconciledTo(epoch int32) bool { return m.state == stable && m.epoch == epoch }

// holds reports whether the member may be running a task.
func (m *member) holds(task sticky.Task) bool {
	return m.assigned.hasInAnyRole(task) || m.revoking.hasInAnyRole(task)
}

func (m *member) sameProgress(other *member) bool {
	return m.epoch == other.epoch && m.previousEpoch == other.previousEpoch && m.state == other.state &&
		maps.Equal(m.assigned, other.assigned) && maps.Equal(m.revoking, other.revoking)
}

func (m *member) sameMetadata(other *member) bool {
	return bytes.Equal(m.metadata.Append(nil), other.metadata.Append(nil))
}

// samePlace reports whether process, rack and tags are equal. A static member that restarts with the same ones causes
// no rebalance.
func (m *member) samePlace(other *member) bool {
	a, b := &m.metadata, &other.metadata
	return a.ProcessID == b.ProcessID && orEmpty(a.RackID) == orEmpty(b.RackID) && sameValues(a.ClientTags, b.ClientTags)
}

func sameValues(a, b []records.KeyValue) bool {
	return slices.EqualFunc(a, b, func(x, y records.KeyValue) bool { return x.Key == y.Key && x.Value == y.Value })
}

// update copies the member's metadata from a heartbeat. Omitted fields keep their values, except that a join without an
// endpoint clears the endpoint.
func (m *member) update(h Heartbeat) {
	request, v := h.request, &m.metadata
	v.ClientID, v.ClientHost = h.client.ID, h.client.Host
	v.InstanceID, v.RackID = cmp.Or(request.InstanceID, v.InstanceID), cmp.Or(request.RackID, v.RackID)
	if request.RebalanceTimeoutMillis != -1 {
		v.RebalanceTimeoutMs = request.RebalanceTimeoutMillis
	}
	if request.ProcessID != nil {
		v.ProcessID = *request.ProcessID
	}
	if e := request.UserEndpoint; e != nil {
		v.Endpoint = &records.Endpoint{Host: e.Host, Port: e.Port}
	} else if request.MemberEpoch == membership.JoinEpoch {
		v.Endpoint = nil
	}
	if request.ClientTags != nil {
		v.ClientTags = nil
		for _, tag := range request.ClientTags {
			v.ClientTags = append(v.ClientTags, records.KeyValue{Key: tag.Key, Value: tag.Value})
		}
		slices.SortStableFunc(v.ClientTags, func(a, b records.KeyValue) int { return cmp.Compare(a.Key, b.Key) })
	}
}

// taskInProcess is a task on one instance of the application.
type taskInProcess struct {
	sticky.Task
	process string
}

// index replaces before by next in g.members and the maps derived from it. Either argument may be nil.
func (g *Group) index(before, next *member) {
	if before != nil {
		delete(g.members, before.id)
		g.static.Remove(before.instanceID(), before.id)
		g.count(before, -1)
	}
	if next != nil {
		g.members[next.id] = next
		g.static.Add(next.instanceID(), next.id)
		g.count(next, 1)
	}
}

func (g *Group) count(m *member, by int) {
	if m.metadata.Endpoint != nil {
		g.routes = nil
	}
	for _, held := range []tasks{m.assigned, m.revoking} {
		for r := range held {
			membership.Count(g.inProcess, taskInProcess{r.Task, m.metadata.ProcessID}, by)
			if r.role == active {
				membership.Count(g.running, r.Task, by)
			}
		}
	}
}
