package typed

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
)

// maxKeyFields limits the fields of a Protobuf key that are compared across schema versions, because nested and
// recursive messages can expand to very many.
const maxKeyFields = 1000

// learnKeyZeros finds the fields that only some versions of a Protobuf key's message have, and records their zero
// values for connect.Event.KeyZeros. Protobuf does not encode zeros, so a key with a zero in such a field has the same
// payload under each version, and must count as the same key.
func (d *Decoder) learnKeyZeros(key *usedType) error {
	if key.message == nil || d.options.KeySubject == "" || d.key.compared[key.name] {
		return nil
	}
	subjects, err := d.schemas.source.Subjects(d.ctx, key.id)
	if err != nil && !errors.Is(err, schema.ErrNotFound) {
		return fmt.Errorf("read its subjects from the registry: %w", err)
	}
	if slices.Contains(subjects, d.options.KeySubject) {
		subjects = []string{d.options.KeySubject}
	}
	counts, total := map[string]int{}, 0
	for _, subject := range subjects {
		versions, err := (&Sample{decoder: d}).versions(subject, max(maxVersions/len(subjects), 1))
		if err != nil {
			return fmt.Errorf("read the versions of %s from the registry: %w", subject, err)
		}
		for _, version := range append(versions, key.schema) {
			if r := version.like(key.root); r != nil && r.message != nil {
				total++
				countZeros(r.message, "", nil, counts)
			}
		}
	}
	if d.key.compared == nil {
		d.key.compared, d.key.zeros = messageSet{}, map[string]bool{}
	}
	d.key.compared[key.name] = true
	for zero, count := range counts {
		if count < total {
			d.key.zeros[zero] = true
		}
	}
	return nil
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
