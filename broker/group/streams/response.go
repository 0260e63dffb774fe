package streams

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
)

// Status codes of a heartbeat response. Package topology defines the others.
const (
	shutdownApplication int8 = 4
	assignmentDelayed   int8 = 5
	missingClientTags   int8 = 6 // sent only from request version 1 on
)

type status = kmsg.StreamsGroupHeartbeatResponseStatus

// Response is the response to a heartbeat.
type Response struct {
	*kmsg.StreamsGroupHeartbeatResponse
	// Missing lists the internal topics that the caller should create. It must not be modified.
	Missing []kmsg.TopicInfo
}

// NewResponse returns a response with default values.
func NewResponse() *Response {
	response := &Response{StreamsGroupHeartbeatResponse: kmsg.NewPtrStreamsGroupHeartbeatResponse()}
	response.Status = []status{}
	return response
}

// respond builds the heartbeat response. It includes the member's assigned tasks if the member joins, if they have
// changed, or if they differ from the tasks that it reports.
func (g *Group) respond(h Heartbeat, l *layout, before, after *member) *Response {
	settings, response := g.settings(), NewResponse()
	response.MemberID, response.MemberEpoch, response.Missing = after.id, after.epoch, l.Missing
	response.HeartbeatIntervalMillis = int32(settings.Heartbeat.Milliseconds())
	response.TaskOffsetIntervalMillis = int32(settings.TaskOffsetInterval.Milliseconds())
	response.AcceptableRecoveryLag = settings.AcceptableRecoveryLag

	joins, changed := h.topology != nil, after != before && !after.assigned.sameAs(before.assigned)
	if joins || changed || h.owned != nil && !h.owned.sameAs(after.assigned) {
		response.ActiveTasks, response.StandbyTasks = after.assigned.ids(active), after.assigned.ids(standby)
		response.WarmupTasks = after.assigned.ids(warmup)
	}
	r := g.currentRoutes(l)
	response.EndpointInformationEpoch = r.epoch
	if r.epoch != h.request.EndpointInformationEpoch {
		response.PartitionsByUserEndpoint = r.endpoints
	}
	response.Status = append(response.Status, g.statuses(l)...)
	if missing := after.lacks(settings.RequiredTags); len(missing) > 0 && h.request.Version >= 1 {
		response.Status = append(response.Status, status{
			StatusCode: missingClientTags,
			StatusDetail: fmt.Sprintf("The member lacks client tags of streams.rack.aware.assignment.tags: %.1000s.",
				strings.Join(missing, ", ")),
		})
	}
	return response
}

// statuses returns the statuses that apply to all members.
func (g *Group) statuses(l *layout) []status {
	var all []status
	if g.awaitsTarget() {
		setting := "streams.assignment.interval.ms"
		if !g.delayedUntil.IsZero() {
			setting = "streams.initial.rebalance.delay.ms"
		}
		all = append(all, status{StatusCode: assignmentDelayed, StatusDetail: "The assignment waits for " + setting + "."})
	}
	if !l.Ready() {
		all = append(all, status{StatusCode: l.Status, StatusDetail: l.Detail})
	}
	if by := g.metadata.ShutdownRequestedBy; by != "" {
		all = append(all, status{
			StatusCode:   shutdownApplication,
			StatusDetail: fmt.Sprintf("Member %.255q has requested the shutdown of the application.", by),
		})
	}
	return all
}

// lacks returns the elements of keys for which the member has no client tag.
func (m *member) lacks(keys []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		return slices.ContainsFunc(m.metadata.ClientTags, func(tag records.KeyValue) bool { return tag.Key == key })
	})
}
