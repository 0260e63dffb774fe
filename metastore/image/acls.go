package image

import (
	"cmp"
	"iter"
	"slices"

	"github.com/firnlog/firn/internal/access"
)

// aclIndex has every ACL twice, in trees of trees. Their leaves are the ACLs of one principal on one pattern.
type aclIndex struct {
	count  int
	byType [access.User + 1]struct {
		literal, prefixed *tree[Rules] // by name, then by principal
		principals        *tree[Rules] // by principal, then by pattern type and name
	}
}

// Rules are the ACLs that have one pattern.
type Rules struct {
	lists *tree[[]access.ACL]
}

// Of gives those that name a principal by exactly this text. The list must not be changed.
func (r Rules) Of(principal string) []access.ACL { return r.lists.get(principal) }

func (r Rules) each(visit func(access.ACL) bool) bool {
	return r.lists.each(func(list []access.ACL) bool {
		for _, acl := range list {
			if !visit(acl) {
				return false
			}
		}
		return true
	})
}

// ACLVersion is equal in two images only if their ACLs are.
type ACLVersion struct{ index *aclIndex }

// ACLVersion changes with the ACLs, and stays when other things change.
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

// RulesOn appends the rules of each pattern that covers a resource.
func (i *Image) RulesOn(dst []Rules, resource access.Resource) []Rules {
	if !i.acls.knows(resource.Type) {
		return dst
	}
	trees := &i.acls.byType[resource.Type]
	if rules := trees.literal.get(resource.Name); rules.lists != nil && resource.Name != access.Wildcard {
		dst = append(dst, rules)
	}
	if rules := trees.literal.get(access.Wildcard); rules.lists != nil {
		dst = append(dst, rules)
	}
	return trees.prefixed.appendPrefixes(dst, resource.Name)
}

// ACLs yields all ACLs, by type of resource, type of pattern, name and principal.
func (i *Image) ACLs() iter.Seq[access.ACL] {
	return i.FindACLs(access.Filter{
		Type: access.AnyResource, Pattern: access.AnyPattern, Operation: access.AnyOperation,
		Permission: access.AnyPermission,
	})
}

// ACLsOf yields the ACLs on one type of resource that name a principal by exactly this text.
func (i *Image) ACLsOf(principal string, kind access.ResourceType) iter.Seq[access.ACL] {
	return func(yield func(access.ACL) bool) {
		if i.acls.knows(kind) {
			i.acls.byType[kind].principals.get(principal).each(yield)
		}
	}
}

// FindACLs yields the ACLs that a filter selects. Those of one pattern follow each other.
func (i *Image) FindACLs(filter access.Filter) iter.Seq[access.ACL] {
	return func(yield func(access.ACL) bool) {
		visit := func(rules Rules) bool {
			return rules.each(func(acl access.ACL) bool { return !filter.Matches(acl) || yield(acl) })
		}
		for kind := access.Topic; i.acls.knows(kind); kind++ {
			if (filter.Type == kind || filter.Type == access.AnyResource) && !i.eachCandidate(kind, filter, visit) {
				return
			}
		}
	}
}

// eachCandidate visits the rules in which a filter may find something, by the index that the filter allows.
func (i *Image) eachCandidate(kind access.ResourceType, filter access.Filter, visit func(Rules) bool) bool {
	trees := &i.acls.byType[kind]
	switch {
	case filter.Name != nil:
		for _, rules := range i.RulesOn(nil, access.Resource{Type: kind, Name: *filter.Name}) {
			if !visit(rules) {
				return false
			}
		}
		return true
	case filter.Principal != nil:
		return visit(trees.principals.get(*filter.Principal))
	}
	return trees.literal.each(visit) && trees.prefixed.each(visit)
}

// WithACL adds a valid ACL. If it is there already, the result is the same image.
func (i *Image) WithACL(acl access.ACL) *Image {
	list, at, found := i.acls.find(acl)
	if found {
		return i
	}
	return i.withList(acl, slices.Concat(list[:at], []access.ACL{acl}, list[at:]), 1)
}

// WithoutACL removes an ACL. If it is not there, the result is the same image.
func (i *Image) WithoutACL(acl access.ACL) *Image {
	list, at, found := i.acls.find(acl)
	if !found {
		return i
	}
	return i.withList(acl, slices.Concat(list[:at], list[at+1:]), -1)
}

// find gives the list that an ACL belongs in, and its place there.
func (x *aclIndex) find(acl access.ACL) (list []access.ACL, at int, found bool) {
	if x.knows(acl.Resource.Type) {
		list = x.byType[acl.Resource.Type].principals.get(acl.Principal).lists.get(patternKey(acl))
	}
	at, found = slices.BinarySearchFunc(list, acl, func(a, b access.ACL) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation),
			cmp.Compare(a.Permission, b.Permission))
	})
	return list, at, found
}

func patternKey(acl access.ACL) string { return string(rune(acl.Pattern)) + acl.Resource.Name }

// withList replaces the list that an ACL belongs in.
func (i *Image) withList(acl access.ACL, list []access.ACL, growth int) *Image {
	var index aclIndex
	if i.acls != nil {
		index = *i.acls
	}
	index.count += growth
	trees := &index.byType[acl.Resource.Type]
	if acl.Pattern == access.Prefixed {
		trees.prefixed = withLeaf(trees.prefixed, acl.Resource.Name, acl.Principal, list)
	} else {
		trees.literal = withLeaf(trees.literal, acl.Resource.Name, acl.Principal, list)
	}
	trees.principals = withLeaf(trees.principals, acl.Principal, patternKey(acl), list)
	return i.With(func(next *Image) { next.acls = &index })
}

// withLeaf leaves nothing empty behind: rules without an ACL would shut everybody out of their resource.
func withLeaf(all *tree[Rules], outer, inner string, list []access.ACL) *tree[Rules] {
	lists := all.get(outer).lists
	if len(list) > 0 {
		return all.with(outer, Rules{lists.with(inner, list)})
	}
	if lists = lists.without(inner); lists != nil {
		return all.with(outer, Rules{lists})
	}
	return all.without(outer)
}
