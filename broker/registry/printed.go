package registry

import (
	"crypto/sha256"
	"slices"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/protoschema"
)

// printed holds the hashes of a stored schema after firn has parsed and reprinted it. They allow comparing schemas that
// another registry formatted differently.
type printed struct {
	text, normalized [sha256.Size]byte
	unindexed        [sha256.Size]byte // hash of the normalized Protobuf text, ignoring message indexes
}

// portable returns a Protobuf schema in a form that protoc accepts. Other schema types are unchanged.
func portable(kind, text string, normalized bool) string {
	if kind != format.Protobuf {
		return text
	}
	return protoschema.Portable(text, normalized)
}

func hash(text string) [sha256.Size]byte { return sha256.Sum256([]byte(text)) }

// printedOf returns the hashes of a version's printed forms, and caches them. It returns nil if the version does not
// parse.
func (s *State) printedOf(v *Version) *printed {
	if sums := v.printed.Load(); sums != nil {
		return sums
	}
	parsed, err := s.Parse(&v.Schema)
	if err != nil {
		return nil
	}
	normalized := portable(v.Type, parsed.Normalized(), true)
	sums := &printed{text: hash(portable(v.Type, parsed.Text(), false)), normalized: hash(normalized)}
	if v.Type == format.Protobuf {
		sums.unindexed = hash(protoschema.WithoutPlaceholders(normalized))
	}
	v.printed.Store(sums)
	return sums
}

// ServedAsStored reports whether the stored text can be sent to clients as is, without State.Served having to parse and
// rewrite it.
func (s *Schema) ServedAsStored() bool {
	return s.Type != format.Protobuf || protoschema.IsPortable(s.Text)
}

// ServedBefore returns the text that State.Served has cached for the version, or nil. Nothing is cached if
// ServedAsStored is true.
func (v *Version) ServedBefore() *string { return v.served.Load() }

// Served returns the text of a version to send to clients. It is the stored text, except that a Protobuf schema that
// protoc may reject is rewritten, provided that it parses.
func (s *State) Served(v *Version) string {
	if text := v.served.Load(); text != nil {
		return *text
	}
	if v.ServedAsStored() {
		return v.Text
	}
	text := v.Text
	if parsed, err := s.Parse(&v.Schema); err == nil {
		text = portable(v.Type, parsed.Text(), false)
	}
	v.served.Store(&text)
	return text
}

// findOtherForm finds a version that equals a normalized Protobuf candidate, but was registered as a .proto file while
// the candidate is a descriptor, or the reverse. The two forms number their nested messages differently, so a version
// does not match if a message index could select the wrong message.
func (s *State) findOtherForm(versions []*Version, c *candidate) (*Version, error) {
	notFound := Errorf(SchemaNotFound, "Schema not found")
	if c.Type != format.Protobuf {
		return nil, notFound
	}
	wanted := hash(protoschema.WithoutPlaceholders(portable(c.Type, c.Text, true)))
	for _, v := range slices.Backward(versions) {
		if !c.sameReferences(v) || (c.Metadata != nil || c.RuleSet != nil) && !v.sameRules(&c.Schema) {
			continue
		}
		if sums := s.printedOf(v); sums == nil || sums.unindexed != wanted {
			continue
		}
		if stored, err := s.Parse(&v.Schema); err == nil && !stored.Protobuf().Confuses(c.parsed.Protobuf()) {
			return v, nil
		}
		notFound = Errorf(SchemaNotFound, "Schema not found: version %d has the same messages, but other indexes for those "+
			"that are nested after a map. Register this schema, or set use.latest.version if no record has such a type.",
			v.Number)
	}
	return nil, notFound
}
