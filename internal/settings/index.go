package settings

import (
	"errors"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/query/skip"
)

// Index is the topic setting that lists the terms by which remote segments are indexed.
const Index = Prefix + "index"

// maxIndexedNameBytes limits the name of an indexed header or field, which every index object repeats.
const maxIndexedNameBytes = 200

// IndexTerms returns the terms in a topic's overrides. The setting has no broker-level default.
func IndexTerms(overrides map[string]string) []string { return ParseList(overrides[Index]) }

func indexTerms(value string) error {
	terms := ParseList(value)
	if len(terms) > skip.MaxTerms {
		return fmt.Errorf("must have at most %d entries", skip.MaxTerms)
	}
	for _, term := range terms {
		name, isHeader := strings.CutPrefix(term, skip.HeaderTerm)
		if !isHeader {
			name = strings.TrimPrefix(term, skip.FieldTerm)
		}
		switch {
		case len(name) > maxIndexedNameBytes:
			return fmt.Errorf("the name of a header or field must have at most %d bytes", maxIndexedNameBytes)
		case skip.IsField(term):
			path, err := skip.ParsePath(name)
			if err != nil {
				return err
			}
			if plain := skip.FormatPath(path); plain != name {
				return fmt.Errorf("write %s as %s%s", term, skip.FieldTerm, plain)
			}
		case term != skip.KeyTerm && (!isHeader || name == "" || name != strings.TrimSpace(name)):
			return errors.New("each entry must be key, header:NAME or value:FIELD, as in key,value:customer.id")
		}
	}
	return nil
}
