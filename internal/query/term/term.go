package term

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/query/skip"
)

// The spelling of terms, as in the topic setting firn.index.
const (
	Key          = skip.KeyTerm
	HeaderPrefix = skip.HeaderTerm // followed by the name of a header
	FieldPrefix  = skip.FieldTerm  // followed by a path, such as customer.id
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
func ParseField(path string) (Term, error) {
	names, err := skip.ParsePath(path)
	return Term{Path: names}, err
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
func (t Term) Field() string { return skip.FormatPath(t.Path) }
