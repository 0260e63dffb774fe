package registry

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// Problem is a kind of defect or incompatibility in another registry's _schemas topic. It would make firn behave
// differently from that registry.
type Problem int

// The values of Problem.
const (
	Unreadable    Problem = iota // a record is invalid, or has an unknown type
	OutOfSequence                // firn applies a record that Redpanda ignores
	Overwritten                  // a record replaces a version, or one that it refers to, with a different id or schema
	Unparsable                   // a schema is invalid, has an unknown type, or refers to a missing schema
	DuplicateID                  // an id has different schemas in one context
	SharedID                     // contexts use one id for different schemas that may occur in the same topic
	// The schema's metadata or the data written with it needs encryption keys, which are not in _schemas.
	Encrypted
)

// Audit finds the Problems in the _schemas topic of another registry.
type Audit struct {
	state *State
	found map[Problem][]string
}

// NewAudit returns an Audit to which no records have been applied.
func NewAudit() *Audit { return &Audit{NewState(), map[Problem][]string{}} }

// Apply checks the next record. offset is its offset in the source cluster.
func (a *Audit) Apply(offset int64, record Record) {
	s := a.state
	skipped, order := s.stats.Skipped, s.sequence
	s.ApplyAt(offset, record)
	switch {
	case s.stats.Skipped > skipped:
		a.add(Unreadable, fmt.Sprint("offset ", offset))
	case s.sequence != order && !s.sequence.aligned:
		a.add(OutOfSequence, fmt.Sprint("offset ", offset))
	}
}

func (a *Audit) add(problem Problem, name string) { a.found[problem] = append(a.found[problem], name) }

// Contexts returns the names of the contexts other than the default.
func (a *Audit) Contexts() (names []string) {
	for _, prefix := range a.state.Contexts()[1:] {
		names = append(names, subjectname.ContextName(prefix))
	}
	return names
}

// Finish parses all schemas, and returns the offsets or versions that have each problem.
func (a *Audit) Finish(ctx context.Context) (map[Problem][]string, error) {
	for _, versions := range a.state.byID {
		byContext := map[string][]Problem{}
		for _, v := range versions {
			if err := ctx.Err(); err != nil {
				return a.found, err
			}
			if _, known := byContext[v.context]; !known {
				byContext[v.context] = a.problemsOfID(v)
			}
			for _, problem := range slices.Concat(byContext[v.context], a.problemsOfVersion(v)) {
				a.add(problem, fmt.Sprintf("%s:%d (id %d)", v.Subject, v.Number, v.ID))
			}
		}
	}
	return a.found, nil
}

func (a *Audit) problemsOfID(v *Version) []Problem {
	differs := func(other *Version) bool { return !a.state.sameMeaning(v, other) }
	if slices.ContainsFunc(inContext(a.state.byID[v.ID], v.context), differs) {
		return []Problem{DuplicateID}
	}
	if _, err := a.state.Parse(&v.Schema); err != nil {
		return []Problem{Unparsable}
	}
	return nil
}

func (a *Audit) problemsOfVersion(v *Version) (problems []Problem) {
	s := a.state
	differs := func(old *Version) bool { return old.ID != v.ID || !s.sameMeaning(old, v) }
	if slices.ContainsFunc(s.overwritten.byKey[v.key()], differs) || s.importsChanged(v) {
		problems = append(problems, Overwritten)
	}
	// A subject that is not named after a topic can be used in any topic, unless it serves as another schema's reference.
	topic := subjectname.Topic(v.Subject)
	competes := func(other *Version) bool {
		return other.context != v.context && (topic == "" || topic == subjectname.Topic(other.Subject)) &&
			!s.sameMeaning(v, other)
	}
	if len(s.contexts) > 0 && (topic != "" || len(s.Referrers(v)) == 0) && slices.ContainsFunc(s.byID[v.ID], competes) {
		problems = append(problems, SharedID)
	}
	encrypts := func(r rule) bool { return strings.HasPrefix(r.Type, "ENCRYPT") }
	rules := decodeObject[ruleSet](v.RuleSet)
	if v.Property("__enc__") != "" ||
		rules != nil && (len(rules.EncodingRules) > 0 || slices.ContainsFunc(rules.all(), encrypts)) {
		problems = append(problems, Encrypted)
	}
	return problems
}
