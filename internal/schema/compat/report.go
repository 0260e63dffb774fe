package compat

import (
	"fmt"
	"strings"
)

const (
	// maxSteps bounds a check to a fraction of a second. Comparing two plain schemas of 1 MiB takes less than half of
	// these steps.
	maxSteps = 1_000_000
	// maxDepth limits the recursion depth of a traversal. References to named types can make it far exceed the nesting
	// depth of the schema's text.
	maxDepth = 2000
	// maxProblems and maxText limit the number of reported problems and the length of their texts, to keep a response
	// readable.
	maxProblems = 20
	maxText     = 1000
)

// Reference is a schema that another one refers to by Name.
type Reference struct{ Name, Text string }

// Budget bounds the work and the recursion of a traversal. Once exhausted, it stays so.
type Budget struct {
	Steps int // remaining steps
	depth int
}

// Spend deducts steps from the budget, and reports whether the budget covered them.
func (b *Budget) Spend(steps int) bool {
	b.Steps = max(b.Steps-steps, -1)
	return !b.Exhausted()
}

// Enter spends steps and increments the recursion depth. It returns false if the step or depth limit is exceeded. If it
// returns true, the caller must call Leave.
func (b *Budget) Enter(steps int) bool {
	if b.depth == maxDepth {
		b.Steps = -1
	}
	if !b.Spend(steps) {
		return false
	}
	b.depth++
	return true
}

// Leave decrements the recursion depth after a successful Enter.
func (b *Budget) Leave() { b.depth-- }

// Exhausted reports whether the traversal was cut short, so that its result is unknown.
func (b *Budget) Exhausted() bool { return b.Steps < 0 }

// Report collects the reasons why a reader's schema cannot read the data of a writer's schema.
type Report struct {
	Budget
	Reader, Writer string // names for messages: "the new schema" and "the old schema", or the reverse
	backward       bool
	problems       []string
}

// NewReport returns an empty report. In a backward check the new schema is the reader, otherwise the writer.
func NewReport(backward bool) *Report {
	r := &Report{Budget: Budget{Steps: maxSteps}, backward: backward}
	r.Reader, r.Writer = r.OfNew("the new schema", "the old schema"), r.OfNew("the old schema", "the new schema")
	return r
}

// OfNew returns asReader if the new schema is the reader, and otherwise asWriter. Messages use it to give advice about
// the new schema, which is the only one that the user can change.
func (r *Report) OfNew(asReader, asWriter string) string {
	if r.backward {
		return asReader
	}
	return asWriter
}

// Full reports whether further problems would be dropped.
func (r *Report) Full() bool { return len(r.problems) == maxProblems || r.Exhausted() }

// Add records a problem at path, unless the report is full. The message should say what is wrong and what would be
// accepted.
func (r *Report) Add(path, format string, args ...any) {
	if !r.Full() {
		r.problems = append(r.problems, Shorten(path)+": "+Shorten(fmt.Sprintf(format, args...)))
	}
}

// Problems returns the recorded problems. If the budget ran out before any was found, it reports that as a problem, so
// an incomplete check never passes.
func (r *Report) Problems() []string {
	if r.Exhausted() && len(r.problems) == 0 {
		return []string{fmt.Sprintf("the schemas are too complex to compare in %d steps and %d levels; "+
			"simplify them, or set the subject's compatibility level to NONE", maxSteps, maxDepth)}
	}
	return r.problems
}

// Shorten omits the middle of a long text.
func Shorten(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText/2]+"..."+text[len(text)-maxText/2:], "")
}
