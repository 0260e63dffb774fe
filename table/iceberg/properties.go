package iceberg

import (
	"context"
	"maps"
	"slices"
)

// WithProperties returns a version of a table that has some properties, and lacks those whose value is empty. It makes
// no request if the given version is one.
func WithProperties(ctx context.Context, catalog Catalog, table *Table, properties map[string]string) (*Table, error) {
	if table.changeProperties(properties) == nil {
		return table, nil
	}
	return Transact(ctx, catalog, func(t *Table) (*Commit, error) {
		if t.UUID != table.UUID {
			return nil, ErrConflict
		}
		return t.changeProperties(properties), nil
	})
}

func (m *Metadata) changeProperties(properties map[string]string) *Commit {
	set, removed := map[string]string{}, []string(nil)
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if _, has := m.Properties[name]; properties[name] != "" {
			set[name] = properties[name]
		} else if has {
			removed = append(removed, name)
		}
	}
	updates := m.setProperties(set)
	if len(removed) > 0 {
		updates = append(updates, TableUpdate{Action: RemoveProperties, Removals: removed})
	}
	if len(updates) == 0 {
		return nil
	}
	return &Commit{Requirements: []Requirement{{Type: AssertUUID, UUID: m.UUID}}, Updates: updates}
}
