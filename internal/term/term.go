package term

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// The spelling of terms, as in the topic setting firn.index.
const (
	Key          = "key"
	HeaderPrefix = "header:" // followed by the name of a header
	FieldPrefix  = "value:"  // followed by a path, such as customer.id
)

// Term is a header, a field, or the key if it is neither.
type Term struct {
	Header string
	// Path has the names that lead from the value to a field. A list on the way, or at its end, stands for all its items.
	Path []string
}

// Parse parses key, header:NAME or value:PATH.
func Parse(text string) (Term, error) {
	if path, isField := strings.CutPrefix(text, FieldPrefix); isField {
		return ParseField(path)
	}
	name, isHeader := strings.CutPrefix(text, HeaderPrefix)
	switch {
	case text == Key:
		return Term{}, nil
	case isHeader && name != "" && name == strings.TrimSpace(name):
		return Term{Header: name}, nil
	}
	return Term{}, fmt.Errorf("%q is not key, header:NAME or value:FIELD", text)
}

// ParseField parses a path such as customer.id or tags["a.b"].
func ParseField(path string) (t Term, _ error) {
	step := regexp.MustCompile(`^(?:\.?\["([^"]+)"\]|\.([^\s.,*\[\]"'“”‘’]+))`)
	for rest := "." + path; rest != ""; {
		found := step.FindStringSubmatch(rest)
		switch {
		case found != nil:
			t.Path, rest = append(t.Path, found[1]+found[2]), rest[len(found[0]):]
		case strings.HasPrefix(rest, "[") && !strings.ContainsAny(rest, `"'`):
			return Term{}, errors.New("a field stands for all items of a list: write items.sku, without [...]")
		default:
			return Term{}, fmt.Errorf(`%q is not a field: write it as in customer.id or tags["a.b"]`, path)
		}
	}
	return t, nil
}

// IsField reports whether the term is a field of the value.
func (t Term) IsField() bool { return len(t.Path) > 0 }

// String returns the text that Parse accepts. Equal terms have the same text.
func (t Term) String() string {
	switch {
	case t.IsField():
		return FieldPrefix + t.Field()
	case t.Header != "":
		return HeaderPrefix + t.Header
	}
	return Key
}

// Field returns the text that ParseField accepts.
func (t Term) Field() string {
	var text strings.Builder
	for _, name := range t.Path {
		if strings.ContainsAny(name, " \t\n\f\r.,*[]'“”‘’") {
			text.WriteString(`["` + name + `"]`)
		} else {
			text.WriteString("." + name)
		}
	}
	return strings.TrimPrefix(text.String(), ".")
}
