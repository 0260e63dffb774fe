package exclude

import (
	"bytes"
	"slices"
)

// Fields is a list of excluded fields. It is not safe for concurrent use.
//
// A field is named by its path, such as customer.email. Lists do not count as a step, the step * matches any name, and
// letter case is ignored.
type Fields struct {
	// Found, if set, is called for each occurrence of a field, with the index of its path and its value as JSON. The value
	// is nil if the field was found in a schema.
	Found func(path int, value []byte)

	paths []string
	root  []cursor // the cursors at the top level; its spare capacity holds those of the nested levels
}

// cursor is the part of a path that remains to be matched.
type cursor struct {
	path int
	rest []byte
}

// New returns the fields with the given paths.
func New(paths []string) *Fields {
	const levels = 8 // deeper paths allocate
	f := &Fields{paths: paths, root: make([]cursor, 0, levels*len(paths))}
	for i, path := range paths {
		f.root = append(f.root, cursor{i, []byte(path)})
	}
	return f
}

// Covers reports whether the field with the given dotted path is excluded, or is part of an excluded field.
func (f *Fields) Covers(path string) bool {
	return ends(step(f.root, bytes.ReplaceAll([]byte(path), []byte("[]"), nil), nil))
}

// step returns the cursors that continue in the member with the given name and former names. It stores them behind
// active, so they are valid until the next step from there.
func step(active []cursor, name []byte, aliases []string) []cursor {
	next := active[len(active):]
	for _, c := range active {
		rest, matches := follow(c.rest, name)
		for i := 0; !matches && i < len(aliases); i++ {
			rest, matches = follow(c.rest, []byte(aliases[i]))
		}
		if matches {
			next = append(next, cursor{c.path, rest})
		}
	}
	return next
}

// follow returns what remains of a path within the member with the given name. A name may contain dots, as in a
// flattened record.
func follow(path, name []byte) (rest []byte, matches bool) {
	name = bytes.TrimSuffix(name, []byte("[]"))
	if rest, matches = cutSteps(path, name); matches {
		return rest, true
	}
	if _, matches = cutSteps(name, path); matches {
		return nil, true
	}
	first, rest, nested := bytes.Cut(path, []byte("."))
	return rest, string(first) == "*" || nested && isRowImage(first) && isRowImage(name)
}

// cutSteps removes prefix from a path, if it consists of whole steps.
func cutSteps(path, prefix []byte) (rest []byte, found bool) {
	n := len(prefix)
	if len(path) < n || len(path) > n && path[n] != '.' || !bytes.EqualFold(path[:n], prefix) {
		return nil, false
	}
	return path[min(n+1, len(path)):], true
}

// isRowImage reports whether name is that of the old or the new row of a change event. Both have the same fields, so a
// field that is excluded from one is excluded from the other.
func isRowImage(name []byte) bool {
	return bytes.EqualFold(name, []byte("before")) || bytes.EqualFold(name, []byte("after"))
}

// ends reports whether a path ends at the member that the cursors have entered, so that the member is excluded.
func ends(cursors []cursor) bool {
	return slices.ContainsFunc(cursors, func(c cursor) bool { return len(c.rest) == 0 })
}

// report calls f.Found for the paths that end at the member that the cursors have entered.
func (f *Fields) report(cursors []cursor, value []byte) {
	for _, c := range cursors {
		if f.Found != nil && len(c.rest) == 0 {
			f.Found(c.path, value)
		}
	}
}
