package iceberg

import (
	"encoding/json"
	"fmt"
	"maps"
)

// object holds the members of a JSON object that this package does not interpret, so that it can write them back.
type object map[string]json.RawMessage

// parseObject decodes the members of a JSON object that are named in known into the corresponding pointers, and returns
// the remaining members. A known member that is null counts as absent.
func parseObject(data []byte, known map[string]any) (object, error) {
	var members object
	if err := json.Unmarshal(data, &members); err != nil {
		return nil, err
	}
	for name, into := range known {
		if value, ok := members[name]; ok && string(value) != "null" {
			if err := json.Unmarshal(value, into); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		delete(members, name)
	}
	if len(members) == 0 {
		return nil, nil
	}
	return members, nil
}

// with returns a new map that holds the members of both o and known.
func (o object) with(known map[string]any) map[string]any {
	all := make(map[string]any, len(o)+len(known))
	for name, value := range o {
		all[name] = value
	}
	maps.Copy(all, known)
	return all
}

// orEmpty makes a nil slice encode as [].
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// copyOf returns a copy that is never nil.
func copyOf[K comparable, V any](m map[K]V) map[K]V {
	clone := make(map[K]V, len(m))
	maps.Copy(clone, m)
	return clone
}
