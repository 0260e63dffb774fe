// Package groups answers the JSON API about consumer groups: how far they are behind, who their members are, and where
// a reset would move them. Their coordinators describe and change them as the caller. A node adds the routes to
// admin. It moves no group that has members.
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
