package call

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// Kafka has a broker serve a request as if a client had sent it, with that client's rights and quotas.
type Kafka interface {
	Send(ctx context.Context, who audit.Who, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error)
}

// Rules are the same for all callers of a listener.
type Rules struct {
	NodeID     kafka.BrokerID
	Authorizer *acl.Authorizer // nil allows everything
	Audit      *audit.Log
	Kafka      Kafka
	Memory     *memory.Budget
	ReadOnly   string // why the listener changes nothing; empty if it does
}

// Caller is who has sent one request. It is safe for concurrent use.
type Caller struct {
	Who audit.Who

	rules Rules
	route string
	holds func() bool
	// authorized is set once a permission check has passed.
	authorized atomic.Bool
}

// NewCaller makes the caller of a route. holds reports whether its login still does; nil: for the whole call.
func NewCaller(who audit.Who, rules Rules, route string, holds func() bool) *Caller {
	return &Caller{Who: who, rules: rules, route: route, holds: holds}
}

// Valid refuses a caller whose login has ended. A call that takes long asks now and then.
func (c *Caller) Valid() error {
	if c.holds != nil && !c.holds() {
		return Reject(http.StatusUnauthorized, "the credentials have expired or were revoked: log in again")
	}
	return nil
}

// May reports whether the caller has a right, without a line in the audit log.
func (c *Caller) May(operation access.Operation, resource access.Resource) bool {
	return c.rules.Authorizer.Decide(c.Who, operation, resource).Allowed
}

// SeesTopic reports whether lists show a topic to the caller.
func (c *Caller) SeesTopic(name string) bool { return c.May(access.Describe, acl.Topic(name)) }

// SeesGroup reports whether lists show a group to the caller.
func (c *Caller) SeesGroup(name string) bool { return c.May(access.Describe, acl.Group(name)) }

// Need refuses, with a line in the audit log, unless the caller has a right.
func (c *Caller) Need(operation access.Operation, resource access.Resource) error {
	if c.rules.Authorizer.Authorize(c.Who, operation, resource, c.route) {
		c.authorized.Store(true)
		return nil
	}
	return Reject(http.StatusForbidden, "%s", c.lacks(operation, resource))
}

func (c *Caller) lacks(operation access.Operation, resource access.Resource) string {
	return fmt.Sprintf("%s is not authorized to %s %s: grant the permission with `firn acl add`",
		c.Who.Principal, operation, resource)
}

// Look says whether the caller may do what changes nothing.
func (c *Caller) Look(operation access.Operation, resource access.Resource) view.Action {
	if !c.May(operation, resource) {
		return view.Action{Why: c.lacks(operation, resource)}
	}
	return view.Action{Allowed: true}
}

// Change says whether the caller may do what changes something.
func (c *Caller) Change(operation access.Operation, resource access.Resource) view.Action {
	if c.rules.ReadOnly != "" {
		return view.Action{Why: c.rules.ReadOnly}
	}
	return c.Look(operation, resource)
}

// ChangeSome is Change for any one resource of a kind, or else for the cluster.
func (c *Caller) ChangeSome(operation access.Operation, kind access.ResourceType) view.Action {
	if c.rules.ReadOnly == "" && c.rules.Authorizer.AllowsSome(c.Who, operation, kind) {
		return view.Action{Allowed: true}
	}
	return c.Change(operation, acl.Cluster())
}

// Unless withdraws an action that is allowed, if something else is in its way.
func Unless(action view.Action, hindered bool, why string) view.Action {
	if action.Allowed && hindered {
		return view.Action{Why: why}
	}
	return action
}

// Audit writes a line to the audit log.
func (c *Caller) Audit(what string, attrs ...any) {
	c.rules.Audit.Changed(c.Who, what, append([]any{"api", c.route}, attrs...)...)
}

// Send is SendTo for this node.
func (c *Caller) Send(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return c.SendTo(ctx, c.rules.NodeID, request)
}

// SendTo has a broker serve a request of the caller, in the version that the request has. It returns once the caller's
// quotas allow the next one.
func (c *Caller) SendTo(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if broker == kafka.NoBroker {
		return nil, kafka.LeaderNotAvailable
	}
	return c.rules.Kafka.Send(ctx, c.Who, broker, request)
}

// Ask is SendTo for a request in a version, with the type of its answer.
func Ask[R kmsg.Response](ctx context.Context, c *Caller, broker kafka.BrokerID, version int16, request kmsg.Request) (
	answer R, err error,
) {
	request.SetVersion(version)
	response, err := c.SendTo(ctx, broker, request)
	if err != nil {
		return answer, err
	}
	return response.(R), nil
}

// Here is the node that has the call.
func (c *Caller) Here() kafka.BrokerID { return c.rules.NodeID }

// Only is the answer about the one thing that a request has named.
func Only[T any](answers []T) (answer T, err error) {
	if len(answers) != 1 {
		return answer, fmt.Errorf("the broker returned %d results instead of one: %w", len(answers), kafka.RequestTimedOut)
	}
	return answers[0], nil
}
