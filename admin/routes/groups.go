package routes

import (
	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
)

// Groups serves view.PathGroups, and the groups of a topic.
//
// It describes and changes a group through Kafka requests to its coordinator, with the caller's permissions, and never
// resets the offsets of a group that has members.
type Groups struct{ Cluster survey.Cluster }

// Routes returns the group routes.
func (a *Groups) Routes() []call.Route {
	const one = view.PathGroups + "/{group}"
	return []call.Route{
		{
			Pattern: "GET " + view.PathGroups, Handler: call.JSON(a.list),
			Needs:       "lists the groups with Describe; all with Describe on the cluster",
			Description: "Returns [Groups]. `sort`: `name`, `state`, `members`, `lag`.",
		},
		{
			Pattern: "GET " + view.PathTopics + "/{topic}/groups", Handler: call.JSON(a.ofTopic),
			Needs:       "Describe on the topic; lists the groups with Describe",
			Description: "Returns [TopicGroups].",
		},
		{
			Pattern: "GET " + one, Handler: call.JSON(a.group),
			Needs:       "Describe on the group",
			Description: "Returns a [Group], without the topics that the caller may not describe.",
		},
		{
			Pattern: "DELETE " + one, Handler: call.JSON(a.remove),
			Needs:       "Delete on the group",
			Description: "Deletes a group. Needs `confirm`. Fails with 409 if it has members.",
		},
		{
			Pattern: "DELETE " + one + "/offsets", Handler: call.JSON(a.removeOffsets),
			Needs: "Delete on the group, Read on the topics",
			Description: "Deletes the committed offsets given by `topic=TOPIC` or `topic=TOPIC:0,3` (repeatable). Fails with " +
				"409 if members consume the topic.",
		},
		{
			Pattern: "GET " + one + "/reset", Handler: call.JSON(a.plan),
			Needs:       "Describe on the group",
			Description: "Returns a [ResetPlan] for a [target](#offset-resets), and changes nothing.",
		},
		{
			Pattern: "POST " + one + "/reset", Handler: call.JSON(a.reset),
			Needs:       "Read on the group and the topics",
			Description: "Applies a [Reset]. Fails with 409 if the group has members.",
		},
	}
}
