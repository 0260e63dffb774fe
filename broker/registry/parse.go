package registry

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema/format"
)

const (
	// largeBytes is the size of a schema with its references above which it waits for its turn to be parsed.
	largeBytes = 128 << 10
	// maxLargeParses bounds the memory of parsers, which need many times the size of their input.
	maxLargeParses = 2
)

// Parse parses a stored schema with its references.
func (s *State) Parse(schema *Schema) (*format.Schema, error) {
	return s.parse(schema, format.ParseStored)
}

type parser func(kind, text string, references []format.Reference) (*format.Schema, error)

func (s *State) parse(schema *Schema, parse parser) (*format.Schema, error) {
	references, err := s.resolve(nil, schema.References, map[string]bool{})
	if err != nil {
		return nil, Errorf(InvalidSchema, "Invalid schema: %v", err)
	}
	size := len(schema.Text)
	for _, reference := range references {
		size += len(reference.Text)
	}
	if size > largeBytes {
		s.largeParses <- struct{}{}
		defer func() { <-s.largeParses }()
	}
	parsed, err := parse(schema.Type, schema.Text, references)
	if err != nil {
		return nil, Errorf(InvalidSchema, "Invalid schema: %v", err)
	}
	return parsed, nil
}

// resolve appends the texts of references, each after those that it depends on. The first use of a name wins.
func (s *State) resolve(into []format.Reference, references []Reference, seen map[string]bool) (
	[]format.Reference, error,
) {
	for _, ref := range references {
		if seen[ref.Name] {
			continue
		}
		if seen[ref.Name] = true; len(seen) > format.MaxReferences {
			return nil, fmt.Errorf("it has more than %d direct and indirect references", format.MaxReferences)
		}
		v, err := s.Version(ref.Subject, ref.Version, true)
		if err != nil {
			return nil, fmt.Errorf("version %d of the referenced subject %q does not exist", ref.Version, ref.Subject)
		}
		if into, err = s.resolve(into, v.References, seen); err != nil {
			return nil, err
		}
		into = append(into, format.Reference{Name: ref.Name, Text: v.Text})
	}
	return into, nil
}

// candidate is the schema of a request in the form in which it would be stored.
type candidate struct {
	Schema
	parsed     *format.Schema
	normalized bool
	textSum    [sha256.Size]byte
}

// prepare validates the schema of a request and prints it anew. lax accepts what another registry may have stored,
// and references to soft-deleted versions.
func (s *State) prepare(subject string, schema Schema, normalize, lax bool) (*candidate, error) {
	switch {
	case !isObject(schema.Metadata) || !isObject(schema.RuleSet):
		return nil, Errorf(InvalidSchema, "Invalid schema: metadata and ruleSet must be JSON objects")
	case len(schema.References) > format.MaxReferences:
		return nil, Errorf(InvalidSchema, "Invalid schema: it has more than %d references", format.MaxReferences)
	}
	c := &candidate{Schema: Schema{
		Type: cmp.Or(schema.Type, format.Avro), Text: schema.Text, Metadata: merge(schema.Metadata),
		RuleSet: merge(schema.RuleSet),
	}}
	for _, ref := range schema.References {
		v, err := s.Version(ref.Subject, ref.Version, lax && ref.Version != Latest)
		if err != nil {
			return nil, Errorf(InvalidSchema, "Invalid schema: version %d of the referenced subject %q does not exist",
				ref.Version, ref.Subject)
		}
		if v.Type != c.Type && !lax {
			return nil, Errorf(InvalidSchema, "Invalid schema: the referenced subject %q has the type %s, not %.20s",
				ref.Subject, v.Type, c.Type)
		}
		c.References = append(c.References, Reference{ref.Name, ref.Subject, v.Number})
	}
	parse := format.Parse
	if lax {
		parse = format.ParseStored
	}
	var err error
	if c.parsed, err = s.parse(&c.Schema, parse); err != nil && !lax && s.keepsInvalidNames(subject, &c.Schema) {
		c.parsed, err = s.Parse(&c.Schema)
	}
	if err != nil {
		return nil, err
	}
	c.Text = c.parsed.Text()
	c.textSum = sha256.Sum256([]byte(c.Text))
	if always := s.EffectiveConfig(subject).Normalize; normalize || always != nil && *always {
		c.normalize()
	}
	return c, nil
}

func (c *candidate) normalize() {
	c.normalized, c.Text, c.References = true, c.parsed.Normalized(), sortedReferences(c.References)
	c.textSum = sha256.Sum256([]byte(c.Text))
}

// keepsInvalidNames reports whether an Avro schema follows one that only a more lenient registry would have accepted.
// Such a subject could not evolve otherwise, since a compatible version keeps its names.
func (s *State) keepsInvalidNames(subject string, schema *Schema) bool {
	latest, err := s.Version(subject, Latest, false)
	if err != nil || schema.Type != format.Avro || len(schema.Text) > format.MaxSize {
		return false
	}
	_, err = s.parse(&latest.Schema, format.Parse)
	return err != nil
}

func sortedReferences(references []Reference) []Reference {
	return slices.Compact(slices.SortedFunc(slices.Values(references), func(a, b Reference) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Name, b.Name))
	}))
}

// printed has the hashes of a stored text as firn prints it. Another registry may have printed it differently.
type printed struct{ text, normalized [sha256.Size]byte }

// sameDefinition reports whether a version has the type, references and text of a candidate.
func (s *State) sameDefinition(v *Version, c *candidate) bool {
	references := v.References
	if c.normalized {
		references = sortedReferences(references)
	}
	if v.Type != c.Type || !slices.Equal(references, c.References) {
		return false
	}
	if v.Text == c.Text {
		return true
	}
	sums := v.printed.Load()
	if sums == nil {
		parsed, err := s.Parse(&v.Schema)
		if err != nil {
			return false
		}
		sums = &printed{sha256.Sum256([]byte(parsed.Text())), sha256.Sum256([]byte(parsed.Normalized()))}
		v.printed.Store(sums)
	}
	return c.textSum == sums.text || c.normalized && c.textSum == sums.normalized
}

// find returns the newest of some versions that has the candidate's schema, or nil.
func (s *State) find(versions []*Version, c *candidate) *Version {
	for _, v := range slices.Backward(versions) {
		if v.equal(&c.Schema) { // the usual case needs no parsing
			return v
		}
	}
	for _, v := range slices.Backward(versions) {
		if v.sameRules(&c.Schema) && s.sameDefinition(v, c) {
			return v
		}
	}
	return nil
}

// Find returns the version of a subject that has a schema. A schema without metadata and rules also matches a version
// that has them, because serializers do not know them. Without an exact match it compares normalized schemas: Karapace
// stores JSON with sorted keys, and a descriptor has qualified names where its .proto file may not.
func (s *State) Find(subject string, schema Schema, normalize, deleted bool) (*Version, error) {
	versions, err := s.Versions(subject, deleted)
	if err != nil {
		return nil, err
	}
	if schema.Text == "" {
		return nil, Errorf(SchemaNotFound, "Schema not found")
	}
	c, err := s.prepare(subject, schema, normalize, true)
	if err != nil {
		return nil, err
	}
	for ; ; c.normalize() {
		if v := s.find(versions, c); v != nil {
			return v, nil
		}
		for _, v := range slices.Backward(versions) {
			if c.Metadata == nil && c.RuleSet == nil && s.sameDefinition(v, c) {
				return v, nil
			}
		}
		if c.normalized {
			return nil, Errorf(SchemaNotFound, "Schema not found")
		}
	}
}
