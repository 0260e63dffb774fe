package registry

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/protoschema"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

const (
	// largeBytes is the size of a schema with its references above which parsing it counts against maxLargeParses.
	largeBytes = 128 << 10
	// maxLargeParses limits concurrent parses of large schemas, because a parser needs many times the size of its input in
	// memory.
	maxLargeParses = 2
)

// Parse parses a stored schema with its references.
func (s *State) Parse(schema *Schema) (*format.Schema, error) {
	return s.parse(schema, format.ParseStored)
}

type parser func(kind, text string, references []format.Reference) (*format.Schema, error)

func (s *State) parse(schema *Schema, parse parser) (*format.Schema, error) {
	references, err := s.resolve(nil, schema.targets(), map[string]bool{})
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

// resolve appends the texts of references and their transitive references to into, dependencies first. If a reference
// name occurs more than once, its first use wins.
func (s *State) resolve(into []format.Reference, references []Reference, seen map[string]bool) (
	[]format.Reference, error,
) {
	for _, ref := range references {
		if seen[ref.Name] {
			continue
		}
		seen[ref.Name] = true
		if len(seen) > format.MaxReferences {
			return nil, fmt.Errorf("it has more than %d direct and indirect references", format.MaxReferences)
		}
		v, err := s.Version(ref.Subject, ref.Version, true)
		if err != nil {
			return nil, fmt.Errorf("version %d of the referenced subject %q does not exist", ref.Version, ref.Subject)
		}
		if into, err = s.resolve(into, v.targets(), seen); err != nil {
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

// prepare validates the schema of a request and reformats it for storage. If lax is set, it also accepts schemas that
// only a more lenient registry would have stored, and references to soft-deleted versions.
func (s *State) prepare(subject string, schema Schema, normalize, lax bool) (*candidate, error) {
	switch {
	case !isObject(schema.Metadata) || !isObject(schema.RuleSet):
		return nil, Errorf(InvalidSchema, "Invalid schema: metadata and ruleSet must be JSON objects")
	case len(schema.References) > format.MaxReferences:
		return nil, Errorf(InvalidSchema, "Invalid schema: it has more than %d references", format.MaxReferences)
	}
	if _, err := s.admit(subject, schema, lax); err != nil {
		return nil, err
	}
	c := &candidate{Schema: Schema{
		Type: cmp.Or(schema.Type, format.Avro), Text: schema.Text, Metadata: merge(schema.Metadata),
		RuleSet: merge(schema.RuleSet),
	}}
	c.context, _ = subjectname.Split(subject)
	for _, ref := range schema.References {
		v, err := s.Version(subjectname.Resolve(c.context, ref.Subject), ref.Version, lax && ref.Version != Latest)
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
	if err := s.parseCandidate(subject, c, normalize, lax); err != nil {
		return nil, err
	}
	if always := s.EffectiveConfig(subject).Normalize; normalize || always != nil && *always {
		c.normalize()
	} else {
		c.setText(c.parsed.Text())
	}
	return c, nil
}

func (s *State) parseCandidate(subject string, c *candidate, normalize, lax bool) (err error) {
	parse := format.Parse
	if lax {
		parse = format.ParseStored
	}
	if c.parsed, err = s.parse(&c.Schema, parse); err != nil && !lax && s.keepsInvalidNames(subject, &c.Schema) {
		c.parsed, err = s.Parse(&c.Schema)
	}
	if err != nil || !normalize || c.Type != format.Protobuf || protoschema.IsDescriptor(c.Text) {
		return err
	}
	// Remove the map entry messages. Java's serializer, which sends schemas as text, does not count them in message
	// indexes when it requests normalization. Serializers that send descriptors always count them.
	if c.Text = protoschema.WithoutEntries(c.parsed.Text()); c.Text != c.parsed.Text() {
		c.parsed, err = s.parse(&c.Schema, parse)
	}
	return err
}

func (c *candidate) normalize() {
	c.normalized, c.References = true, sortedReferences(c.References)
	c.setText(c.parsed.Normalized())
}

func (c *candidate) setText(text string) {
	c.Text, c.textSum = text, hash(portable(c.Type, text, c.normalized))
}

// keepsInvalidNames reports whether an Avro schema may be parsed leniently, because the subject's latest version is one
// that only a more lenient registry would have accepted. Such a subject could not evolve otherwise, since a compatible
// version keeps its names.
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

func (c *candidate) sameReferences(v *Version) bool {
	if c.normalized {
		return slices.Equal(sortedReferences(v.targets()), sortedReferences(c.targets()))
	}
	return slices.Equal(v.targets(), c.targets())
}

// sameDefinition reports whether a version has the type, references and text of a candidate.
func (s *State) sameDefinition(v *Version, c *candidate) bool {
	if v.Type != c.Type || !c.sameReferences(v) {
		return false
	}
	if v.Text == c.Text {
		return true
	}
	sums := s.printedOf(v)
	return sums != nil && (c.textSum == sums.text || c.normalized && c.textSum == sums.normalized)
}

// find returns the last of versions that equals the candidate exactly or, failing that, the last that differs only in
// formatting. It returns nil if there is none.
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

// Find returns the version of a subject that matches schema. A schema without metadata and rules also matches a version
// that has them, because serializers do not send them. If there is no exact match, Find compares normalized schemas:
// Karapace stores JSON with sorted keys, and a Protobuf descriptor has qualified names where its .proto file may not.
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
			return s.findOtherForm(versions, c)
		}
	}
}
