package routes

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
)

// Security serves view.PathUsers, view.PathACLs, view.PathQuotas and view.PathDenials, and the ACLs of a topic.
//
// The Kafka handlers make and audit the changes, with the caller's permissions. No response contains a password or
// anything derived from one.
type Security struct {
	Cluster    survey.Cluster
	Authorizer *acl.Authorizer // nil if ACLs are not enforced
	// PlainUsers are the names of the PLAIN users in the node's settings.
	PlainUsers []string
}

// Routes returns the security routes.
func (a *Security) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathUsers, Handler: call.JSON(a.users),
			Needs:       "Describe on the cluster",
			Description: "Returns [Users].",
		},
		{
			Pattern: "PUT " + view.PathUsers + "/{name}", Handler: call.JSON(a.setUser),
			Needs:       "Alter on the cluster",
			Description: "Adds a user or changes its password. Takes a [UserChange].",
		},
		{
			Pattern: "DELETE " + view.PathUsers + "/{name}", Handler: call.JSON(a.removeUser),
			Needs:       "Alter on the cluster",
			Description: "Deletes a user. Needs `confirm`.",
		},
		{
			Pattern: "GET " + view.PathACLs, Handler: call.JSON(a.acls),
			Needs: "Describe on the cluster",
			Description: "Returns [ACLs]. `principal`, and `resource_type` with `resource`, select those that apply, also by " +
				"prefix or `*`. `sort`: `principal`, `resource`.",
		},
		{
			Pattern: "POST " + view.PathACLs, Handler: call.JSON(addACLs),
			Needs:       "Alter on the cluster",
			Description: "Adds the ACLs of an [ACLChange].",
		},
		{
			Pattern: "DELETE " + view.PathACLs, Handler: call.JSON(removeACLs),
			Needs:       "Alter on the cluster",
			Description: "Removes the ACLs of an [ACLChange].",
		},
		{
			Pattern: "GET " + view.PathACLCheck, Handler: call.JSON(a.check),
			Needs: "Describe on the cluster",
			Description: "Returns the [ACLDecision] for `principal`, `operation`, `resource_type`, `resource` and, if ACLs " +
				"name hosts, `host`.",
		},
		{
			Pattern: "GET " + view.PathTopics + "/{topic}/acls", Handler: call.JSON(a.ofTopic),
			Needs:       "Describe on the cluster",
			Description: "Returns [TopicACLs].",
		},
		{
			Pattern: "GET " + view.PathQuotas, Handler: call.JSON(a.quotas),
			Needs:       "DescribeConfigs on the cluster",
			Description: "Returns [Quotas]. `sort`: `name`, `use`.",
		},
		{
			Pattern: "PUT " + view.PathQuotas, Handler: call.JSON(setQuota),
			Needs:       "AlterConfigs on the cluster",
			Description: "Sets a [Quota], or removes it if the value is 0.",
		},
		{
			Pattern: "GET " + view.PathDenials, Handler: call.JSON(a.denials),
			Needs:       "Describe on the cluster",
			Description: "Returns the latest 200 [Denials], without resources that the caller may not describe.",
		},
	}
}

// maxDenials limits the listed denials. The audit log has the rest.
const maxDenials = 200

func (a *Security) denials(r *http.Request, c *call.Caller) (view.Denials, error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return view.Denials{}, err
	}
	look, all := a.Cluster.Look(), []view.Denial{}
	for _, node := range look.Denials(r.Context()) {
		for _, one := range node.Refusals {
			if one.ResourceType == access.Topic.String() && !c.SeesTopic(one.ResourceName) ||
				one.ResourceType == access.Group.String() && !c.SeesGroup(one.ResourceName) ||
				one.ResourceType == access.TransactionalID.String() &&
					!c.May(access.Describe, acl.TransactionalID(one.ResourceName)) {
				continue
			}
			all = append(all, view.Denial{
				At: one.At.UnixMilli(), Times: one.Times, Broker: int32(node.Broker), Principal: one.Principal, Host: one.Host,
				Operation: one.Operation, ResourceType: one.ResourceType, Resource: one.ResourceName, API: one.API,
				Reason: one.Reason,
			})
		}
	}
	slices.SortStableFunc(all, func(a, b view.Denial) int { return cmp.Compare(b.At, a.At) })
	return view.Denials{Denials: all[:min(len(all), maxDenials)], Silent: look.Silent()}, nil
}
