// Package groups serves the routes about consumer groups: their lag, members and offset resets. The group coordinators
// describe and change them with the caller's permissions. A node adds the routes to its HTTP listener. It never resets
// the offsets of a group that has members.
package groups

import (
	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
)

// API serves view.PathGroups, and the groups of a topic.
type API struct{ Cluster survey.Cluster }

// Routes lists its calls.
func (a *API) Routes() []call.Route {
	const one = view.PathGroups + "/{group}"
	return []call.Route{
		{Pattern: "GET " + view.PathGroups, Handler: call.JSON(a.list)},
		{Pattern: "GET " + view.PathTopics + "/{topic}/groups", Handler: call.JSON(a.ofTopic)},
		{Pattern: "GET " + one, Handler: call.JSON(a.group)},
		{Pattern: "DELETE " + one, Handler: call.JSON(a.remove)},
		{Pattern: "DELETE " + one + "/offsets", Handler: call.JSON(a.removeOffsets)},
		{Pattern: "GET " + one + "/reset", Handler: call.JSON(a.plan)},
		{Pattern: "POST " + one + "/reset", Handler: call.JSON(a.reset)},
	}
}
