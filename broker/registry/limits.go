package registry

import (
	"slices"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

const (
	// maxSchemaMemory limits the estimated memory for parsing a new schema with its references. It is enough for 15,000
	// Avro fields.
	maxSchemaMemory = 96 << 20
	// maxRuleBytes limits the combined size of a request's metadata and rule set. It is enough for a tag on each of 5,000
	// fields.
	maxRuleBytes = 256 << 10
	// maxInheritedBytes limits the metadata and rules that a new version inherits: their size may exceed that of the
	// schema in the request by this many bytes. It also limits the size of a configuration.
	maxInheritedBytes = 64 << 10
	// ruleByteMemory is the most memory, in bytes, that a byte of metadata takes while it is merged.
	ruleByteMemory = 64
)

// footprint estimates the memory needed to parse and check a schema.
type footprint struct {
	parse, check int64 // estimated bytes of memory for parsing, and for the compatibility check
	rules        int   // bytes of metadata and rules
}

func (s *Schema) ruleBytes() int { return len(s.Metadata) + len(s.RuleSet) }

func (s *State) measure(schema *Schema) (f footprint, complete bool) {
	references, err := s.resolve(nil, schema.targets(), map[string]bool{})
	f.rules = schema.ruleBytes()
	if err != nil || format.CheckStoredSize(schema.Text, references) != nil {
		return f, false // the schema will be rejected before it is parsed
	}
	f.parse = format.Memory(schema.Type, schema.Text, references)
	f.check = format.CheckMemory(schema.Type, schema.Text, references)
	return f, true
}

func (s *State) footprintOf(v *Version) footprint {
	if known := v.footprint.Load(); known != nil {
		return *known
	}
	f, complete := s.measure(&v.Schema)
	if complete {
		v.footprint.Store(&f)
	}
	return f
}

// largest returns the maximum of each footprint field over the versions of a subject.
func (s *State) largest(subject string) (most footprint) {
	for _, v := range lookUp(s, s.subjects, subject) {
		f := s.footprintOf(v)
		most = footprint{max(most.parse, f.parse), max(most.check, f.check), max(most.rules, f.rules)}
	}
	return most
}

// VersionMemory estimates the memory of parsing and printing a version.
func (s *State) VersionMemory(v *Version) int64 { return s.footprintOf(v).parse }

// Memory estimates the peak memory of finding, checking or registering a schema under a subject, whose versions are
// parsed one at a time. It returns 0 if admit rejects the schema as too large.
func (s *State) Memory(subject string, schema Schema) int64 {
	own, err := s.admit(subject, schema, true)
	if err != nil {
		return 0
	}
	old, c := s.largest(subject), s.EffectiveConfig(subject)
	if schema.Text == "" { // an empty text means the latest version
		own.parse = old.parse
	}
	return own.parse + old.parse + max(own.check, old.check) + ruleByteMemory*int64(own.rules+old.rules+c.ruleBytes())
}

func (c *Config) ruleBytes() int {
	return len(c.DefaultMetadata) + len(c.OverrideMetadata) + len(c.DefaultRuleSet) + len(c.OverrideRuleSet)
}

// admit returns the footprint of a request's schema, and an error if it exceeds maxRuleBytes or maxSchemaMemory. If lax
// is set, it also accepts up to 1.5 times the footprint of the subject's largest version, so that serializers can still
// look up a schema that was stored before the limits applied.
func (s *State) admit(subject string, schema Schema, lax bool) (footprint, error) {
	schema.context, _ = subjectname.Split(subject)
	schema.References = slices.Clone(schema.References)
	for i, ref := range schema.References { // as in prepare, Latest skips soft-deleted versions
		if v, err := s.Version(subjectname.Resolve(schema.context, ref.Subject), ref.Version, false); err == nil {
			schema.References[i].Version = v.Number
		}
	}
	own, _ := s.measure(&schema)
	var old footprint
	if lax && (own.parse > maxSchemaMemory || own.rules > maxRuleBytes) {
		old = s.largest(subject)
	}
	switch {
	case own.rules > max(maxRuleBytes, old.rules*3/2):
		return own, Errorf(InvalidSchema, "Invalid schema: its metadata and ruleSet have %d bytes; the limit is %d KiB",
			own.rules, maxRuleBytes>>10)
	case own.parse > max(maxSchemaMemory, old.parse*3/2):
		return own, Errorf(InvalidSchema, "Invalid schema: parsing it with its references needs about %d MiB; the limit "+
			"is %d MiB. Remove fields or references", own.parse>>20, maxSchemaMemory>>20)
	}
	return own, nil
}

// checkInherited returns an error if the metadata and rules that c has inherited exceed the size of the request's
// schema, sent, by more than maxInheritedBytes. This keeps small requests from storing copies of large metadata.
func (c *candidate) checkInherited(sent *Schema) error {
	inherited, limit := c.ruleBytes()-sent.ruleBytes(), maxInheritedBytes+len(sent.Text)+sent.ruleBytes()
	if inherited > limit {
		return Errorf(InvalidSchema, "Invalid schema: it would inherit %d bytes of metadata and rules; the limit is %d. "+
			"Send metadata and ruleSet with the schema, or shorten those of the configuration", inherited, limit)
	}
	return nil
}
