package iceberg

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
)

const (
	formatVersion = 2
	// Main is the branch that readers see by default, and the only one that firn writes.
	Main = "main"
	// firstPartitionID is the id of a table's first partition field.
	firstPartitionID = 1000
)

// Metadata is one version of a table. It must not be modified: Apply returns the next version.
type Metadata struct {
	UUID               string
	Location           string
	LastSequenceNumber int64
	LastUpdatedMs      int64
	LastColumnID       int
	CurrentSchemaID    int
	Schemas            []Schema
	DefaultSpecID      int
	Specs              []Spec
	Properties         map[string]string
	Snapshots          []*Snapshot
	Refs               map[string]Ref

	snapshotLog []snapshotLogEntry
	metadataLog []metadataLogEntry
	rawSpecs    json.RawMessage // the JSON of Specs, which is written back as it was read unless a spec changes
	unknown     object
	byID        map[int64]*Snapshot
}

// Spec says how a table is partitioned.
type Spec struct {
	ID     int              `json:"spec-id"`
	Fields []PartitionField `json:"fields"`
}

// PartitionField is a field of a partition spec: a transform applied to a source column.
type PartitionField struct {
	SourceID  int    `json:"source-id"`
	FieldID   int    `json:"field-id"`
	Name      string `json:"name"`
	Transform string `json:"transform"`
}

// Ref is a branch or a tag.
type Ref struct {
	SnapshotID         int64  `json:"snapshot-id"`
	Type               string `json:"type"`
	MinSnapshotsToKeep int    `json:"min-snapshots-to-keep,omitempty"`
	MaxSnapshotAgeMs   int64  `json:"max-snapshot-age-ms,omitempty"`
	MaxRefAgeMs        int64  `json:"max-ref-age-ms,omitempty"`
}

// Values of Ref.Type.
const (
	Branch = "branch"
	Tag    = "tag"
)

type snapshotLogEntry struct {
	TimestampMs int64 `json:"timestamp-ms"`
	SnapshotID  int64 `json:"snapshot-id"`
}

type metadataLogEntry struct {
	TimestampMs int64  `json:"timestamp-ms"`
	File        string `json:"metadata-file"`
}

// Snapshot is the state of a table's rows after a commit.
type Snapshot struct {
	ID             int64             `json:"snapshot-id"`
	ParentID       *int64            `json:"parent-snapshot-id,omitempty"`
	SequenceNumber int64             `json:"sequence-number"`
	TimestampMs    int64             `json:"timestamp-ms"`
	ManifestList   string            `json:"manifest-list"`
	Summary        map[string]string `json:"summary"`
	SchemaID       *int              `json:"schema-id,omitempty"`

	raw []byte // the original JSON, which is written back unchanged
}

type plainSnapshot Snapshot

// MarshalJSON implements json.Marshaler.
func (s *Snapshot) MarshalJSON() ([]byte, error) {
	if s.raw != nil {
		return s.raw, nil
	}
	return json.Marshal((*plainSnapshot)(s))
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Snapshot) UnmarshalJSON(data []byte) error {
	s.raw = slices.Clone(data)
	return json.Unmarshal(data, (*plainSnapshot)(s))
}

// ByFirn reports whether this package wrote the snapshot.
func (s *Snapshot) ByFirn() bool { return s.Summary[summaryEngine] == engineName }

// Size returns the size of the metadata as compact JSON.
func (m *Metadata) Size() int {
	data, _ := json.Marshal(m) // it cannot fail
	return len(data)
}

// Schema returns the current schema.
func (m *Metadata) Schema() *Schema {
	for i := range m.Schemas {
		if m.Schemas[i].ID == m.CurrentSchemaID {
			return &m.Schemas[i]
		}
	}
	return nil
}

// Spec returns a partition spec, or nil.
func (m *Metadata) Spec(id int) *Spec {
	for i := range m.Specs {
		if m.Specs[i].ID == id {
			return &m.Specs[i]
		}
	}
	return nil
}

// Snapshot returns the snapshot with the given id, or nil if there is none.
func (m *Metadata) Snapshot(id int64) *Snapshot { return m.byID[id] }

// Current returns the snapshot of the main branch, or nil if there is none.
func (m *Metadata) Current() *Snapshot {
	if ref, ok := m.Refs[Main]; ok {
		return m.byID[ref.SnapshotID]
	}
	return nil
}

// Parent returns the parent of s, or nil if s has no parent or the parent has expired.
func (m *Metadata) Parent(s *Snapshot) *Snapshot {
	if s.ParentID == nil {
		return nil
	}
	return m.byID[*s.ParentID]
}

// Ancestors yields the current snapshot and its ancestors, newest first, until it reaches an expired one.
func (m *Metadata) Ancestors() iter.Seq[*Snapshot] { return m.AncestorsOf(m.Current()) }

// AncestorsOf yields newest and then its ancestors, until it reaches an expired one.
func (m *Metadata) AncestorsOf(newest *Snapshot) iter.Seq[*Snapshot] {
	return func(yield func(*Snapshot) bool) {
		s := newest
		for left := len(m.Snapshots); left > 0 && s != nil && yield(s); left-- { // corrupt metadata may have a cycle
			s = m.Parent(s)
		}
	}
}

// UnmarshalJSON implements json.Unmarshaler. It accepts only format version 2.
func (m *Metadata) UnmarshalJSON(data []byte) (err error) {
	*m = Metadata{}
	version, current := 0, int64(-1)
	m.unknown, err = parseObject(data, map[string]any{
		"format-version": &version, "table-uuid": &m.UUID, "location": &m.Location,
		"last-sequence-number": &m.LastSequenceNumber, "last-updated-ms": &m.LastUpdatedMs,
		"last-column-id": &m.LastColumnID, "current-schema-id": &m.CurrentSchemaID, "schemas": &m.Schemas,
		"default-spec-id": &m.DefaultSpecID, "partition-specs": &m.rawSpecs, "properties": &m.Properties,
		"current-snapshot-id": &current, "snapshots": &m.Snapshots, "refs": &m.Refs,
		"snapshot-log": &m.snapshotLog, "metadata-log": &m.metadataLog,
	})
	if err != nil {
		return err
	}
	if version != formatVersion {
		return fmt.Errorf("the table has format version %d, but firn writes only version %d", version, formatVersion)
	}
	if err := json.Unmarshal(m.rawSpecs, &m.Specs); err != nil {
		return fmt.Errorf("partition-specs: %w", err)
	}
	m.Properties, m.Refs = copyOf(m.Properties), copyOf(m.Refs)
	if _, ok := m.Refs[Main]; !ok && current != -1 {
		m.Refs[Main] = Ref{SnapshotID: current, Type: Branch}
	}
	return m.index()
}

// index fills byID, and checks the references that the accessors rely on.
func (m *Metadata) index() error {
	m.byID = make(map[int64]*Snapshot, len(m.Snapshots))
	for _, s := range m.Snapshots {
		if s == nil || m.byID[s.ID] != nil {
			return errors.New("a snapshot is null or listed twice")
		}
		m.byID[s.ID] = s
	}
	for name, ref := range m.Refs {
		if m.byID[ref.SnapshotID] == nil {
			return fmt.Errorf("%s %q refers to the missing snapshot %d", ref.Type, name, ref.SnapshotID)
		}
	}
	if m.UUID == "" || m.Location == "" || m.Schema() == nil || m.Spec(m.DefaultSpecID) == nil {
		return errors.New("the table's UUID, location, current schema or default partition spec is missing")
	}
	return nil
}

// MarshalJSON implements json.Marshaler.
func (m *Metadata) MarshalJSON() ([]byte, error) {
	known := map[string]any{
		"format-version": formatVersion, "table-uuid": m.UUID, "location": m.Location,
		"last-sequence-number": m.LastSequenceNumber, "last-updated-ms": m.LastUpdatedMs,
		"last-column-id": m.LastColumnID, "current-schema-id": m.CurrentSchemaID, "schemas": m.Schemas,
		"default-spec-id": m.DefaultSpecID, "partition-specs": m.rawSpecs, "properties": m.Properties,
		"current-snapshot-id": -1, "refs": m.Refs,
		"snapshot-log": orEmpty(m.snapshotLog), "metadata-log": orEmpty(m.metadataLog),
	}
	if current := m.Current(); current != nil {
		known["current-snapshot-id"] = current.ID
	}
	data, err := json.Marshal(m.unknown.with(known))
	if err != nil {
		return nil, err
	}
	// The snapshots are most of the document. Appending their raw JSON is much faster than json.Marshal, which would
	// validate it again.
	size := 0
	for _, s := range m.Snapshots {
		size += len(s.raw) + 1
	}
	data = append(slices.Grow(data[:len(data)-1], size+32), `,"snapshots":[`...)
	for i, s := range m.Snapshots {
		raw, err := s.MarshalJSON()
		if err != nil {
			return nil, err
		}
		if i > 0 {
			data = append(data, ',')
		}
		data = append(data, raw...)
	}
	return append(data, "]}"...), nil
}
