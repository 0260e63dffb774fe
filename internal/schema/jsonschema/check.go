package jsonschema

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/schema/compat"
)

// checker tries to prove that a reader schema accepts every value that a writer schema allows. It is conservative: if
// it finds no proof, the schemas count as incompatible.
type checker struct {
	validator
	report   *compat.Report
	lenient  bool
	anything *node
	results  map[claim]*mismatch
	assumed  []claim // the keys of results that are assumed to hold: proved already, or still being proved
}

// maxClaims limits the number of cached subschema comparisons in checker.results. Beyond it, comparisons are repeated
// when needed.
const maxClaims = 50_000

// claim is a statement that a check tries to prove: reader accepts all of writer's values of the given types. If types
// is 0, the statement is that the two schemas are the same.
type claim struct {
	reader, writer *node
	types          typeSet
}

// Check adds to report the first reason why the reader schema may reject a value that the writer schema accepts. Like
// other registries, it assumes that the alternatives of oneOf are disjoint, and lets a property with a default become
// required. If lenient is true, the reader may also declare optional properties that the writer leaves unconstrained,
// and may omit optional properties despite "additionalProperties": false.
func Check(reader, writer *Schema, lenient bool, report *compat.Report) {
	c := checker{
		validator: validator{Budget: &report.Budget}, report: report, lenient: lenient,
		anything: &node{rules: &rules{types: anyType}}, results: map[claim]*mismatch{},
	}
	if m := c.accepts(reader.root, writer.root); c.unsupported != nil {
		report.Add("#/", "%v; use RE2 syntax, or leave that part of the schema unchanged", c.unsupported)
	} else if m != nil {
		path, text := m.explain()
		report.Add(path, "%s", text)
	}
}

// prove returns the cached result of the comparison key, or calls proof to compute it. nil means that the claim holds.
// So that recursive schemas terminate, the claim is assumed to hold while proof runs. If proof fails, the successes
// cached in the meantime are discarded, because they may depend on that assumption.
func (c *checker) prove(key claim, proof func() *mismatch) *mismatch {
	if !c.Enter(1) {
		return failure("too complex")
	}
	defer c.Leave()
	if m, found := c.results[key]; found {
		return m
	}
	start := len(c.assumed)
	c.results[key], c.assumed = nil, append(c.assumed, key)
	m := proof()
	if full := len(c.results) > maxClaims; m != nil || full {
		for _, withdrawn := range c.assumed[start:] {
			delete(c.results, withdrawn)
		}
		c.assumed = c.assumed[:start]
		if !full {
			c.results[key] = m
		}
	}
	return m
}

// unwrap follows $ref and other nodes that only wrap a single subschema. For nil, it returns the schema that accepts
// anything. A cycle of such nodes exhausts the budget.
func (c *checker) unwrap(n *node) *node {
	for n != nil && len(n.parts) == 1 && !n.hasUnevaluated() && c.Spend(1) {
		n = n.parts[0]
	}
	return cmp.Or(n, c.anything)
}

// same reports whether two schemas differ only in annotations and in the use of $ref.
func (c *checker) same(a, b *node) bool {
	switch a, b = c.unwrap(a), c.unwrap(b); {
	case a == b:
		return c.Spend(1)
	case (a.rules == nil) != (b.rules == nil), a.rules != nil && (a.digest != b.digest || a.types != b.types):
		return false
	case a.rules != nil && len(a.children) == 0:
		return c.Spend(1)
	}
	return nil == c.prove(claim{a, b, 0}, func() *mismatch {
		if a.rules != nil && slices.EqualFunc(a.children, b.children, c.same) ||
			a.rules == nil && a.exclusive == b.exclusive && slices.EqualFunc(a.parts, b.parts, c.same) &&
				slices.EqualFunc(a.alternatives, b.alternatives, c.same) &&
				c.same(a.unevaluatedProperties, b.unevaluatedProperties) && c.same(a.unevaluatedItems, b.unevaluatedItems) {
			return nil
		}
		return failure("different")
	})
}

func (c *checker) accepts(reader, writer *node) *mismatch {
	return c.acceptsTypes(reader, writer, anyType)
}

func (c *checker) acceptsTypes(reader, writer *node, types typeSet) *mismatch {
	if reader, writer = c.unwrap(reader), c.unwrap(writer); writer.rules != nil {
		types &= writer.types
	}
	if c.Spend(1) && (types == 0 || reader.isTrue() || c.same(reader, writer)) {
		return nil
	}
	return c.prove(claim{reader, writer, types}, func() *mismatch {
		switch {
		case writer.rules != nil && len(writer.enums) > 0:
			return c.acceptsValues(reader, writer, types)
		case writer.alternatives != nil:
			return c.acceptsAlternatives(reader, writer, types)
		case reader.parts != nil:
			return c.partsAccept(reader, writer, types)
		case writer.parts != nil:
			return c.acceptsParts(reader, writer, types)
		case reader.alternatives != nil:
			return c.alternativesAccept(reader, writer, types)
		}
		return c.compareRules(reader.rules, writer.rules, types)
	})
}

// some returns nil if try succeeds for any of the nodes. Otherwise it returns the mismatch of the node that came
// closest to matching.
func (c *checker) some(nodes []*node, try func(*node) *mismatch) (closest *mismatch) {
	for _, n := range nodes {
		m := try(n)
		if m == nil || c.Exhausted() {
			return m
		}
		closest = closer(closest, m)
	}
	return closest
}

func (c *checker) acceptsValues(reader, writer *node, types typeSet) *mismatch {
	for _, value := range writer.enums[0].values {
		if !c.Spend(1) ||
			typeOf(value)&types != 0 && c.validate(reader, value, nil) != nil && c.validate(writer, value, nil) == nil {
			return failure("only %s allows the value %.200s; %s", c.report.Writer, printed{value},
				c.report.OfNew("keep allowing it", "remove it"))
		}
	}
	return nil
}

func (c *checker) acceptsAlternatives(reader, writer *node, types typeSet) *mismatch {
	for i, alternative := range writer.alternatives {
		// Try the reader's alternative at the same index first, so that the check takes linear time if alternatives were only
		// appended.
		if i < len(reader.alternatives) && c.acceptsTypes(reader.alternatives[i], alternative, types) == nil {
			continue
		}
		if m := c.acceptsTypes(reader, alternative, types); m != nil {
			return m
		}
	}
	return nil
}

func (c *checker) alternativesAccept(reader, writer *node, types typeSet) *mismatch {
	for one := nullType; one < anyType; one <<= 1 {
		if types&one == 0 {
			continue
		}
		c.Spend(len(reader.alternatives) / 8)
		candidates := slices.DeleteFunc(slices.Clone(reader.alternatives), func(n *node) bool {
			n = c.unwrap(n)
			return n.rules != nil && n.types&one == 0
		})
		if len(candidates) == 0 {
			return c.missingTypes(one)
		} else if m := c.some(candidates, func(n *node) *mismatch { return c.acceptsTypes(n, writer, one) }); m != nil {
			return m
		}
	}
	return nil
}

// acceptsParts checks a writer that combines several subschemas, as with allOf. It is enough that the reader accepts
// one of them.
func (c *checker) acceptsParts(reader, writer *node, types typeSet) *mismatch {
	c.Spend(len(writer.parts) / 8)
	for _, part := range writer.parts {
		if part = c.unwrap(part); part.rules != nil {
			types &= part.types
		}
	}
	if reader.alternatives != nil && c.alternativesAccept(reader, writer, types) == nil {
		return nil
	}
	return c.some(writer.parts, func(part *node) *mismatch { return c.acceptsTypes(reader, part, types) })
}

func (c *checker) partsAccept(reader, writer *node, types typeSet) *mismatch {
	if !reader.unevaluatedProperties.isTrue() || !reader.unevaluatedItems.isTrue() {
		return failure("%s combines subschemas with unevaluatedProperties or unevaluatedItems, so changes cannot be "+
			"checked; leave this part unchanged", c.report.Reader)
	}
	for _, part := range reader.parts {
		if m := c.acceptsTypes(part, writer, types); m != nil {
			return m
		}
	}
	return nil
}
