package typed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// maxKeyFields limits the fields of a Protobuf key that are compared across schema versions, because nested and
// recursive messages can expand to very many.
const maxKeyFields = 1000

// compareKeyVersions learns from the versions of a key's schema which decoded keys are the same, once for each Avro
// record and Protobuf message.
func (d *Decoder) compareKeyVersions(key *usedType) error {
	name := cmp.Or(string(key.name), key.schema.record)
	if d.options.KeySubject == "" || key.message == nil && (key.avro == nil || key.wrapped || d.options.Debezium) ||
		d.key.compared[name] {
		return nil
	}
	versions, err := d.keyVersions(key)
	if key.avro != nil && errors.Is(err, schema.ErrForbidden) { // listing the versions of Avro keys is optional
		versions, err = []*root{key.root}, nil
	}
	if err != nil {
		return err
	}
	if d.key.compared == nil {
		k := &d.key
		k.compared, k.zeros, k.names, k.named = map[string]bool{}, map[string]bool{}, connect.KeyNames{}, map[string]bool{}
	}
	d.key.compared[name] = true
	d.learnKeyNames(key.root, versions)
	if key.message != nil {
		d.learnKeyZeros(versions)
	}
	return nil
}

// keyVersions returns the versions of a key's type, oldest first. The key's own comes first if no subject lists it.
func (d *Decoder) keyVersions(key *usedType) (roots []*root, _ error) {
	subjects, err := d.schemas.source.Subjects(d.ctx, key.id)
	if err != nil && !errors.Is(err, schema.ErrNotFound) {
		return nil, fmt.Errorf("read its subjects from the registry: %w", err)
	}
	if slices.Contains(subjects, d.options.KeySubject) {
		subjects = []string{d.options.KeySubject}
	}
	listed := false
	for _, subject := range subjects {
		versions, err := (&Sample{decoder: d}).versions(subject, max(maxVersions/len(subjects), 1))
		if err != nil {
			return nil, fmt.Errorf("read the versions of %s from the registry: %w", subject, err)
		}
		for _, version := range versions {
			if (version.protobuf == nil) != (key.message == nil) {
				continue
			}
			if r := version.like(key.root); r != nil && r.json == nil {
				roots, listed = append(roots, r), listed || version.identity == key.schema.identity
			}
		}
	}
	if !listed {
		roots = slices.Insert(roots, 0, key.root)
	}
	return roots, nil
}

// learnKeyZeros finds the fields that only some versions of a Protobuf key's message have, and records their zero
// values for connect.Event.KeyZeros. Protobuf does not encode zeros, so a key with a zero in such a field has the same
// payload under each version, and must count as the same key.
func (d *Decoder) learnKeyZeros(versions []*root) {
	counts := map[string]int{}
	for _, version := range versions {
		countZeros(version.message, "", nil, counts)
	}
	for zero, count := range counts {
		if count < len(versions) {
			d.key.zeros[zero] = true
		}
	}
}

// countZeros increments counts for each field that has a default value in an empty message m, descending into nested
// messages. The map key is the field's path followed by that value as JSON.
func countZeros(m *protoMessage, path string, parents []*protoMessage, counts map[string]int) {
	var empty reader
	if m.convert != nil || slices.Contains(parents, m) || len(counts) > maxKeyFields || empty.readProtobuf(m, nil) != nil {
		return
	}
	for i, f := range m.fields {
		name := columns.AppendString([]byte(path), []byte(m.source.Members[i].Name))
		if at := int(empty.Data[0].Bits) + i; empty.Data[at].Type != nil {
			counts[string(empty.AppendJSON(name, at))]++
		} else if f.message != nil {
			counts[string(name)]++ // count the nested message too, so that maxKeyFields limits the recursion
			countZeros(f.message, string(name), append(parents, m), counts)
		}
	}
}
