package where

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPagesHaveTheProblemsOfOneRun(t *testing.T) {
	const expression = "n > 1 && typo"
	whole := compiled(t, expression, Options{})
	var findings Findings
	for offset, value := range []string{`{}`, `{"n":"x"}`, `text`, `{"n":"y"}`, `{}`, `text`} {
		record, page := &kgo.Record{Offset: int64(offset), Value: []byte(value)}, compiled(t, expression, Options{})
		for _, e := range []*Evaluator{whole, page} {
			_, err := e.Match(record)
			must(t, err)
		}
		var problems []string
		if findings, problems = page.Review(findings, page.Counts()); !slices.Equal(problems, whole.Problems()) {
			t.Errorf("after offset %d: %q, want %q", offset, problems, whole.Problems())
		}
	}
}
