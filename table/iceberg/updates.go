package iceberg

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Commit is an atomic change of a table's metadata. Its JSON is that of the REST catalog protocol.
type Commit struct {
	Requirements []Requirement `json:"requirements"`
	Updates      []TableUpdate `json:"updates"`
}

// Values of Requirement.Type.
const (
	AssertUUID         = "assert-table-uuid"
	AssertRef          = "assert-ref-snapshot-id"
	AssertSchema       = "assert-current-schema-id"
	AssertSpec         = "assert-default-spec-id"
	AssertLastColumnID = "assert-last-assigned-field-id"
)

// Requirement is a condition of a commit.
type Requirement struct {
	Type         string   `json:"type"`
	UUID         string   `json:"uuid,omitempty"`
	Ref          string   `json:"ref,omitempty"`
	Snapshot     Expected `json:"snapshot-id,omitzero"`
	SchemaID     *int     `json:"current-schema-id,omitempty"`
	SpecID       *int     `json:"default-spec-id,omitempty"`
	LastColumnID *int     `json:"last-assigned-field-id,omitempty"`
}

// Expected is the JSON of the snapshot id that a ref must have, or null if the ref must not exist.
type Expected string

// MarshalJSON implements json.Marshaler.
func (e Expected) MarshalJSON() ([]byte, error) { return []byte(e), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (e *Expected) UnmarshalJSON(data []byte) error {
	*e = Expected(data)
	return nil
}

func (m *Metadata) expected(name string) Expected {
	if ref, ok := m.Refs[name]; ok {
		return Expected(fmt.Sprint(ref.SnapshotID))
	}
	return "null"
}

// Unchanged returns commit requirements asserting that the table still has the same UUID, and that main and the given
// refs have not moved.
func (m *Metadata) Unchanged(refs ...string) []Requirement {
	list := []Requirement{{Type: AssertUUID, UUID: m.UUID}}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append([]string{Main}, refs...)))) {
		list = append(list, Requirement{Type: AssertRef, Ref: name, Snapshot: m.expected(name)})
	}
	return list
}

// Values of TableUpdate.Action.
const (
	AddSchema        = "add-schema"
	SetCurrentSchema = "set-current-schema"
	AddSnapshot      = "add-snapshot"
	SetRef           = "set-snapshot-ref"
	RemoveSnapshots  = "remove-snapshots"
	SetProperties    = "set-properties"
	RemoveProperties = "remove-properties"
	AddSpec          = "add-spec"
	SetDefaultSpec   = "set-default-spec"
	// replaceSpec replaces the partition spec with the same id. It is not part of the REST protocol, so only a Directory
	// supports it.
	replaceSpec = "replace-spec"
)

var errUnknownUpdate = errors.New("the update is unknown or incomplete")

// lastAdded, as a SchemaID or SpecID, refers to the schema or spec that the same commit has just added.
const lastAdded = -1

// TableUpdate is a step of a commit.
type TableUpdate struct {
	Action       string    `json:"action"`
	Schema       *Schema   `json:"schema,omitempty"`
	LastColumnID int       `json:"last-column-id,omitempty"`
	SchemaID     *int      `json:"schema-id,omitempty"`
	Snapshot     *Snapshot `json:"snapshot,omitempty"`
	RefName      string    `json:"ref-name,omitempty"`
	*Ref
	SnapshotIDs []int64           `json:"snapshot-ids,omitempty"`
	Properties  map[string]string `json:"updates,omitempty"`
	Removals    []string          `json:"removals,omitempty"`
	Spec        *Spec             `json:"spec,omitempty"`
	SpecID      *int              `json:"spec-id,omitempty"`
}

// Apply returns the metadata after a commit. The error is ErrConflict if a requirement does not hold.
func (m *Metadata) Apply(commit Commit) (*Metadata, error) {
	for _, r := range commit.Requirements {
		if !m.meets(r) {
			return nil, fmt.Errorf("%w: requirement %s failed", ErrConflict, r.Type)
		}
	}
	next := *m
	next.Schemas, next.Snapshots = slices.Clip(m.Schemas), slices.Clip(m.Snapshots)
	next.snapshotLog = slices.Clip(m.snapshotLog)
	next.Properties, next.Refs = copyOf(m.Properties), copyOf(m.Refs)
	next.LastUpdatedMs = m.now()
	removed := map[int64]bool{}
	for _, u := range commit.Updates {
		if err := next.apply(u, removed); err != nil {
			return nil, fmt.Errorf("%s: %w", u.Action, err)
		}
	}
	if len(removed) > 0 {
		next.Snapshots = slices.DeleteFunc(slices.Clone(next.Snapshots), func(s *Snapshot) bool { return removed[s.ID] })
		// Drop the snapshot log up to the last removed snapshot, because a gap in it would make time travel queries pick the
		// wrong snapshot.
		for i, entry := range slices.Backward(next.snapshotLog) {
			if removed[entry.SnapshotID] {
				next.snapshotLog = next.snapshotLog[i+1:]
				break
			}
		}
	}
	if err := next.index(); err != nil {
		return nil, err
	}
	return &next, nil
}

// now returns the timestamp for the next metadata version. It is never below LastUpdatedMs, because readers reject
// snapshot and metadata logs that are out of order.
func (m *Metadata) now() int64 { return max(time.Now().UnixMilli(), m.LastUpdatedMs) }

func (m *Metadata) meets(r Requirement) bool {
	switch r.Type {
	case AssertUUID:
		return r.UUID == m.UUID
	case AssertRef:
		return r.Snapshot == m.expected(r.Ref)
	case AssertSchema:
		return r.SchemaID != nil && *r.SchemaID == m.CurrentSchemaID
	case AssertSpec:
		return r.SpecID != nil && *r.SpecID == m.DefaultSpecID
	case AssertLastColumnID:
		return r.LastColumnID != nil && *r.LastColumnID == m.LastColumnID
	}
	return false
}

func (m *Metadata) apply(u TableUpdate, removed map[int64]bool) (err error) {
	switch {
	case u.Action == AddSchema && u.Schema != nil:
		m.Schemas, m.LastColumnID = append(m.Schemas, *u.Schema), max(m.LastColumnID, highestID(u.Schema.Fields))
	case u.Action == SetCurrentSchema && u.SchemaID != nil:
		m.CurrentSchemaID = *u.SchemaID
		if *u.SchemaID == lastAdded {
			m.CurrentSchemaID = m.Schemas[len(m.Schemas)-1].ID
		}
	case u.Action == AddSnapshot && u.Snapshot != nil:
		snapshot := *u.Snapshot
		if snapshot.SequenceNumber <= m.LastSequenceNumber {
			return fmt.Errorf("%w: sequence number %d is already used", ErrConflict, snapshot.SequenceNumber)
		}
		snapshot.raw, err = snapshot.MarshalJSON()
		m.Snapshots, m.LastSequenceNumber = append(m.Snapshots, &snapshot), snapshot.SequenceNumber
		m.LastUpdatedMs = max(m.LastUpdatedMs, snapshot.TimestampMs)
	case u.Action == SetRef && u.Ref != nil:
		m.Refs[u.RefName] = *u.Ref
		if u.RefName == Main {
			m.snapshotLog = append(m.snapshotLog, snapshotLogEntry{TimestampMs: m.LastUpdatedMs, SnapshotID: u.SnapshotID})
		}
	case u.Action == RemoveSnapshots:
		for _, id := range u.SnapshotIDs {
			removed[id] = true
		}
	case u.Action == SetProperties:
		maps.Copy(m.Properties, u.Properties)
	case u.Action == RemoveProperties:
		for _, name := range u.Removals {
			delete(m.Properties, name)
		}
	default:
		return m.applyToSpecs(u)
	}
	return err
}
