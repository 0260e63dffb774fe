package acl

import (
	"github.com/firnlog/firn/internal/security/access"
)

// Reason is the basis of a Decision.
type Reason uint8

// The reasons for a Decision.
const (
	NoRuleMatches Reason = iota // the resource has ACLs, but none matches this client and operation
	NoACL                       // the resource has no ACLs: allow.everyone.if.no.acl.found decides
	ByRule
	SuperUser
	NoAuthorizer
)

// Decision is the result of an authorization check, with its reason. The zero value denies access.
type Decision struct {
	Allowed bool
	Reason  Reason
	// Rule is the deciding ACL if Reason is ByRule. It points into the metadata image, and must not be modified.
	Rule *access.ACL
}

// String explains the decision.
func (d Decision) String() string {
	switch {
	case d.Reason == NoAuthorizer:
		return "no authorizer is configured"
	case d.Reason == SuperUser:
		return "the principal is in super.users"
	case d.Reason == ByRule:
		return d.Rule.String()
	case d.Reason == NoACL && d.Allowed:
		return "the resource has no ACL, and allow.everyone.if.no.acl.found is true"
	case d.Reason == NoACL:
		return "the resource has no ACL"
	}
	return "no ACL of the resource allows it"
}
