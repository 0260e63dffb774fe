package image

import (
	"cmp"
	"iter"
	"slices"

	"github.com/firnlog/firn/internal/security/access"
)

// aclIndex indexes every ACL both by resource and by principal, in nested trees. Each innermost value lists the ACLs of
// one principal for one resource pattern.
type aclIndex struct {
	count  int
	byType [access.User + 1]struct {
		literal    hashed[Rules]              // by name, then by principal
		prefixed   *tree[Rules]               // by prefix, then by principal
		principals *tree[*tree[[]access.ACL]] // by principal, then by pattern type and name
	}
}

// Rules are the ACLs that share one resource pattern.
type Rules struct {
	lists hashed[[]access.ACL]
}

// Of returns the ACLs whose principal matches exactly. The caller must not modify the list.
func (r *Rules) Of(principal Key) []access.ACL { return r.lists.get(principal) }

// eachOfList adapts an ACL visitor to lists of ACLs.
func eachOfList(visit func(access.ACL) bool) func([]access.ACL) bool {
	return func(list []access.ACL) bool {
		for _, acl := range list {
			if !visit(acl) {
				return false
			}
		}
		return true
	}
}

// ACLVersion is a comparable token for an image's ACLs. Two images with equal versions have the same ACLs.
type ACLVersion struct{ index *aclIndex }

// ACLVersion returns a value that changes only when the ACLs change.
func (i *Image) ACLVersion() ACLVersion { return ACLVersion{i.acls} }

// ACLCount is the number of ACLs.
func (i *Image) ACLCount() int {
	if i.acls == nil {
		return 0
	}
	return i.acls.count
}

func (x *aclIndex) knows(kind access.ResourceType) bool {
	return x != nil && kind >= access.Topic && kind <= access.User
}

// RulesOn appends to dst the Rules of each literal, wildcard or prefixed pattern that matches resource.
func (i *Image) RulesOn(dst []Rules, resource access.Resource) []Rules {
	if !i.acls.knows(resource.Type) {
		return dst
	}
	trees := &i.acls.byType[resource.Type]
	if rules := trees.literal.get(KeyOf(resource.Name)); !rules.lists.empty() && resource.Name != access.Wildcard {
		dst = append(dst, rules)
	}
	if rules := trees.literal.get(KeyOf(access.Wildcard)); !rules.lists.empty() {
		dst = append(dst, rules)
	}
	return trees.prefixed.appendPrefixes(dst, resource.Name)
}

// ACLs yields all ACLs, ordered by resource type, pattern type, resource name and principal.
func (i *Image) ACLs() iter.Seq[access.ACL] {
	return i.FindACLs(access.Filter{
		Type: access.AnyResource, Pattern: access.AnyPattern, Operation: access.AnyOperation,
		Permission: access.AnyPermission,
	})
}

// ACLsOf yields the ACLs of one resource type whose principal matches exactly.
func (i *Image) ACLsOf(principal string, kind access.ResourceType) iter.Seq[access.ACL] {
	return func(yield func(access.ACL) bool) {
		if i.acls.knows(kind) {
			i.acls.byType[kind].principals.get(principal).each(eachOfList(yield))
		}
	}
}

// FindACLs yields the ACLs that match filter, grouped by resource pattern.
func (i *Image) FindACLs(filter access.Filter) iter.Seq[access.ACL] {
	return func(yield func(access.ACL) bool) {
		visit := eachOfList(func(acl access.ACL) bool { return !filter.Matches(acl) || yield(acl) })
		for kind := access.Topic; i.acls.knows(kind); kind++ {
			if (filter.Type == kind || filter.Type == access.AnyResource) && !i.eachCandidate(kind, filter, visit) {
				return
			}
		}
	}
}

// eachCandidate calls visit for the ACL lists of one resource type that may match filter, using the best index for it.
// It stops and returns false if visit does.
func (i *Image) eachCandidate(kind access.ResourceType, filter access.Filter, visit func([]access.ACL) bool) bool {
	visitAll := func(rules Rules) bool {
		if filter.Principal != nil {
			return visit(rules.Of(KeyOf(*filter.Principal)))
		}
		return rules.lists.each(visit)
	}
	trees := &i.acls.byType[kind]
	switch {
	case filter.Name != nil:
		for _, rules := range i.RulesOn(nil, access.Resource{Type: kind, Name: *filter.Name}) {
			if !visitAll(rules) {
				return false
			}
		}
		return true
	case filter.Principal != nil:
		return trees.principals.get(*filter.Principal).each(visit)
	}
	return trees.literal.each(visitAll) && trees.prefixed.each(visitAll)
}

// WithACL returns an image with acl added, or i itself if acl already exists. acl must be valid.
func (i *Image) WithACL(acl access.ACL) *Image { return i.WithACLChanges(nil, []access.ACL{acl}) }

// WithACLChanges removes and then adds ACLs in one copy of the image. It returns i itself if there is nothing to do.
func (i *Image) WithACLChanges(remove, add []access.ACL) *Image {
	var index aclIndex
	if i.acls != nil {
		index = *i.acls
	}
	changed := false
	for _, acl := range remove {
		if list, at, found := index.find(acl); found {
			index.setList(acl, slices.Concat(list[:at], list[at+1:]), -1)
			changed = true
		}
	}
	for _, acl := range add {
		if list, at, found := index.find(acl); !found {
			index.setList(acl, slices.Concat(list[:at], []access.ACL{acl}, list[at:]), 1)
			changed = true
		}
	}
	if !changed {
		return i
	}
	return i.With(func(next *Image) { next.acls = &index })
}

// find returns the sorted list of ACLs with the same principal and resource pattern as acl, the index at which acl is
// or would be inserted, and whether it is present.
func (x *aclIndex) find(acl access.ACL) (list []access.ACL, at int, found bool) {
	if x.knows(acl.Resource.Type) {
		list = x.byType[acl.Resource.Type].principals.get(acl.Principal).get(patternKey(acl))
	}
	at, found = slices.BinarySearchFunc(list, acl, func(a, b access.ACL) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(a.Permission, b.Permission))
	})
	return list, at, found
}

func patternKey(acl access.ACL) string { return string(rune(acl.Pattern)) + acl.Resource.Name }

// setList replaces the ACLs with the same principal and resource pattern as acl, in an index that is not shared yet.
// growth is the change in the number of ACLs. Empty entries are removed, because Rules without an ACL would deny all
// access to their resource.
func (x *aclIndex) setList(acl access.ACL, list []access.ACL, growth int) {
	x.count += growth
	trees := &x.byType[acl.Resource.Type]
	name, keep := acl.Resource.Name, len(list) > 0
	if acl.Pattern == access.Prefixed {
		lists := trees.prefixed.get(name).lists
		lists = lists.put(acl.Principal, list, keep)
		trees.prefixed = trees.prefixed.put(name, Rules{lists}, !lists.empty())
	} else {
		lists := trees.literal.get(KeyOf(name)).lists
		lists = lists.put(acl.Principal, list, keep)
		trees.literal = trees.literal.put(name, Rules{lists}, !lists.empty())
	}
	patterns := trees.principals.get(acl.Principal).put(patternKey(acl), list, keep)
	trees.principals = trees.principals.put(acl.Principal, patterns, patterns != nil)
}
