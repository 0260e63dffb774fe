package iceberg

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The Iceberg table properties that control file deletion.
const (
	PropertyGC               = "gc.enabled"
	PropertyDeleteVersions   = "write.metadata.delete-after-commit.enabled"
	PropertyPreviousVersions = "write.metadata.previous-versions-max"
	PropertyMaxSnapshotAge   = "history.expire.max-snapshot-age-ms"
	PropertyMinSnapshots     = "history.expire.min-snapshots-to-keep"
)

// allVersions, as a number of metadata versions to keep or list, means no limit.
const allVersions = math.MaxInt32

// disables reports whether a property is set and not true, which Iceberg's Java library reads as false.
func (m *Metadata) disables(name string) bool {
	value, set := m.Properties[name]
	return set && !strings.EqualFold(value, "true")
}

// SharesFiles reports whether gc.enabled is false. Other tables may then use this table's files, so committed files
// must not be deleted.
func (m *Metadata) SharesFiles() bool { return m.disables(PropertyGC) }

// previousVersions returns how many previous metadata files a Directory lists in the metadata log, and how many it
// keeps in storage.
func (m *Metadata) previousVersions() (listed, kept int) {
	text, set := m.Properties[PropertyPreviousVersions]
	n, err := strconv.ParseInt(text, 10, 32)
	listed = max(int(n), keptVersions)
	if set && err != nil || m.SharesFiles() || m.disables(PropertyDeleteVersions) {
		return listed, allVersions
	}
	return listed, listed
}

// WithProperties sets table properties, removes those whose value is empty, and returns the updated table. It does not
// contact the catalog if table already has these values.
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
