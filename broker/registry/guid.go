package registry

import (
	"cmp"
	"crypto/md5"
	"encoding/json"
	"maps"
	"slices"
	"unicode/utf16"
)

// metadata holds the fields of a schema's metadata that Confluent's registry defines.
type metadata struct {
	Tags       map[string][]string
	Properties map[string]string
	Sensitive  []string
}

type ruleSet struct {
	MigrationRules, DomainRules, EncodingRules []rule
	EnableAt                                   string
}

type rule struct {
	Name, Doc, Kind, Mode, Type string
	Tags                        []string
	Params                      map[string]string
	Expr, OnSuccess, OnFailure  string
	Disabled                    bool
}

func (r *ruleSet) all() []rule {
	return slices.Concat(r.MigrationRules, r.DomainRules, r.EncodingRules)
}

// decodeObject decodes a JSON object, and skips fields of an unexpected type. It returns nil for null or empty input.
func decodeObject[T any](text json.RawMessage) (object *T) {
	if len(text) > 0 {
		_ = json.Unmarshal(text, &object)
	}
	return object
}

// confluentGUID returns the GUID that Confluent's registry derives from a schema. Produced records may identify their
// schema by it.
func (s *Schema) confluentGUID() string {
	const present = 1
	data := s.appendDefinition(nil)
	if m := decodeObject[metadata](s.Metadata); m != nil {
		data = append(data, present)
		for _, path := range javaSorted(slices.Collect(maps.Keys(m.Tags))) {
			data = appendAll(append(data, path...), javaSorted(m.Tags[path])...)
		}
		data = appendAll(appendPairs(data, m.Properties), javaSorted(m.Sensitive)...)
	}
	if rules := decodeObject[ruleSet](s.RuleSet); rules != nil {
		data = append(data, present)
		for _, r := range rules.all() {
			data = appendAll(data, r.Name, r.Doc, cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD"), r.Type)
			data = appendPairs(appendAll(data, javaSorted(r.Tags)...), r.Params)
			data = appendAll(data, r.Expr, r.OnSuccess, r.OnFailure)
			if r.Disabled {
				data = append(data, present)
			}
		}
		data = append(data, rules.EnableAt...)
	}
	return digest(md5.Sum(data)).guid()
}

func appendAll(data []byte, texts ...string) []byte {
	for _, text := range texts {
		data = append(data, text...)
	}
	return data
}

func appendPairs(data []byte, pairs map[string]string) []byte {
	for _, name := range javaSorted(slices.Collect(maps.Keys(pairs))) {
		data = appendAll(data, name, pairs[name])
	}
	return data
}

// javaSorted sorts texts in place by UTF-16 code units and removes duplicates, like a Java TreeSet.
func javaSorted(texts []string) []string {
	slices.SortFunc(texts, func(a, b string) int {
		return slices.Compare(utf16.Encode([]rune(a)), utf16.Encode([]rune(b)))
	})
	return slices.Compact(texts)
}

// guids returns all GUIDs by which produced records may refer to a version: v.guid, the legacy GUID that is derived
// from the digest sum and, if the version has metadata or rules, the GUID that Confluent's registry derives.
func (v *Version) guids(sum digest) []string {
	guids := []string{v.guid, sum.guid()}
	if v.Metadata != nil || v.RuleSet != nil {
		guids = append(guids, v.confluentGUID())
	}
	if guids[1] == v.guid {
		guids[1] = v.guid // share the string's memory
	}
	slices.Sort(guids)
	return slices.Compact(guids)
}

// GUIDs returns all GUIDs that resolve to the version.
func (v *Version) GUIDs() []string { return v.guids(v.digest()) }
