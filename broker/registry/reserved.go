package registry

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// reservedProperty is the metadata property that lists the names that a schema's top-level fields must not have.
const reservedProperty = "confluent:reserved"

func (s *Schema) reservedNames() map[string]bool {
	names := map[string]bool{}
	for name := range strings.SplitSeq(s.Property(reservedProperty), ",") {
		if name = strings.TrimSpace(name); name != "" {
			names[name] = true
		}
	}
	return names
}

// reservedConflicts implements the validateFields setting. It returns a reason if the candidate uses a reserved field
// name, or no longer reserves a name that the latest version reserves. Otherwise it returns nil.
func reservedConflicts(c *candidate, versions []*Version) []string {
	reserved := c.reservedNames()
	for _, name := range c.parsed.FieldNames() {
		if reserved[name] {
			return []string{fmt.Sprintf("the schema conflicts with the reserved field %.200s of %s; rename the field",
				name, reservedProperty)}
		}
	}
	if len(versions) == 0 {
		return nil
	}
	latest := versions[len(versions)-1]
	for _, name := range slices.Sorted(maps.Keys(latest.reservedNames())) {
		if !reserved[name] {
			return []string{fmt.Sprintf("version %d: reserved field %.200s removed from %s; keep it there",
				latest.Number, name, reservedProperty)}
		}
	}
	return nil
}
