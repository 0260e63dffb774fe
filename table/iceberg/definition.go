package iceberg

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"time"
)

// Definition describes a new table.
type Definition struct {
	Fields     []Field // their ids are ignored
	Partitions []PartitionTerm
	Properties map[string]string
	LowerCase  bool // convert the column names to lower case
}

// Layout returns the new table's initial schema and partition spec. A catalog may assign different ids when it creates
// the table.
func (d Definition) Layout() (Schema, Spec, error) {
	e := evolution{lowerCase: d.LowerCase}
	schema := Schema{Fields: e.fresh(d.Fields)}
	alignSpellings(schema.Fields, 0)
	spec, err := newSpec(&schema, d.Partitions, firstPartitionID-1)
	return schema, spec, err
}

// NewMetadata returns the initial metadata of a new table at location.
func NewMetadata(location string, d Definition) (*Metadata, error) {
	schema, spec, err := d.Layout()
	if err != nil {
		return nil, err
	}
	m := &Metadata{
		UUID: NewUUID(), Location: location, LastUpdatedMs: time.Now().UnixMilli(), LastColumnID: highestID(schema.Fields),
		Schemas: []Schema{schema}, Specs: []Spec{spec}, Properties: copyOf(d.Properties), Refs: map[string]Ref{},
		unknown: object{
			keyLastPartitionID:      fmt.Append(nil, firstPartitionID-1+len(spec.Fields)),
			"default-sort-order-id": []byte("0"),
			"sort-orders":           []byte(`[{"order-id":0,"fields":[]}]`),
		},
	}
	if m.rawSpecs, err = json.Marshal(m.Specs); err != nil {
		return nil, err
	}
	return m, m.index()
}

// NewUUID returns a random UUID, such as for the name of a file.
func NewUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // it never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// newSnapshotID returns a random positive number.
func newSnapshotID() int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return max(1, int64(binary.BigEndian.Uint64(b[:])>>1))
}
