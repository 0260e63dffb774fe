package jsonschema

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

// The step budget of a validation: a base amount, plus an amount per byte of the value.
const (
	validationSteps        = 1_000_000
	validationStepsPerByte = 100
)

// mismatch describes why a schema rejects a value, or is incompatible with another schema. Most mismatches are
// discarded, so the message is formatted lazily.
type mismatch struct {
	step   string // the path element that leads to inner
	inner  *mismatch
	depth  int
	format string
	args   []any
}

func failure(format string, args ...any) *mismatch { return &mismatch{format: format, args: args} }

// under returns m with steps prepended to its path, or nil if m is nil.
func (m *mismatch) under(steps ...string) *mismatch {
	if m != nil {
		for _, step := range slices.Backward(steps) {
			m = &mismatch{step: step, inner: m, depth: m.depth + 1}
		}
	}
	return m
}

// closer returns the mismatch with the deeper path, which is likelier to be about the alternative that was meant.
func closer(a, b *mismatch) *mismatch {
	if a == nil || b.depth > a.depth {
		return b
	}
	return a
}

func (m *mismatch) explain() (path, text string) {
	var steps []string
	for ; m.inner != nil; m = m.inner {
		steps = append(steps, strings.ReplaceAll(strings.ReplaceAll(compat.Shorten(m.step), "~", "~0"), "/", "~1"))
	}
	return "#/" + strings.Join(steps, "/"), fmt.Sprintf(m.format, m.args...)
}

type validator struct {
	*compat.Budget
	unsupported error // set if a pattern could not be evaluated, so the result is unknown
	// Compiled patterns by their text, so that the budget is charged once for compiling each.
	programs map[string]*program
	caches   bool // keep compiled patterns in the schema, for later validations
}

// evaluated is the set of indexes of the properties or items that a schema has evaluated. The keywords
// unevaluatedProperties and unevaluatedItems apply to the remaining ones. The set is nil if no such keyword needs it.
type evaluated map[int]bool

func (e evaluated) mark(i int) {
	if e != nil {
		e[i] = true
	}
}

// Validate returns an error if the JSON value in text does not match the schema, or cannot be checked. The keyword
// "format" is not enforced.
func (s *Schema) Validate(text []byte) error {
	value, err := jsontree.Parse(text)
	if err != nil {
		return err
	}
	v := validator{Budget: &compat.Budget{Steps: validationSteps + validationStepsPerByte*len(text)}, caches: true}
	switch m := v.validate(s.root, value, nil); {
	case v.Exhausted():
		return errors.New("the schema is too complex to validate this value")
	case v.unsupported != nil:
		return v.unsupported
	case m != nil:
		path, reason := m.explain()
		return errors.New(compat.Shorten(path + ": " + reason))
	}
	return nil
}

func (v *validator) validate(n *node, value any, outer evaluated) (m *mismatch) {
	if !v.Enter(1) {
		return failure("too complex")
	}
	defer v.Leave()
	if n.isTrue() {
		return nil
	}
	var seen evaluated
	if outer != nil || n.hasUnevaluated() {
		seen = evaluated{}
	}
	switch {
	case n.rules != nil:
		m = v.validateRules(n.rules, value, seen)
	case n.alternatives != nil:
		m = v.validateAlternatives(n, value, seen)
	default:
		m = v.validateParts(n, value, seen)
	}
	if m == nil && outer != nil && v.Spend(len(seen)) {
		maps.Copy(outer, seen)
	}
	return m
}

func (v *validator) validateAlternatives(n *node, value any, seen evaluated) (closest *mismatch) {
	matches := 0
	for _, alternative := range n.alternatives {
		m := v.validate(alternative, value, seen)
		if v.Exhausted() {
			return m
		}
		if m != nil {
			closest = closer(closest, m)
			continue
		}
		matches++
		if !n.exclusive && seen == nil {
			break
		}
	}
	switch {
	case matches == 0 && closest.depth == 0:
		return failure("the value matches no alternative; for the first one, "+closest.format, closest.args...)
	case matches == 0:
		return closest
	case matches > 1 && n.exclusive:
		return failure("the value matches %d alternatives of oneOf", matches)
	}
	return nil
}

func (v *validator) validateParts(n *node, value any, seen evaluated) *mismatch {
	for _, part := range n.parts {
		if m := v.validate(part, value, seen); m != nil {
			return m
		}
	}
	rest := func(schema *node, i int, element any) *mismatch {
		if seen[i] {
			return nil
		}
		seen.mark(i)
		return v.validate(schema, element, nil)
	}
	if object, ok := value.(*jsontree.Object); ok && n.unevaluatedProperties != nil {
		for i, key := range object.Keys {
			if m := rest(n.unevaluatedProperties, i, object.Values[key]); m != nil {
				return m.under(key)
			}
		}
	} else if list, ok := value.([]any); ok && n.unevaluatedItems != nil {
		for i, item := range list {
			if m := rest(n.unevaluatedItems, i, item); m != nil {
				return m.under(strconv.Itoa(i))
			}
		}
	}
	return nil
}

func (v *validator) validateRules(r *rules, tree any, seen evaluated) *mismatch {
	if r.types == 0 {
		return failure("the schema allows no value here")
	} else if actual := typeOf(tree); r.types&actual == 0 {
		return failure("expected %s, got %s", r.types, actual)
	}
	for _, e := range r.enums {
		if !e.keys[v.keyOf(tree)] {
			return failure("expected one of %.200s", printed{e.values})
		}
	}
	if r.not != nil && v.validate(r.not, tree, nil) == nil {
		return failure(`the value matches the schema under "not"`)
	}
	if r.condition != nil {
		branch := r.otherwise
		if v.validate(r.condition, tree, seen) == nil {
			branch = r.then
		}
		if m := v.validate(branch, tree, seen); m != nil {
			return m
		}
	}
	switch value := tree.(type) {
	case nil, bool:
		return nil
	case string:
		v.Spend(len(value) / bytesPerStep)
		if r.pattern != nil && !v.matches(r.pattern, value) {
			return failure("the string does not match the pattern %q", r.pattern.text)
		}
		return r.checkCount(stringType, utf8.RuneCountInString(value))
	case []any:
		inCount := r.checkCount(arrayType, len(value))
		inItems := v.validateArray(r, value, seen)
		return cmp.Or(inCount, inItems)
	case *jsontree.Object:
		inCount := r.checkCount(objectType, len(value.Keys))
		inProperties := v.validateObject(r, value, seen)
		return cmp.Or(inCount, inProperties)
	}
	return v.validateNumber(r, exact(tree))
}

// printed formats a value as JSON.
type printed struct{ value any }

func (p printed) String() string { return jsontree.Print(p.value) }

func (v *validator) keyOf(value any) string {
	key := keyOf(value)
	if _, plain := value.(string); plain {
		v.Spend(len(key) / bytesPerStep)
	} else {
		v.Spend(len(key) / 2)
	}
	return key
}

func (r *rules) checkCount(of typeSet, count int) *mismatch {
	for _, l := range r.limits {
		if l.of == of && !l.allows(big.NewRat(int64(count), 1)) {
			return failure("the schema has %s, but the value has %d", l.text, count)
		}
	}
	return nil
}

func (v *validator) validateNumber(r *rules, number *big.Rat) *mismatch {
	if number == nil {
		return failure("expected " + numberRange)
	}
	v.Spend((number.Num().BitLen() + number.Denom().BitLen()) / bytesPerStep)
	for _, l := range r.limits {
		if l.of == numberType && !l.allows(number) {
			return failure("the number violates %s", l.text)
		}
	}
	if r.multipleOf != nil && !new(big.Rat).Quo(number, r.multipleOf).IsInt() {
		return failure("the number is not a multiple of %v", decimal(r.multipleOf))
	}
	return nil
}

func decimal(number *big.Rat) float64 {
	nearest, _ := number.Float64()
	return nearest
}

func (v *validator) validateArray(r *rules, list []any, seen evaluated) *mismatch {
	keys, contained := map[string]bool{}, 0
	for i, item := range list {
		if m := v.validate(r.item(i), item, nil); m != nil {
			return m.under(strconv.Itoa(i))
		} else if r.item(i) != nil {
			seen.mark(i)
		}
		if r.contains != nil && v.validate(r.contains, item, nil) == nil {
			contained++
			seen.mark(i)
		}
		if r.uniqueItems {
			keys[v.keyOf(item)] = true
			if len(keys) <= i {
				return failure("the item is a duplicate, and the schema has uniqueItems").under(strconv.Itoa(i))
			}
		}
	}
	if r.contains == nil {
		return nil
	} else if contained == 0 && !slices.ContainsFunc(r.limits, func(l limit) bool { return l.of == 0 && l.sign < 0 }) {
		return failure(`no item matches the schema under "contains"`)
	}
	return r.checkCount(0, contained)
}

func (v *validator) validateObject(r *rules, object *jsontree.Object, seen evaluated) *mismatch {
	for _, name := range r.required {
		if !v.Spend(1+len(name)/bytesPerStep) || !object.Has(name) {
			return failure("the required property is missing").under(name)
		}
	}
	for i, key := range object.Keys {
		if m := v.validate(r.dependencies.schemas[key], object, seen); m != nil {
			return m
		} else if v.validate(r.propertyNames, key, nil) != nil {
			return failure("the name does not match propertyNames").under(key)
		}
		for _, schema := range v.schemasOf(r, key) {
			if m := v.validate(schema, object.Values[key], nil); m != nil {
				return m.under(key)
			} else if schema != nil {
				seen.mark(i)
			}
		}
	}
	return nil
}

// schemasOf returns the schemas that the named property must match: those from properties and patternProperties, or
// else the one from additionalProperties, which may be nil.
func (v *validator) schemasOf(r *rules, name string) (schemas []*node) {
	v.Spend(len(name) / bytesPerStep)
	if schema := r.properties.schemas[name]; schema != nil {
		schemas = append(schemas, schema)
	}
	for _, p := range r.patternProperties {
		if v.matches(p.pattern, name) {
			schemas = append(schemas, p.schema)
		}
	}
	if schemas == nil {
		return []*node{r.additional}
	}
	return schemas
}
