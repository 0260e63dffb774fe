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
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/security/access"
)

// Kafka runs a request on a broker with the caller's ACLs and quotas, as if a Kafka client had sent it.
type Kafka interface {
	Send(ctx context.Context, who audit.Who, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error)
}

// Rules holds the configuration and dependencies that all callers of a listener share.
type Rules struct {
	NodeID     kafka.BrokerID
	Authorizer *acl.Authorizer // nil allows everything
	Audit      *audit.Log
	Kafka      Kafka
	Memory     *memory.Budget
	ReadOnly   string // why the listener is read-only, or ""
}

// Caller is the sender of one request. It is safe for concurrent use.
type Caller struct {
	Who audit.Who

	rules Rules
	route string
	holds func() bool
	// authorized is set once the authorizer has allowed an operation in Need or NeedSome. Guard then lets the handler read
	// a large request body.
	authorized atomic.Bool
}

// NewCaller returns the Caller for a request to route. holds reports whether the caller's credentials are still valid;
// if it is nil, they never expire.
func NewCaller(who audit.Who, rules Rules, route string, holds func() bool) *Caller {
	return &Caller{Who: who, rules: rules, route: route, holds: holds}
}

// Valid returns an error if the caller's credentials have expired or were revoked. Long calls check it periodically.
func (c *Caller) Valid() error {
	if c.holds != nil && !c.holds() {
		return Reject(http.StatusUnauthorized, "the credentials have expired or were revoked: log in again")
	}
	return nil
}

// May reports whether the caller has a permission. It writes no audit log line.
func (c *Caller) May(operation access.Operation, resource access.Resource) bool {
	return c.rules.Authorizer.Decide(c.Who, operation, resource).Allowed
}

// SeesTopic reports whether the caller may describe a topic, and so see it in lists.
func (c *Caller) SeesTopic(name string) bool { return c.May(access.Describe, acl.Topic(name)) }

// SeesGroup reports whether the caller may describe a group, and so see it in lists.
func (c *Caller) SeesGroup(name string) bool { return c.May(access.Describe, acl.Group(name)) }

// Need returns a 403 error, and audits the denial, unless the caller has a permission.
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

// Look reports, as a view.Action, whether the caller may perform a read-only action, and if not, why.
func (c *Caller) Look(operation access.Operation, resource access.Resource) view.Action {
	if !c.May(operation, resource) {
		return view.Action{Why: c.lacks(operation, resource)}
	}
	return view.Action{Allowed: true}
}

// Change is like Look for a modifying action, which is also denied if the listener is read-only.
func (c *Caller) Change(operation access.Operation, resource access.Resource) view.Action {
	if c.rules.ReadOnly != "" {
		return view.Action{Why: c.rules.ReadOnly}
	}
	return c.Look(operation, resource)
}

// ChangeSome is like Change, but a permission on any resource of the type, or on the cluster, is enough.
func (c *Caller) ChangeSome(operation access.Operation, kind access.ResourceType) view.Action {
	if c.rules.ReadOnly == "" && c.rules.Authorizer.AllowsSome(c.Who, operation, kind) {
		return view.Action{Allowed: true}
	}
	return c.Change(operation, acl.Cluster())
}

// Unless turns an allowed action into a denial with the given reason if hindered is true. Otherwise it returns action
// unchanged.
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

// AuditRead records that the caller has been told where the records of a topic are in the object store. Reads through
// SendTo are audited by the broker that serves them.
func (c *Caller) AuditRead(topic string) { c.rules.Audit.Read(c.Who, topic, c.route) }

// SendTo runs a Kafka request on a broker, on behalf of the caller. The request's version must be set. SendTo returns
// after any quota throttling has ended.
func (c *Caller) SendTo(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if broker == kafka.NoBroker {
		return nil, kafka.LeaderNotAvailable
	}
	return c.rules.Kafka.Send(ctx, c.Who, broker, request)
}

// Ask is SendTo with a request version and a typed response.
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

// Here returns the id of the node that handles the call.
func (c *Caller) Here() kafka.BrokerID { return c.rules.NodeID }

// Only returns the sole element of answers, the results of a request for one item. Any other number of results is an
// error.
func Only[T any](answers []T) (answer T, err error) {
	if len(answers) != 1 {
		return answer, fmt.Errorf("the broker returned %d results instead of one: %w", len(answers), kafka.RequestTimedOut)
	}
	return answers[0], nil
}
