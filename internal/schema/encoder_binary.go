package schema

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/schema/jsontree"
)

// Binary shows which strings of a JSON value stand for bytes, and have them in Base64. It is nil if none does.
type Binary struct {
	Self    bool               // the value is such a string
	Keys    bool               // the names of its members are
	Members map[string]*Binary // by the name of a member, or by the index of an element in decimal
	Each    *Binary            // of every member or element, if Members is nil
}

// Member returns the Binary of a member or an element.
func (b *Binary) Member(name string) *Binary {
	switch {
	case b == nil:
		return nil
	case b.Members == nil:
		return b.Each
	}
	return b.Members[name]
}

var errNotText = errors.New("it has bytes that are not UTF-8, but the schema takes text")

// decodeBinary replaces each string that stands for bytes by their text, unless the schema takes bytes in that place,
// or any value. places has the outlines that describe the value.
func decodeBinary(b *Binary, value any, places ...*outline) (_ any, err error) {
	if b == nil {
		return value, nil
	}
	var all []*outline
	for _, o := range places {
		all = o.branchFor(value).appendWithParts(all)
	}
	switch value := value.(type) {
	case string:
		takesBytes := slices.ContainsFunc(all, func(o *outline) bool { return o.bytes })
		if b.Self && !takesBytes && slices.ContainsFunc(all, (*outline).isTyped) {
			return textOfBase64(value)
		}
	case []any:
		var items []*outline
		for _, o := range all {
			items = append(items, o.items)
		}
		for i := range value {
			value[i], err = decodeBinary(b.Member(strconv.Itoa(i)), value[i], items...)
			if err != nil {
				return nil, err
			}
		}
	case *jsontree.Object:
		return decodeBinaryMembers(b, value, all)
	}
	return value, nil
}

func decodeBinaryMembers(b *Binary, object *jsontree.Object, places []*outline) (_ *jsontree.Object, err error) {
	decoded := new(jsontree.Object)
	var inner []*outline
	for _, stored := range object.Keys {
		name := stored
		if b.Keys && slices.ContainsFunc(places, (*outline).isTyped) {
			name, err = textOfBase64(stored)
			if err != nil {
				return nil, fmt.Errorf("a key of a map: %w", err)
			}
		}
		inner = inner[:0]
		for _, o := range places {
			inner = append(inner, cmp.Or(o.fields[name].outline, o.items))
		}
		value, err := decodeBinary(b.Member(stored), object.Values[stored], inner...)
		if err != nil {
			return nil, fmt.Errorf("field %.60s: %w", name, err)
		}
		decoded.Set(name, value)
	}
	return decoded, nil
}

func (o *outline) isTyped() bool { return o.form != FormAny || o.limited }

// appendWithParts appends o, which may be nil, and all its parts, unless found has them.
func (o *outline) appendWithParts(found []*outline) []*outline {
	if o == nil || slices.Contains(found, o) {
		return found
	}
	found = append(found, o)
	for _, part := range o.parts {
		found = part.appendWithParts(found)
	}
	return found
}

func textOfBase64(encoded string) (string, error) {
	content, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || !utf8.Valid(content) {
		return "", errNotText
	}
	return string(content), nil
}

// branchFor returns the first branch of a union that can take a value, or nil. Any other outline is returned unchanged.
func (o *outline) branchFor(value any) *outline {
	if o == nil || len(o.branches) < 2 {
		return o
	}
	for _, branch := range o.branches {
		if branch.takes(value) {
			return branch
		}
	}
	return nil
}

func (o *outline) takes(value any) bool {
	switch value := value.(type) {
	case string:
		return o.form == FormText
	case []any:
		return o.form == FormList
	case *jsontree.Object:
		unknown := func(name string) bool { return o.fields[name].outline == nil }
		return o.form == FormMap || o.form == FormObject && !slices.ContainsFunc(value.Keys, unknown)
	}
	return false
}
