package export

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/upsert"
)

// historyFile stores the upsert.History of a table. It is written before the commit that relies on it.
type historyFile struct {
	ledger Ledger
	key    string
	stored []byte
}

func (t *Table) historyFile() *historyFile {
	key := LedgerDir + "/upserts-" + t.loaded.UUID + ".json"
	return &historyFile{ledger: t.ledger(), key: key, stored: []byte("{}")}
}

func (f *historyFile) read(ctx context.Context) (h upsert.History, err error) {
	if _, err = f.ledger.read(ctx, f.key, &h); err == nil && !h.IsValid() {
		err = fmt.Errorf("%s in the destination is %w", f.key, errDamaged)
	}
	if errors.Is(err, errDamaged) {
		return h, fmt.Errorf("%w: restore it, or delete it to forget earlier schemas and removed keys", err)
	} else if err != nil {
		return h, err
	}
	f.stored, err = json.Marshal(h)
	return h, err
}

// write stores the history, unless it is unchanged. It fails if another run or an erasure has changed the file since it
// was read, which may be hours ago.
func (f *historyFile) write(ctx context.Context, h upsert.History) error {
	text, err := json.Marshal(h)
	if err != nil || bytes.Equal(text, f.stored) {
		return err
	}
	current := *f
	if _, err := current.read(ctx); err != nil {
		return err
	}
	if !bytes.Equal(current.stored, f.stored) && !bytes.Equal(current.stored, text) {
		return fmt.Errorf("%w: another run has changed %s", errStale, f.key)
	}
	if err = f.ledger.write(ctx, f.key, json.RawMessage(text)); err == nil {
		f.stored = text
	}
	return err
}

// forgetRemovals deletes the hashes of removed keys, and the field names of keys, from the upsert history, because they
// may come from an erased key.
func (t *Table) forgetRemovals(ctx context.Context) error {
	file := t.historyFile()
	h, err := file.read(ctx)
	if err != nil {
		return err
	}
	h.ForgetKeys()
	return file.write(ctx, h)
}

// newFields returns the record fields in schema that had no column when the last plan was committed.
func newFields(table *iceberg.Table, schema columns.Schema) (fields []string) {
	for s := range table.Ancestors() {
		at := slices.IndexFunc(table.Schemas, func(then iceberg.Schema) bool {
			return s.SchemaID != nil && then.ID == *s.SchemaID
		})
		if at < 0 || s.Summary[keyFrom] == "" && table.Parent(s) != nil {
			continue
		}
		had := map[string]bool{} // by field name; if a field has several columns, the oldest comes first
		for _, c := range schema {
			had[c.Field] = had[c.Field] || slices.ContainsFunc(table.Schemas[at].Fields, func(f iceberg.Field) bool {
				return f.ID == c.ID || f.Name == c.Name
			})
			if c.Holds == "" && !had[c.Field] {
				fields = append(fields, c.Field)
			}
		}
		break
	}
	return fields
}
