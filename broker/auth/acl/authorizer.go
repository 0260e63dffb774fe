package acl

import (
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Authorizer authorizes operations against the node's current ACLs. A nil Authorizer allows everything.
type Authorizer struct {
	policy Policy
	image  func() *image.Image
	log    *audit.Log
}

// NewAuthorizer returns an Authorizer for the policy, or nil if the policy is disabled.
func NewAuthorizer(policy Policy, newest func() *image.Image, log *audit.Log) *Authorizer {
	if !policy.Enabled {
		return nil
	}
	return &Authorizer{policy: policy, image: newest, log: log}
}

// Policy returns the Authorizer's policy.
func (a *Authorizer) Policy() Policy {
	if a == nil {
		return Policy{}
	}
	return a.policy
}

// Decide authorizes an operation without writing a denial to the audit log. Use it where a denial is routine: to filter
// a list, or to try the first of two alternative permissions.
func (a *Authorizer) Decide(who audit.Who, op access.Operation, resource access.Resource) Decision {
	if a == nil {
		return Decision{Allowed: true, Reason: NoAuthorizer}
	}
	return a.policy.Decide(a.image(), who, op, resource)
}

// Authorize reports whether a client may perform an operation, and audits a denial.
func (a *Authorizer) Authorize(who audit.Who, op access.Operation, resource access.Resource, api string) bool {
	decision := a.Decide(who, op, resource)
	if !decision.Allowed {
		a.denied(who, op, resource, api, decision.String)
	}
	return decision.Allowed
}

// AllowsSome reports whether a client may perform op on at least one resource of the given type (see
// Policy.AllowsSome). It does not audit a denial.
func (a *Authorizer) AllowsSome(who audit.Who, op access.Operation, kind access.ResourceType) bool {
	return a == nil || a.policy.AllowsSome(a.image(), who, op, kind)
}

// AdmitsNode reports whether a client may use the controller listener, through which it can change all metadata. It
// ignores allow.everyone.if.no.acl.found, because that listener opens before the node has loaded its metadata, when no
// resource appears to have ACLs.
func (a *Authorizer) AdmitsNode(who audit.Who) bool {
	decision := a.Decide(who, access.ClusterAction, Cluster())
	if decision.Allowed && decision.Reason != NoACL {
		return true
	}
	decision.Allowed = false
	a.denied(who, access.ClusterAction, Cluster(), "controller listener", func() string {
		return decision.String() + "; if this is a node of the cluster, add its principal to super.users"
	})
	return false
}

func (a *Authorizer) denied(who audit.Who, op access.Operation, on access.Resource, api string, reason func() string) {
	a.log.Denied(who, audit.Denial{
		Operation: op.String(), ResourceType: on.Type.String(), ResourceName: on.Name, API: api, Reason: reason,
	})
}
