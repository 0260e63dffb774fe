package link

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// planACLs returns the source's ACLs to add to this cluster, DENY rules first. It ignores ALLOW rules for linkUser and
// for ClusterAction. held describes each ACL that is invalid or unsafe to copy, with the reason. If a DENY is not
// copied, neither is any ALLOW that it restricts, so that no client gets more permissions than it has at the source.
func planACLs(img *image.Image, policy acl.Policy, theirs []access.ACL, linkUser string) (
	add []access.ACL, held []string,
) {
	missing, granted := compare(img, policy, theirs)
	var open []string
	if policy.AllowWithoutACL && len(missing) > 0 {
		open = openTopics(img)
	}
	var denials []access.ACL // the source's DENY rules that could not be copied
	for _, rule := range missing {
		allows, against, verb := rule.Permission == access.Allow, granted, "it would override"
		if allows {
			against, verb = denials, "it is restricted by"
		}
		if allows && (rule.Principal == linkUser || rule.Operation == access.ClusterAction) {
			continue // neither the link nor the source's brokers are clients of this cluster
		}
		var reason string
		conflict := slices.IndexFunc(against, func(other access.ACL) bool { return overlap(rule, other) })
		err := rule.Validate()
		if err == nil {
			err = acl.CheckHost(rule.Host)
		}
		switch {
		case err != nil:
			reason = err.Error()
		case conflict >= 0:
			reason = fmt.Sprint(verb, " ", against[conflict])
		case policy.AllowWithoutACL && closes(img, rule, open):
			reason = "it would close a resource that allow.everyone.if.no.acl.found leaves open"
		default:
			add = append(add, rule)
			continue
		}
		held = append(held, fmt.Sprintf("%s (%s)", rule, reason))
		if !allows {
			denials = append(denials, rule)
		}
	}
	return add, held
}

// compare returns the ACLs that only the source has, DENY first, and the ALLOW rules that only this cluster has, except
// those for super users.
func compare(img *image.Image, policy acl.Policy, theirs []access.ACL) (missing, granted []access.ACL) {
	lacking := make(map[access.ACL]bool, len(theirs))
	for _, rule := range theirs {
		lacking[rule] = true
	}
	for rule := range img.ACLs() {
		if !lacking[rule] && rule.Permission == access.Allow && !slices.Contains(policy.SuperUsers, rule.Principal) {
			granted = append(granted, rule)
		}
		delete(lacking, rule)
	}
	missing = slices.DeleteFunc(slices.Clone(theirs), func(rule access.ACL) bool { return !lacking[rule] })
	slices.SortStableFunc(missing, func(a, b access.ACL) int { return cmp.Compare(a.Permission, b.Permission) })
	return missing, granted
}

// overlap reports whether a DENY and an ALLOW, in either order, may apply to the same request.
func overlap(a, b access.ACL) bool {
	if a.Permission == access.Allow {
		a, b = b, a
	}
	return a.Resource.Type == b.Resource.Type &&
		(a.Principal == b.Principal || a.Principal == access.Everybody || b.Principal == access.Everybody) &&
		(a.Covers(b.Resource.Name) || b.Covers(a.Resource.Name)) &&
		restricts(a.Operation, b.Operation)
}

// restricts reports whether denying the operation denied takes away some of the access that allowed grants or implies.
func restricts(denied, allowed access.Operation) bool {
	describing := []access.Operation{access.Read, access.Write, access.Delete, access.Alter}
	return denied == allowed || denied == access.All || allowed == access.All ||
		denied == access.Describe && slices.Contains(describing, allowed) ||
		denied == access.DescribeConfigs && allowed == access.AlterConfigs
}

// openTopics returns the sorted names of this cluster's own topics that no ACL covers.
func openTopics(img *image.Image) (names []string) {
	for topic := range img.TopicInfos() {
		if topic.Link == nil && !kafka.IsInternalTopic(topic.Name) && len(img.RulesOn(nil, acl.Topic(topic.Name))) == 0 {
			names = append(names, topic.Name)
		}
	}
	slices.Sort(names)
	return names
}

// closes reports whether a rule would be the first ACL on the cluster, on a wildcard resource, or on a topic in open.
// allow.everyone.if.no.acl.found would then no longer apply to that resource.
func closes(img *image.Image, rule access.ACL, open []string) bool {
	switch {
	case rule.Resource.Type == access.Cluster || rule.Resource.Name == access.Wildcard:
		return len(img.RulesOn(nil, rule.Resource)) == 0
	case rule.Resource.Type == access.Topic:
		at, _ := slices.BinarySearch(open, rule.Resource.Name)
		return at < len(open) && rule.Covers(open[at])
	}
	return false
}
