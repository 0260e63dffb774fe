package schema

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// entry is a version of a subject, or a schema without one. At the target, its ID is 0 until it is registered.
type entry struct {
	Stored
	// Data contracts. Consumers need the rules to decrypt fields.
	Metadata any `json:"metadata,omitempty"`
	RuleSet  any `json:"ruleSet,omitempty"`

	parsed *format.Schema
	print  string   // equal for the same schema in any registry
	uses   []*entry // of a planned version: what its references stand for at the target
}

func indexOf(versions []*entry, wanted *entry) int {
	return slices.IndexFunc(versions, func(e *entry) bool { return e.print == wanted.print })
}

// catalog caches the subjects of a registry.
type catalog struct {
	*Client
	side     string
	subjects map[string][]*entry // the versions that are not deleted, oldest first
}

// read returns the schema at a path.
func (c *catalog) read(ctx context.Context, path, subject string) (*entry, error) {
	e := new(entry)
	if err := c.Get(ctx, path, e); err != nil {
		return nil, err
	}
	e.Subject = subject
	references, err := referencesOf(ctx, c.Client, e.Stored)
	if err == nil {
		e.parsed, err = parseStored(e.Stored, references)
	}
	if err != nil {
		return nil, err
	}
	contract, _ := json.Marshal([]any{e.Metadata, e.RuleSet}) // they were decoded from JSON
	parts := []string{e.parsed.Kind() + e.parsed.Normalized() + string(contract)}
	for i, reference := range references {
		text := reference.Text // registries differ in the layout
		if parsed, err := format.ParseStored(e.Type, text, references[:i]); err == nil {
			text = parsed.Normalized()
		}
		parts = append(parts, reference.Name+" "+text)
	}
	slices.Sort(parts[1:])
	e.print = strings.Join(parts, "\x00")
	return e, nil
}

func (c *catalog) versions(ctx context.Context, subject string) ([]*entry, error) {
	if versions, known := c.subjects[subject]; known {
		return versions, nil
	}
	var numbers []int
	if err := c.Get(ctx, SubjectPath(subject)+"/versions", &numbers); err != nil && !errors.Is(err, ErrNotFound) {
		return nil, fmt.Errorf("read subject %s of the %s: %w", subject, c.side, err)
	}
	var versions []*entry
	for _, number := range slices.Sorted(slices.Values(numbers)) {
		e, err := c.read(ctx, VersionPath(subject, number), subject)
		if err != nil {
			return nil, fmt.Errorf("read version %d of subject %s of the %s: %w", number, subject, c.side, err)
		}
		versions = append(versions, e)
	}
	c.subjects[subject] = versions
	return versions, nil
}

// level is the compatibility setting of a subject.
type level struct {
	Name   string `json:"compatibilityLevel"`
	Policy string `json:"compatibilityPolicy"`
}

func (c *catalog) level(ctx context.Context, subject string) (l level, err error) {
	err = c.Get(ctx, "/config"+strings.TrimPrefix(SubjectPath(subject), "/subjects")+"?defaultToGlobal=true", &l)
	if errors.Is(err, ErrNotFound) {
		err = c.Get(ctx, "/config", &l)
	}
	if errors.Is(err, ErrForbidden) { // the registry still checks each registration
		return level{Name: "BACKWARD"}, nil
	}
	if err != nil {
		return l, fmt.Errorf("read the compatibility level of subject %s of the %s: %w", subject, c.side, err)
	}
	return l, nil
}

// conflict returns why the level forbids a schema after some versions, or "".
func (l level) conflict(next *entry, earlier []*entry) string {
	direction, transitive := strings.CutSuffix(l.Name, "_TRANSITIVE")
	if !transitive {
		earlier = earlier[max(len(earlier)-1, 0):]
	}
	rules := format.Rules{
		Backward: direction == "BACKWARD" || direction == "FULL", Forward: direction == "FORWARD" || direction == "FULL",
		Lenient: l.Policy == "LENIENT",
	}
	for _, old := range slices.Backward(earlier) {
		if problems := format.Check(next.parsed, old.parsed, rules); len(problems) > 0 {
			return problems[0]
		}
	}
	return ""
}

// placement asks for a schema of the source under a subject of the target.
type placement struct {
	Route
	schema    *entry
	from, to  string // the subjects
	reference bool   // only other schemas use it, so the subject's consumers never meet it
}

// place returns the version of the target that has a schema, and plans it if there is none. The target's latest version
// is replaced only by one that follows it at the source. Any other schema gets a subject of its own.
func (c *Copier) place(ctx context.Context, p placement) (*entry, error) {
	have, err := c.target.versions(ctx, p.to)
	if err != nil {
		return nil, err
	}
	if at := indexOf(have, p.schema); at >= 0 {
		return have[at], nil
	}
	history, err := c.from(p.Route).versions(ctx, p.from)
	if err != nil {
		return nil, err
	}
	rules, err := c.target.level(ctx, p.to)
	if err != nil {
		return nil, err
	}
	var missing []*entry
	var conflict string
	if len(have) == 0 {
		missing = rules.newestRun(history)
	} else if latest := have[len(have)-1]; indexOf(history, latest) < 0 {
		conflict = rules.conflict(latest, []*entry{p.schema})
	} else if from, to := indexOf(history, latest)+1, indexOf(history, p.schema)+1; from < to {
		missing = slices.DeleteFunc(slices.Clone(history[from:to]), func(e *entry) bool { return indexOf(have, e) >= 0 })
		for i := 0; i < len(missing) && conflict == ""; i++ {
			conflict = rules.conflict(missing[i], slices.Concat(have, missing[:i]))
		}
	}
	if conflict != "" && !p.reference {
		return nil, fmt.Errorf("it is incompatible with subject %s of the target at level %s: %s; replay into another "+
			"topic, or set that subject's compatibility to NONE", p.to, rules.Name, conflict)
	}
	if conflict == "" && !c.extending[p.to] { // a version may refer to an earlier one
		c.extending[p.to] = true
		defer delete(c.extending, p.to)
		for _, version := range missing {
			if _, err := c.plan(ctx, p.Route, version, p.to); err != nil {
				return nil, err
			}
		}
	}
	if at := indexOf(c.target.subjects[p.to], p.schema); at >= 0 {
		return c.target.subjects[p.to][at], nil
	}
	return c.plan(ctx, p.Route, p.schema, asideSubject(p.to, p.schema))
}

// asideSubject names a subject for one schema. It has no further hyphen, so that it stays a subject of its topic.
func asideSubject(subject string, e *entry) string {
	return fmt.Sprintf("%s%s%.4x", subject, asideMark, sha256.Sum256([]byte(e.print)))
}

const asideMark = ".copy_"

// newestRun returns the last versions of a history, as far back as the level allows them in one subject.
func (l level) newestRun(history []*entry) []*entry {
	start := 0
	for i := range history {
		if l.conflict(history[i], history[start:i]) != "" {
			start = i
		}
	}
	return history[start:]
}

// plan appends a schema of the source to a subject of the target, after its references, unless the subject has it.
func (c *Copier) plan(ctx context.Context, route Route, e *entry, subject string) (*entry, error) {
	have, err := c.target.versions(ctx, subject)
	if err != nil {
		return nil, err
	}
	if at := indexOf(have, e); at >= 0 {
		return have[at], nil
	}
	planned := *e
	planned.Stored = Stored{Subject: subject, Type: e.Type, Text: e.Text, References: slices.Clone(e.References)}
	_, name := subjectname.Split(e.Subject)
	for _, reference := range e.References {
		from := subjectname.Qualify(strings.TrimSuffix(e.Subject, name), reference.Subject)
		used, err := c.from(route).read(ctx, VersionPath(from, reference.Version)+"?deleted=true", from)
		if err == nil {
			used, err = c.place(ctx, placement{route, used, from, route.rename(from), true})
		}
		if err != nil {
			return nil, fmt.Errorf("reference %s: %w", reference.Name, err)
		}
		planned.uses = append(planned.uses, used)
	}
	c.target.subjects[subject], c.pending = append(c.target.subjects[subject], &planned), append(c.pending, &planned)
	return &planned, nil
}

// Pending describes the schemas that Check has found the target to lack, with one text for each subject.
func (c *Copier) Pending() (texts []string) {
	var subjects []string
	counts := map[string]int{}
	for _, e := range c.pending {
		counts[e.Subject]++
		if counts[e.Subject] == 1 {
			subjects = append(subjects, e.Subject)
		}
	}
	for _, subject := range subjects {
		text := fmt.Sprintf("%s under subject %s", human.Count(counts[subject], "schema"), subject)
		if main, _, aside := strings.Cut(subject, asideMark); aside {
			text += ", so that the latest version of " + main + " stays the latest"
		}
		texts = append(texts, text)
	}
	return texts
}

// Register registers the pending schemas. Calling it again after a failure is safe.
func (c *Copier) Register(ctx context.Context) error {
	for ; len(c.pending) > 0; c.pending = c.pending[1:] {
		e := c.pending[0]
		for i, used := range e.uses {
			e.References[i].Subject, e.References[i].Version = used.Subject, used.Version
		}
		request, path, stored := *e, SubjectPath(e.Subject), Stored{}
		request.Subject = ""
		err := c.target.Do(ctx, http.MethodPost, path+"/versions", &request, &stored)
		if err == nil && stored.Version == 0 { // some registries return only the id
			err = c.target.Do(ctx, http.MethodPost, path, &request, &stored)
		}
		if err != nil {
			return fmt.Errorf("register a schema under subject %s of the target: %w", e.Subject, err)
		}
		e.ID, e.GUID, e.Version = stored.ID, stored.GUID, stored.Version
	}
	return nil
}
