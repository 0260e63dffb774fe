package api

import (
	"testing"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/kafka"
)

func TestF173AListedNameLeadsBackToItsGroup(t *testing.T) {
	for _, name := range []string{"café", "caf\xe9", "caf\xe9\xa0bar"} {
		listed := listedName(name)
		found := firstThatReads(listed, func(visit func(string)) error { visit(name); return nil })
		if !utf8.ValidString(listed) || found != name || kafka.CoordinatorPartition(listed, 50) != kafka.CoordinatorPartition(name, 50) {
			t.Errorf("%q is listed as %q, which finds %q", name, listed, found)
		}
	}
}
