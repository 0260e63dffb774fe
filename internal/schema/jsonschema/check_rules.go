package jsonschema

import (
	"cmp"
	"math/big"
	"slices"
	"strconv"
)

func (c *checker) missingTypes(types typeSet) *mismatch {
	return failure("only %s allows the type %s; %s", c.report.Writer, types,
		c.report.OfNew("keep allowing it", "allow only the old types"))
}

// stricter returns the mismatch for a constraint that the reader imposes but the writer does not guarantee. format and
// args describe the constraint.
func (c *checker) stricter(format string, args ...any) *mismatch {
	return failure("%s is stricter than %s because of "+format+"; %s", slices.Concat(
		[]any{c.report.Reader, c.report.Writer}, args, []any{c.report.OfNew("remove or relax it", "keep it")})...)
}

func (c *checker) compareRules(r, w *rules, types typeSet) *mismatch {
	switch {
	case types&^r.types != 0:
		return c.missingTypes(types &^ r.types)
	case !c.Spend(r.weight + w.weight):
		return failure("too complex")
	case len(r.enums) > 0:
		return c.stricter("its list of values %.200s", printed{r.enums[0].values})
	case types&stringType != 0 && r.pattern != nil && (w.pattern == nil || w.pattern.text != r.pattern.text):
		return c.stricter("the pattern %.200q", r.pattern.text)
	}
	m := cmp.Or(c.compareLimits(r, w, types), c.compareConditions(r, w, types))
	if m == nil && types&arrayType != 0 {
		m = c.compareArrays(r, w)
	}
	if m == nil && types&objectType != 0 {
		m = c.compareObjects(r, w)
	}
	return m
}

func (c *checker) compareLimits(r, w *rules, types typeSet) *mismatch {
	for _, l := range r.limits {
		if l.of&types == 0 || l.of != numberType && l.sign < 0 && l.value.Sign() == 0 {
			continue
		}
		if !slices.ContainsFunc(w.limits, func(other limit) bool { return other.implies(l) }) {
			return c.stricter("%s", l.text)
		}
	}
	if r.multipleOf == nil || types&numberType == 0 {
		return nil
	}
	factor := w.multipleOf
	if factor == nil && types&fractionType == 0 {
		factor = big.NewRat(1, 1)
	}
	if factor == nil || !new(big.Rat).Quo(factor, r.multipleOf).IsInt() {
		return c.stricter("multipleOf %v", decimal(r.multipleOf))
	}
	return nil
}

func (l limit) implies(other limit) bool {
	return l.of == other.of && l.sign == other.sign &&
		(other.allows(l.value) || l.exclusive && l.value.Cmp(other.value) == 0)
}

func (c *checker) compareConditions(r, w *rules, types typeSet) *mismatch {
	if r.not != nil && (w.not == nil || c.acceptsTypes(w.not, r.not, types) != nil) {
		return c.stricter(`the schema under "not"`)
	}
	if r.condition == nil || r.then.isTrue() && r.otherwise.isTrue() {
		return nil
	} else if w.condition == nil || !c.same(r.condition, w.condition) {
		return c.stricter(`the condition under "if"`)
	}
	inThen := c.acceptsTypes(r.then, w.then, types).under("then")
	inElse := c.acceptsTypes(r.otherwise, w.otherwise, types).under("else")
	return cmp.Or(inThen, inElse)
}

func (c *checker) compareArrays(r, w *rules) *mismatch {
	if r.uniqueItems && !w.uniqueItems {
		return c.stricter("uniqueItems")
	} else if r.contains != nil && !c.acceptsContains(r, w) {
		return c.stricter(`the schema under "contains"`)
	}
	for i := range max(len(r.prefixItems), len(w.prefixItems)) {
		if m := c.accepts(r.item(i), w.item(i)); m != nil {
			return m.under("items", strconv.Itoa(i))
		}
	}
	return c.accepts(r.items, w.items).under("items")
}

func (c *checker) acceptsContains(r, w *rules) bool {
	counts := func(of *rules) []limit {
		return slices.DeleteFunc(slices.Clone(of.limits), func(l limit) bool { return l.of != 0 })
	}
	if w.contains == nil || !slices.EqualFunc(counts(w), counts(r), limit.implies) {
		return false
	}
	return c.same(r.contains, w.contains) || len(counts(r)) == 0 && c.accepts(r.contains, w.contains) == nil
}

func (r *rules) requires(name string) bool {
	_, found := slices.BinarySearch(r.required, name)
	return found
}

func (c *checker) compareObjects(r, w *rules) *mismatch {
	for _, name := range r.required {
		if property := r.properties.schemas[name]; !w.requires(name) && (property == nil || !property.hasDefault) {
			return failure("the property is required only in %s; %s", c.report.Reader,
				c.report.OfNew("make it optional or give it a default", "keep it required")).under("properties", name)
		}
	}
	removed := slices.DeleteFunc(slices.Clone(w.properties.names), func(name string) bool {
		return r.properties.schemas[name] != nil
	})
	for _, name := range slices.Concat(r.properties.names, removed) {
		if m := c.compareProperty(r, w, name); m != nil || c.Exhausted() {
			return m.under("properties", name)
		}
	}
	for _, name := range r.dependencies.names {
		if w.properties.schemas[name] == nil && w.patternProperties == nil && w.additional.isFalse() {
			continue // the writer never has this property
		}
		if m := c.acceptsTypes(r.dependencies.schemas[name], w.dependencies.schemas[name], objectType); m != nil {
			return m.under("dependencies", name)
		}
	}
	if r.additional.isFalse() && !w.additional.isFalse() {
		return c.stricter(`"additionalProperties": false`)
	}
	inPatterns := c.comparePatterns(r, w)
	inAdditional := c.accepts(r.additional, w.additional).under("additionalProperties")
	inNames := c.acceptsTypes(r.propertyNames, w.propertyNames, stringType).under("propertyNames")
	return cmp.Or(inPatterns, inAdditional, inNames)
}

func (c *checker) compareProperty(r, w *rules, name string) *mismatch {
	const policy = "set compatibilityPolicy to LENIENT, which allows this for optional properties"
	written := c.schemasOf(w, name)
	for _, read := range c.schemasOf(r, name) {
		m := c.some(written, func(n *node) *mismatch { return c.accepts(read, n) })
		open := w.properties.schemas[name] == nil && written[0].isTrue()
		closed := r.properties.schemas[name] == nil && read.isFalse()
		switch {
		case m == nil, c.lenient && (open || closed) && !w.requires(name):
		case open:
			return failure(`only %s declares the property, and %s allows any value for it because it lacks `+
				`"additionalProperties": false; %s, or %s (PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL)`,
				c.report.Reader, c.report.Writer, c.report.OfNew("declare it as {}", "keep it"), policy)
		case closed:
			return failure(`only %s declares the property, and %s has "additionalProperties": false; `+
				`%s, or %s (PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL)`,
				c.report.Writer, c.report.Reader, c.report.OfNew("keep it", "remove it"), policy)
		default:
			return m
		}
	}
	return nil
}

// comparePatterns compares patternProperties. It assumes that different patterns match different names.
func (c *checker) comparePatterns(r, w *rules) *mismatch {
	byText := func(of *rules) map[string]*node {
		schemas := map[string]*node{}
		for _, p := range of.patternProperties {
			schemas[p.text] = p.schema
		}
		return schemas
	}
	read, written := byText(r), byText(w)
	for _, p := range slices.Concat(r.patternProperties, w.patternProperties) {
		if m := c.accepts(cmp.Or(read[p.text], r.additional), cmp.Or(written[p.text], w.additional)); m != nil {
			return m.under("patternProperties", p.text)
		}
	}
	return nil
}
