package avroschema

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema/compat"
)

type checker struct {
	*compat.Report
	path []string
	seen map[[2]*node]bool
}

// Check adds to report the reasons why data written with the writer schema may be unreadable with the reader schema.
// Like Avro's Java library, it ignores logical types.
func Check(reader, writer *Schema, report *compat.Report) {
	_, name := splitName(reader.root.name)
	(&checker{Report: report, seen: map[[2]*node]bool{}}).compare("/"+name, reader.root, writer.root)
}

// add reports a problem at the current path, extended by step.
func (c *checker) add(step, format string, args ...any) {
	if !c.Full() {
		c.Add(strings.Join(c.path, "")+step, format, args...)
	}
}

func (c *checker) compare(step string, reader, writer *node) {
	size := len(reader.fields) + len(reader.symbols) + len(reader.branches) + len(reader.aliases) +
		len(writer.fields) + len(writer.symbols) + len(writer.branches)
	if c.seen[[2]*node{reader, writer}] || !c.Enter(1+size) {
		return
	}
	c.seen[[2]*node{reader, writer}] = true
	c.path = append(c.path, step)
	switch {
	case reader.kind == "union":
		c.compareUnion(reader, writer)
	case writer.kind == "union":
		for _, branch := range writer.branches {
			c.compare("", reader, branch)
		}
	case !slices.Contains(ReadersOf(writer.kind), reader.kind):
		accepted := append([]string{writer.String()}, ReadersOf(writer.kind)[1:]...)
		c.add("", "%s has %s, which cannot read the %s of %s; use %s (TYPE_MISMATCH)", c.Reader, reader, writer, c.Writer,
			c.OfNew(strings.Join(accepted, ", ")+" or a union with it", reader.String()))
	case shortName(reader) != shortName(writer) && !slices.Contains(reader.aliases, writer.name):
		c.add("", "the %s of %s is named %s in %s; keep the name%s (NAME_MISMATCH)", writer, c.Writer, reader.name,
			c.Reader, c.OfNew(", or add the old one as an alias", ""))
	case reader.size != writer.size:
		c.add("", "the size is %d in %s and %d in %s; keep the size (FIXED_SIZE_MISMATCH)",
			reader.size, c.Reader, writer.size, c.Writer)
	case reader.element != nil:
		c.compare("[]", reader.element, writer.element)
	case reader.kind == "enum":
		c.compareSymbols(reader, writer)
	case reader.kind == "record":
		c.compareFields(reader, writer)
	}
	c.path = c.path[:len(c.path)-1]
	c.Leave()
}

func shortName(n *node) string {
	_, name := splitName(n.name)
	return name
}

// ReadersOf returns the Avro types that can read a value of type kind: kind itself, followed by the types that it can
// be promoted to.
func ReadersOf(kind string) []string {
	numbers := []string{"int", "long", "float", "double"}
	switch kind {
	case "int", "long", "float":
		return numbers[slices.Index(numbers, kind):]
	case "string":
		return []string{kind, "bytes"}
	case "bytes":
		return []string{kind, "string"}
	}
	return []string{kind}
}

// compareUnion compares each type of the writer with the branch that a decoder would select: by full name, by alias,
// by unqualified name or by promotion.
func (c *checker) compareUnion(reader, writer *node) {
	type key struct{ kind, by, name string }
	branches := map[key]*node{}
	for _, branch := range slices.Backward(reader.branches) {
		branches[key{branch.kind, "name", branch.name}] = branch
		branches[key{branch.kind, "short", shortName(branch)}] = branch
		c.Spend(len(branch.aliases))
		for _, alias := range branch.aliases {
			branches[key{branch.kind, "alias", alias}] = branch
		}
	}
	written := writer.branches
	if writer.kind != "union" {
		written = []*node{writer}
	}
	for _, n := range written {
		keys := []key{{n.kind, "name", n.name}, {n.kind, "alias", n.name}}
		for _, kind := range ReadersOf(n.kind) {
			keys = append(keys, key{kind, "short", shortName(n)})
		}
		if i := slices.IndexFunc(keys, func(k key) bool { return branches[k] != nil }); i >= 0 {
			c.compare("", branches[keys[i]], n)
		} else {
			c.add("", "the union of %s has no branch for the %s of %s; %s (MISSING_UNION_BRANCH)", c.Reader, n, c.Writer,
				c.OfNew("add that branch", "use only types of the old union"))
		}
	}
}

func (c *checker) compareSymbols(reader, writer *node) {
	known := map[string]bool{}
	for _, symbol := range reader.symbols {
		known[symbol] = true
	}
	missing := slices.DeleteFunc(slices.Clone(writer.symbols), func(symbol string) bool { return known[symbol] })
	if len(missing) > 0 && !reader.hasDefaultSymbol() {
		c.add("", "the %s of %s lacks the symbols %v; %s (MISSING_ENUM_SYMBOLS)", reader, c.Reader, missing,
			c.OfNew("keep them, or give the enum a default", "symbols can only be added to an enum that had a default"))
	}
}

func (c *checker) compareFields(reader, writer *node) {
	written := make(map[string]*node, len(writer.fields))
	for _, f := range writer.fields {
		written[f.name] = f.typ
	}
	for _, f := range reader.fields {
		found := false
		c.Spend(len(f.aliases))
		for _, name := range append([]string{f.name}, f.aliases...) {
			if written[name] != nil {
				found = true
				c.compare("/"+f.name, f.typ, written[name])
			}
		}
		if !found && !f.source.Has("default") {
			c.add("/"+f.name, "the field has no default in %s and is missing from %s; %s (READER_FIELD_MISSING_DEFAULT_VALUE)",
				c.Reader, c.Writer, c.OfNew("give it a default, or an alias if it was renamed", "keep the field"))
		}
	}
}
