package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

// Dialect says how the rows of a file differ from the JSON that Encoder.Encode takes.
type Dialect struct {
	// Table is true for a format with columns. It has only null for an absent field, and may have digits for a number, a
	// number for text, or JSON text for a nested value.
	Table bool
	// Base64 is true if Avro's bytes are written in Base64.
	Base64 bool
	// Binary shows which strings of the row stand for bytes. They give their text to a field that does not take bytes.
	Binary *Binary
	// Time parses a timestamp or a date.
	Time func(text string) (time.Time, error)
	// Number, if set, parses a number for a timestamp or a date. If it fails, the number counts in the schema's unit.
	Number func(text string) (time.Time, error)
	// Spare names the fields of a row that are left out if the schema has no place for them.
	Spare []string
}

// Fields returns the top-level fields of the schema, which the caller must not change.
func (e *Encoder) Fields() map[string]Field { return e.outline().fields }

// EncodeRow is like EncodeJSON for a row of a file.
func (e *Encoder) EncodeRow(row []byte, d Dialect) ([]byte, error) {
	tree, err := parseRow(row)
	if err != nil {
		return nil, err
	}
	root, f := e.outline(), fitting{Dialect: d}
	if object, is := tree.(*jsontree.Object); is && root.form == FormObject && !root.open {
		f.remove(object, func(name string) bool {
			return root.fields[name].outline == nil &&
				slices.ContainsFunc(d.Spare, func(spare string) bool { return strings.EqualFold(spare, name) })
		})
	}
	if tree, err = decodeBinary(d.Binary, tree, root); err != nil {
		return nil, err
	}
	tree = f.fit(root, tree)
	if f.changed || d.Binary != nil {
		row = []byte(jsontree.Print(tree))
	}
	return e.encodeTree(row, d)
}

// EncodeFieldsOf encodes those fields of a row that the schema has, and ignores the others.
func (e *Encoder) EncodeFieldsOf(row []byte, d Dialect) ([]byte, error) {
	tree, err := parseRow(row)
	if err != nil {
		return nil, err
	}
	root, f := e.outline(), fitting{Dialect: d}
	if object, is := tree.(*jsontree.Object); is {
		f.remove(object, func(name string) bool { return root.fields[name].outline == nil })
		if slices.ContainsFunc(object.Keys, func(name string) bool { return object.Values[name] != nil }) {
			// Equal keys must have equal bytes, and JSON Schema keeps the order.
			slices.SortFunc(object.Keys, func(a, b string) int {
				return slices.Index(root.names, a) - slices.Index(root.names, b)
			})
			decoded, err := decodeBinary(d.Binary, object, root)
			if err != nil {
				return nil, err
			}
			return e.encodeTree([]byte(jsontree.Print(f.fit(root, decoded))), d)
		}
	}
	return nil, fmt.Errorf("the row has no value for %.200s", strings.Join(root.names, ", "))
}

// EncodeText encodes the content of one field of a row, in which a string has no quotes. If the schema is a record with
// a single field, text may be the value of that.
func (e *Encoder) EncodeText(text []byte, d Dialect) ([]byte, error) {
	if !utf8.Valid(text) || bytes.HasPrefix(text, []byte{numberMagic}) {
		return e.Encode(text)
	}
	root, first := e.outline(), jsonscan.ByteAt(text, jsonscan.SkipSpace(text, 0))
	wanted, wraps := root, root.form == FormObject && len(root.names) == 1 && first != '{'
	if wraps {
		wanted = root.fields[root.names[0]].outline
	}
	if wanted.form == FormText || wanted.form != FormObject && !jsonscan.Valid(text) {
		text = []byte(jsontree.Print(string(text)))
	}
	d.Spare = nil
	if wraps {
		text = fmt.Appendf(nil, "{%s:%s}", jsontree.Print(root.names[0]), text)
		d.Binary = &Binary{Each: d.Binary}
	}
	return e.EncodeRow(text, d)
}

func (e *Encoder) encodeTree(text []byte, d Dialect) ([]byte, error) {
	if d.Base64 && e.avro != nil {
		return e.avro.encode(slices.Clone(e.prefix), text, true)
	}
	return e.appendPayload(append(make([]byte, 0, len(e.prefix)+len(text)), e.prefix...), text)
}

func parseRow(row []byte) (any, error) {
	if err := checkJSON(row); err != nil {
		return nil, err
	}
	if err := checkSurrogates(row); err != nil {
		return nil, err
	}
	return jsontree.Parse(row)
}

// fitting rewrites the values of a row to the forms that its schema takes. It leaves what it cannot convert exactly,
// for the encoder to reject.
type fitting struct {
	Dialect
	changed bool
}

func (f *fitting) remove(object *jsontree.Object, unwanted func(name string) bool) {
	before := len(object.Keys)
	object.Keys = slices.DeleteFunc(object.Keys, unwanted)
	f.changed = f.changed || len(object.Keys) < before
}

func (f *fitting) fit(o *outline, value any) any {
	if o == nil {
		return value
	}
	switch value := value.(type) {
	case *jsontree.Object:
		f.remove(value, func(name string) bool {
			field := o.fields[name]
			return f.Table && value.Values[name] == nil && field.outline != nil && !field.nullable && !field.Required
		})
		for _, name := range value.Keys {
			if o.form == FormMap {
				value.Values[name] = f.fit(o.items, value.Values[name])
			} else {
				value.Values[name] = f.fit(o.fields[name].outline, value.Values[name])
			}
		}
	case []any:
		for i := range value {
			value[i] = f.fit(o.items, value[i])
		}
	case string:
		if fitted, is := f.fitText(o, value); is {
			f.changed = true
			return fitted
		}
	case json.Number:
		if fitted, is := f.fitNumber(o, string(value)); is {
			f.changed = true
			return fitted
		}
	}
	return value
}

func (f *fitting) fitNumber(o *outline, number string) (_ any, fitted bool) {
	whole, fraction, hasPoint := strings.Cut(number, ".")
	switch o.form {
	case FormText:
		return number, f.Table
	case FormInteger:
		return json.Number(whole), f.Table && hasPoint && strings.Trim(fraction, "0") == "" // as pandas writes them
	default:
		return fitTime(o, number, f.Number)
	}
}

func fitTime(o *outline, text string, parse func(string) (time.Time, error)) (_ any, fitted bool) {
	if parse == nil || o.form != FormInstant && o.form != FormDate {
		return nil, false
	}
	moment, err := parse(text)
	if o.form == FormInstant {
		return moment.Format(time.RFC3339Nano), err == nil
	}
	return moment.Format(time.DateOnly), err == nil && moment.Format("15:04:05.999999999") == "00:00:00"
}

func (f *fitting) fitText(o *outline, text string) (_ any, fitted bool) {
	switch {
	case o.form == FormInstant || o.form == FormDate:
		return fitTime(o, text, f.Time)
	case !f.Table:
	case o.form == FormInteger || o.form == FormNumber:
		number, err := strconv.ParseInt(text, 10, 64)
		return json.Number(strconv.FormatInt(number, 10)), err == nil
	case o.form == FormObject || o.form == FormMap || o.form == FormList:
		tree, err := parseRow([]byte(text))
		if _, isText := tree.(string); err == nil && !isText {
			return f.fit(o, tree), true
		}
	}
	return nil, false
}
