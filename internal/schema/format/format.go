package format

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/schema/avroschema"
	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/jsonschema"
	"github.com/firnlog/firn/internal/schema/protoschema"
)

// The kinds of schemas, as in the registry's schemaType. An empty kind means Avro.
const (
	Avro     = "AVRO"
	Protobuf = "PROTOBUF"
	JSON     = "JSON"
)

const (
	// MaxSize limits the size in bytes of a new schema, both as submitted and as printed, because a schema is stored in
	// one record.
	MaxSize = 1 << 20
	// MaxReferences limits the number of schemas that a schema refers to, directly or indirectly.
	MaxReferences = 200
	// maxTotalSize limits the total size of a new schema and its references, which bounds the time and memory of parsing.
	maxTotalSize = 4 << 20
	// maxStoredSize limits the total size of a stored schema and its references. It exceeds maxTotalSize because
	// normalization or another registry may have made the schema larger.
	maxStoredSize = 16 << 20
)

// Reference is a schema that another one refers to.
type Reference = compat.Reference

// Schema is a parsed schema. It is safe for concurrent use.
type Schema struct {
	kind     string
	text     string
	size     int // bytes of the parsed texts, including references
	avro     *avroschema.Schema
	protobuf *protoschema.Schema
	json     *jsonschema.Schema
}

// Parse parses and validates a schema that is about to be registered. references must include indirect references, with
// dependencies first. A Protobuf schema may be a FileDescriptorProto in base64.
func Parse(kind, text string, references []Reference) (*Schema, error) {
	switch {
	case len(text) > MaxSize:
		return nil, tooLarge("the schema", len(text), MaxSize)
	case len(references) > MaxReferences:
		return nil, fmt.Errorf("the schema has %d references, including indirect ones; the limit is %d",
			len(references), MaxReferences)
	case !utf8.ValidString(text) || strings.ContainsRune(text, 0):
		return nil, errors.New("the schema is not UTF-8 text; convert it from UTF-16 or its other encoding")
	}
	s, err := parse(kind, text, references, true)
	if err == nil && len(s.text) > MaxSize {
		return nil, tooLarge("the formatted schema", len(s.text), MaxSize)
	}
	return s, err
}

// ParseStored is like Parse, but for a schema that a registry has already accepted. It allows larger schemas, and
// tolerates errors that do not prevent decoding.
func ParseStored(kind, text string, references []Reference) (*Schema, error) {
	return parse(kind, text, references, false)
}

func tooLarge(what string, size, limit int) error {
	return fmt.Errorf("%s has %d bytes; the limit is %d MiB", what, size, limit>>20)
}

// CheckStoredSize fails for a schema that is too large for ParseStored.
func CheckStoredSize(text string, references []Reference) error {
	_, err := totalSize(text, references, false)
	return err
}

func totalSize(text string, references []Reference, strict bool) (int, error) {
	size, limit := len(text), maxStoredSize
	if strict {
		limit = maxTotalSize
	}
	for _, reference := range references {
		size += len(reference.Text)
	}
	if size > limit {
		return 0, tooLarge("the schema with its references", size, limit)
	}
	return size, nil
}

func parse(kind, text string, references []Reference, strict bool) (s *Schema, err error) {
	size, err := totalSize(text, references, strict)
	if err != nil {
		return nil, err
	}
	if text = strings.TrimPrefix(text, "\ufeff"); strings.TrimSpace(text) == "" {
		return nil, errors.New("the schema is empty")
	}
	s = &Schema{kind: cmp.Or(kind, Avro), size: size}
	switch s.kind {
	case Avro:
		s.avro, err = avroschema.Parse(text, references, strict)
	case Protobuf:
		s.protobuf, err = protoschema.Parse(text, references, strict)
	case JSON:
		s.json, err = jsonschema.Parse(text, references, strict)
	default:
		err = fmt.Errorf("unknown schema type %q; use AVRO, PROTOBUF or JSON", kind)
	}
	if err != nil {
		return nil, errors.New(compat.Shorten(err.Error()))
	}
	s.text = s.print(false)
	return s, nil
}

func (s *Schema) print(normalize bool) string {
	switch s.kind {
	case Avro:
		return s.avro.Print(normalize)
	case Protobuf:
		return s.protobuf.Print(normalize)
	}
	return s.json.Print(normalize)
}

// Kind returns Avro, Protobuf or JSON.
func (s *Schema) Kind() string { return s.kind }

// Text returns the schema in a canonical layout. The registry identifies schemas by this text, so the layout must never
// change.
func (s *Schema) Text() string { return s.text }

// Normalized is like Text, but sorts the elements whose order is insignificant, and fully qualifies Protobuf type
// names.
func (s *Schema) Normalized() string { return s.print(true) }

// Formatted returns the schema in the given format. "serialized" yields a Protobuf schema as a base64 descriptor, and
// "resolved" yields an Avro schema with its references inlined. In all other cases the result is Text.
func (s *Schema) Formatted(format string) (string, error) {
	switch {
	case s.kind == Protobuf && strings.EqualFold(format, "serialized"):
		return s.protobuf.Serialized()
	case s.kind == Avro && strings.EqualFold(format, "resolved"):
		return s.avro.Resolved(), nil
	}
	return s.text, nil
}

// FieldNames returns the field names of the top-level Avro record, Protobuf messages or JSON object.
func (s *Schema) FieldNames() []string {
	switch s.kind {
	case Avro:
		return s.avro.FieldNames()
	case Protobuf:
		return s.protobuf.FieldNames()
	}
	return s.json.PropertyNames()
}

// Avro returns the codec of an Avro schema, and nil for another kind.
func (s *Schema) Avro() *avro.Schema {
	if s.avro == nil {
		return nil
	}
	return s.avro.Codec()
}

// AvroTree is avroschema.Schema.Tree. The schema must be Avro.
func (s *Schema) AvroTree() (root *avro.SchemaNode, whole bool) { return s.avro.Tree() }

// Protobuf returns the descriptors of a Protobuf schema, and nil for another kind.
func (s *Schema) Protobuf() *protoschema.Schema { return s.protobuf }

// JSON returns the parsed form of a JSON Schema, and nil for another kind of schema.
func (s *Schema) JSON() *jsonschema.Schema { return s.json }

// ValidateJSON returns an error if s is a JSON Schema and value does not match it. For other kinds of schema it returns
// nil.
func (s *Schema) ValidateJSON(value []byte) error {
	if s.json == nil {
		return nil
	}
	return s.json.Validate(value)
}

// Rules select what Check requires.
type Rules struct {
	Backward bool // the candidate must be able to read the old schema's data
	Forward  bool // the old schema must be able to read the candidate's data
	Lenient  bool // a JSON Schema may gain and lose optional properties
	// Cost, if not nil, accumulates the work done. Check adds the size in bytes of the old schema and its references, and
	// the number of steps that it took.
	Cost *int
}

func (r Rules) charge(cost int) {
	if r.Cost != nil {
		*r.Cost += cost
	}
}

// Check returns the reasons why a candidate is incompatible with an old schema, or nil.
func Check(candidate, old *Schema, rules Rules) []string {
	if candidate.kind != old.kind && (rules.Backward || rules.Forward) {
		return []string{fmt.Sprintf("the new schema is %s and the old schema is %s; "+
			"keep the schema type or use another subject", candidate.kind, old.kind)}
	}
	rules.charge(old.size)
	var problems []string
	if rules.Backward {
		problems = check(candidate, old, rules, compat.NewReport(true))
	}
	if rules.Forward {
		for _, problem := range check(old, candidate, rules, compat.NewReport(false)) {
			if !slices.Contains(problems, problem) {
				problems = append(problems, problem)
			}
		}
	}
	return problems
}

func check(reader, writer *Schema, rules Rules, report *compat.Report) []string {
	budget := report.Steps
	switch reader.kind {
	case Avro:
		avroschema.Check(reader.avro, writer.avro, report)
	case Protobuf:
		protoschema.Check(reader.protobuf, writer.protobuf, report)
	default:
		jsonschema.Check(reader.json, writer.json, rules.Lenient, report)
	}
	rules.charge(budget - report.Steps)
	return report.Problems()
}
