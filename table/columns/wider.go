package columns

import (
	"bytes"
	"slices"
)

// The maximum number of decimal digits of an int32 and an int64.
const intDigits, longDigits = 10, 19

func (t Type) isNumeric() bool {
	return t == Int || t == Long || t == Float || t == Double || t == Decimal
}

// isPrintable reports whether values of the type convert to text without loss.
func (t Type) isPrintable() bool {
	return t.isNumeric() || t == Boolean || t == Date || t == TimeOfDay || t == Timestamp || t == LocalTimestamp
}

func (c *Column) hasTypeOf(other *Column) bool {
	return c.Type == other.Type && c.Precision == other.Precision && c.Scale == other.Scale
}

func (c *Column) wholeDigits() int {
	switch c.Type {
	case Int:
		return intDigits
	case Long:
		return longDigits
	}
	return c.Precision - c.Scale
}

// wider returns a common scalar type for a column and a field, and reports whether there is one. It may not hold all
// their values: a double cannot represent every long, and a decimal has at most MaxPrecision digits.
func wider(column, field *Column) (_ Column, found bool) {
	are := func(a, b Type) bool {
		return column.Type == a && field.Type == b || column.Type == b && field.Type == a
	}
	switch {
	case column.Type.isNumeric() && field.Type.isNumeric():
		return widerNumber(column, field), true
	case column.Type == String && field.Type.isPrintable():
		return Column{Type: String}, true
	case column.Type.isPrintable() && (field.Type == String || field.Type == JSON):
		return Column{Type: field.Type}, true
	}
	return Column{Type: LocalTimestamp}, are(Date, LocalTimestamp)
}

func widerNumber(a, b *Column) Column {
	switch has := func(t Type) bool { return a.Type == t || b.Type == t }; {
	case has(Float) || has(Double):
		return Column{Type: Double}
	case has(Decimal):
		scale := max(a.Scale, b.Scale)
		return DecimalOf(min(max(a.wholeDigits(), b.wholeDigits()), MaxPrecision-scale), scale)
	}
	return Column{Type: Long}
}

// mayLack reports whether the numeric column c, which cannot be widened further for field, may still reject some of its
// values. For example, a double cannot hold every long.
func (c *Column) mayLack(field *Column) bool {
	return c.Type == Double && (field.Type == Long || field.Type == Decimal) ||
		c.Type == Decimal && field.wholeDigits() > c.wholeDigits()
}

// Needs has an entry for each column that has rejected a value, keyed by field path. The entry's Type is the numeric
// type that would hold the rejected numbers, or empty if there is none.
type Needs map[string]Column

// Collect makes r record in needs which columns reject values from now on, and which numeric types would hold them.
func (r *Rows) Collect(needs Needs) { r.needs = needs }

func (needs Needs) add(column *node, value []byte) {
	need, more := needs[column.path], numberFor(column, value)
	if need.Type == "" {
		need = more
	} else if more.Type != "" {
		need = widerNumber(&need, &more)
	}
	needs[column.path] = need
}

// numberFor returns a numeric column type that can hold a value that column has rejected. It returns the zero Column if
// there is none, or if column is not numeric.
func numberFor(column *node, value []byte) Column {
	if column.kind == Decimal {
		value = bytes.Trim(value, `"`)
	}
	if !column.kind.isNumeric() || !isNumber(value) {
		return Column{}
	}
	if column.kind != Decimal {
		if kind := typeOfValue(value); kind != JSON {
			return Column{Type: kind}
		}
		return Column{}
	}
	digits, whole := significand(value)
	if need := DecimalOf(max(whole, 1), len(digits)-whole); need.Type == Decimal {
		return need
	}
	return Column{}
}

// MayOutgrow reports whether the sample may have numbers that need a wider column than the schema has.
func (s *Sample) MayOutgrow(schema Schema) bool {
	return s.root.mayOutgrow(&Column{Type: Struct, Children: schema})
}

func (s *shape) mayOutgrow(column *Column) bool {
	switch {
	case s == nil || column.Holds != "" || column.Type == Double:
		return false
	case column.Type == Struct:
		return slices.ContainsFunc(column.Children, func(c Column) bool { return s.members[c.Field].mayOutgrow(&c) })
	case column.Type == List:
		return s.element.mayOutgrow(column.element())
	case column.Type == Long:
		return s.seen[Double] > 0
	}
	return column.Type.isNumeric()
}
