package access

import (
	"fmt"
	"strings"
)

// Resource is the object of an ACL, such as a topic, a group, a transactional id or the cluster.
type Resource struct {
	Type ResourceType
	Name string
}

func (r Resource) String() string { return r.Type.String() + ":" + r.Name }

// ACL allows or denies a principal one operation on the resources that a pattern covers.
type ACL struct {
	Resource   Resource
	Pattern    PatternType
	Principal  string // such as "User:alice", or Everybody
	Host       string // an address, or Wildcard
	Operation  Operation
	Permission Permission
}

func (a ACL) String() string {
	return fmt.Sprintf("%s %s %s on %s:%s:%s from %s",
		a.Permission, a.Principal, a.Operation, a.Resource.Type, a.Pattern, a.Resource.Name, a.Host)
}

// Validate returns an error if the ACL cannot be stored.
func (a ACL) Validate() error {
	switch {
	case a.Resource.Type < Topic || a.Resource.Type > User:
		return invalid("an ACL cannot have the resource type %s", a.Resource.Type)
	case a.Pattern != Literal && a.Pattern != Prefixed:
		return invalid("the pattern type of an ACL must be LITERAL or PREFIXED, not %s", a.Pattern)
	case a.Operation < All || a.Operation > TwoPhaseCommit:
		return invalid("an ACL cannot have the operation %s", a.Operation)
	case a.Permission != Allow && a.Permission != Deny:
		return invalid("the permission of an ACL must be ALLOW or DENY, not %s", a.Permission)
	case max(len(a.Resource.Name), len(a.Principal), len(a.Host)) > MaxNameBytes:
		return invalid("a name in an ACL can have at most %d bytes", MaxNameBytes)
	case a.Resource.Name == "":
		return invalid("an ACL requires a resource name, or %s for all", Wildcard)
	case a.Resource.Type == Cluster && a.Resource.Name != ClusterName:
		return invalid("the cluster's name in an ACL must be %s, not %q", ClusterName, a.Resource.Name)
	case !strings.Contains(a.Principal, ":"):
		return invalid("the principal %q has no type: write it as User:NAME", a.Principal)
	}
	return nil
}

// Covers reports whether the ACL's pattern matches a resource name.
func (a ACL) Covers(name string) bool {
	if a.Pattern == Prefixed {
		return strings.HasPrefix(name, a.Resource.Name)
	}
	return a.Resource.Name == name || a.Resource.Name == Wildcard
}

// Filter selects ACLs. A nil pointer field matches any value, as does an enum field set to its Any constant.
type Filter struct {
	Type       ResourceType
	Name       *string
	Pattern    PatternType // the value Match selects every ACL whose pattern covers Name
	Principal  *string
	Host       *string
	Operation  Operation
	Permission Permission
}

// Validate rejects unknown enum values.
func (f Filter) Validate() error {
	switch {
	case f.Type < AnyResource || f.Type > User:
		return invalid("unknown resource type %d", f.Type)
	case f.Pattern < AnyPattern || f.Pattern > Prefixed:
		return invalid("unknown pattern type %d", f.Pattern)
	case f.Operation < AnyOperation || f.Operation > TwoPhaseCommit:
		return invalid("unknown operation %d", f.Operation)
	case f.Permission < AnyPermission || f.Permission > Allow:
		return invalid("unknown permission %d", f.Permission)
	}
	return nil
}

// Matches reports whether the filter selects an ACL.
func (f Filter) Matches(a ACL) bool {
	return f.matchesResource(a) && anyOr(f.Principal, a.Principal) && anyOr(f.Host, a.Host) &&
		(f.Operation == AnyOperation || f.Operation == a.Operation) &&
		(f.Permission == AnyPermission || f.Permission == a.Permission)
}

func (f Filter) matchesResource(a ACL) bool {
	switch {
	case f.Type != AnyResource && f.Type != a.Resource.Type:
		return false
	case f.Pattern == Match:
		return f.Name == nil || a.Covers(*f.Name)
	}
	return (f.Pattern == AnyPattern || f.Pattern == a.Pattern) && anyOr(f.Name, a.Resource.Name)
}

func anyOr(wanted *string, text string) bool { return wanted == nil || *wanted == text }
