package image

import (
	"slices"
	"strings"
)

// tree is an immutable prefix tree: updates copy one path and share the rest. Nil is the empty tree. The radix library
// used for topics allocates two channels per node and needs []byte keys, which is too costly for 100,000 ACLs.
type tree[V any] struct {
	edge     string // the part of the key between the parent and here
	firsts   string // the first byte of each child's edge, ascending
	children []*tree[V]
	value    V
	has      bool
}

// get returns the value for key, or the zero value if key is absent.
func (t *tree[V]) get(key string) (value V) {
	for t != nil && strings.HasPrefix(key, t.edge) {
		if key = key[len(t.edge):]; key == "" {
			return t.value
		}
		t = t.child(key[0])
	}
	return value
}

// appendPrefixes appends to dst the values of all keys that are prefixes of key, shortest first.
func (t *tree[V]) appendPrefixes(dst []V, key string) []V {
	for t != nil && strings.HasPrefix(key, t.edge) {
		if t.has {
			dst = append(dst, t.value)
		}
		if key = key[len(t.edge):]; key == "" {
			break
		}
		t = t.child(key[0])
	}
	return dst
}

func (t *tree[V]) child(first byte) *tree[V] {
	if at := strings.IndexByte(t.firsts, first); at >= 0 {
		return t.children[at]
	}
	return nil
}

// each visits the values in the order of their keys, and stops and returns false as soon as visit does.
func (t *tree[V]) each(visit func(V) bool) bool {
	if t == nil {
		return true
	}
	if t.has && !visit(t.value) {
		return false
	}
	for _, child := range t.children {
		if !child.each(visit) {
			return false
		}
	}
	return true
}

// put returns a copy of t in which key maps to value, or is removed if keep is false.
func (t *tree[V]) put(key string, value V, keep bool) *tree[V] {
	if keep {
		return t.with(key, value)
	}
	return t.without(key)
}

func (t *tree[V]) with(key string, value V) *tree[V] {
	if t == nil {
		return &tree[V]{edge: key, value: value, has: true}
	}
	shared := 0
	for shared < min(len(key), len(t.edge)) && key[shared] == t.edge[shared] {
		shared++
	}
	next := *t
	if shared < len(t.edge) {
		lower := *t
		lower.edge = t.edge[shared:]
		next = tree[V]{edge: t.edge[:shared], firsts: lower.edge[:1], children: []*tree[V]{&lower}}
	}
	if key = key[shared:]; key == "" {
		next.value, next.has = value, true
	} else {
		next.setChild(key[0], next.child(key[0]).with(key, value))
	}
	return &next
}

func (t *tree[V]) without(key string) *tree[V] {
	if t == nil || !strings.HasPrefix(key, t.edge) {
		return t
	}
	next := *t
	if key = key[len(t.edge):]; key == "" {
		var none V
		next.value, next.has = none, false
	} else {
		next.setChild(key[0], t.child(key[0]).without(key))
	}
	switch {
	case next.has || len(next.children) > 1:
	case len(next.children) == 0:
		return nil
	default:
		next = *next.children[0]
		next.edge = t.edge + next.edge
	}
	return &next
}

// setChild sets the child whose edge starts with first, or removes it if child is nil. It modifies t in place, so t
// must not be shared yet.
func (t *tree[V]) setChild(first byte, child *tree[V]) {
	at := 0
	for at < len(t.firsts) && t.firsts[at] < first {
		at++
	}
	found := at < len(t.firsts) && t.firsts[at] == first
	switch {
	case found && child != nil:
		t.children = slices.Clone(t.children)
		t.children[at] = child
	case found:
		t.firsts = t.firsts[:at] + t.firsts[at+1:]
		t.children = slices.Concat(t.children[:at], t.children[at+1:])
	case child != nil:
		t.firsts = t.firsts[:at] + child.edge[:1] + t.firsts[at:]
		t.children = slices.Concat(t.children[:at], []*tree[V]{child}, t.children[at:])
	}
}
