package registry

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/invariant"
)

// marshal encodes a value without escaping HTML, as other registries write their records.
func marshal(value any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	invariant.Check(err == nil, "failed to encode a record of the schema registry: %v", err)
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}

// merge combines JSON metadata objects or rule sets, with later layers overriding earlier ones. The result has sorted
// keys and no null members at the top level, so that equal objects have equal bytes. An empty result is nil.
func merge(layers ...json.RawMessage) json.RawMessage {
	var merged map[string]any
	for _, layer := range layers {
		if len(layer) == 0 {
			continue
		}
		var object map[string]any
		decoder := json.NewDecoder(bytes.NewReader(layer))
		decoder.UseNumber()
		if decoder.Decode(&object) == nil {
			merged = mergeObjects(merged, object)
		}
	}
	if len(merged) == 0 {
		return nil
	}
	return marshal(merged)
}

func mergeObjects(into, from map[string]any) map[string]any {
	if into == nil {
		into = map[string]any{}
	}
	for name, value := range from {
		switch value := value.(type) {
		case nil:
		case map[string]any:
			if old, ok := into[name].(map[string]any); ok {
				maps.Copy(old, value)
			} else {
				into[name] = value
			}
		case []any:
			old, _ := into[name].([]any)
			into[name] = mergeLists(old, value)
		default:
			into[name] = value
		}
	}
	return into
}

// mergeLists returns old followed by added, omitting the elements of old whose names occur in added. An element is a
// string, which is its own name, or a rule object.
func mergeLists(old, added []any) []any {
	nameOf := func(element any) string {
		if rule, ok := element.(map[string]any); ok {
			element = rule["name"]
		}
		name, _ := element.(string)
		return name
	}
	names := map[string]bool{}
	for _, element := range added {
		names[nameOf(element)] = true
	}
	return slices.Insert(added, 0, slices.DeleteFunc(old, func(element any) bool { return names[nameOf(element)] })...)
}

// isObject reports whether valid JSON is an object, null or absent.
func isObject(text json.RawMessage) bool { return len(text) == 0 || text[0] == '{' || text[0] == 'n' }

// Property returns a property in the schema's metadata, or "".
func (s *Schema) Property(name string) string { return s.Properties()[name] }

// Properties parses the schema's metadata, and returns its properties.
func (s *Schema) Properties() map[string]string {
	var metadata struct{ Properties map[string]string }
	_ = json.Unmarshal(s.Metadata, &metadata) // metadata of another shape has no properties
	return metadata.Properties
}
