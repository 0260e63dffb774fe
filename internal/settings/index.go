package settings

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/skip"
)

// Index is the topic setting that lists the terms by which remote segments are indexed.
const Index = Prefix + "index"

// maxIndexedHeaderBytes limits the name of an indexed header, which every index object repeats.
const maxIndexedHeaderBytes = 200

// IndexTerms returns the terms in a topic's overrides. The setting has no broker-level default.
func IndexTerms(overrides map[string]string) []string { return ParseList(overrides[Index]) }

func indexTerms(value string) error {
	terms := ParseList(value)
	if len(terms) > skip.MaxTerms {
		return fmt.Errorf("must have at most %d entries", skip.MaxTerms)
	}
	for _, term := range terms {
		name, isHeader := strings.CutPrefix(term, skip.HeaderTerm)
		switch {
		case term == skip.KeyTerm:
		case !isHeader || name == "" || name != strings.TrimSpace(name):
			return fmt.Errorf("each entry must be %s or %sNAME, as in key,header:trace-id", skip.KeyTerm, skip.HeaderTerm)
		case len(name) > maxIndexedHeaderBytes:
			return fmt.Errorf("a header's name must have at most %d bytes", maxIndexedHeaderBytes)
		}
	}
	return nil
}
