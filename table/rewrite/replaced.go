package rewrite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/iceberg"
)

// KeyReplaced is the table property that stores Replaced as JSON.
const KeyReplaced = "firn.replaced"

// ErrInexact means that a stored value cannot be converted exactly to its column's new type.
var ErrInexact = errors.New("a stored value does not fit the new type exactly")

// Replaced records the columns that a type change has replaced with new field ids. It is needed to convert old data
// files after a rollback, which brings those files back but does not revert the schema or the properties.
type Replaced struct {
	// Sequence is the sequence number of the last replacement. Older files need to be rewritten.
	Sequence int64 `json:"sequence"`
	// Former maps the id of a current column to the column that it replaced.
	Former map[int]*columns.Column `json:"former"`
}

// ReplacedIn parses the table's KeyReplaced property. It returns the zero value if the property is not set.
func ReplacedIn(table *iceberg.Table) (r Replaced, err error) {
	if text := table.Properties[KeyReplaced]; text != "" {
		if err := json.Unmarshal([]byte(text), &r); err != nil {
			return r, fmt.Errorf("the table's property %s is corrupt: %w", KeyReplaced, err)
		}
	}
	return r, nil
}

// Has reports whether the column with an id has been replaced.
func (r Replaced) Has(id int) bool {
	for _, former := range r.Former {
		for ; former != nil; former = former.Former {
			if former.ID == id {
				return true
			}
		}
	}
	return false
}

// Replace calls iceberg.Table.Replace to change the types of columns; each element of wider gives a column's id and its
// new type. It also records the old columns in the result's KeyReplaced property, so that a Rewriter converts their
// values.
func Replace(table *iceberg.Table, wider ...columns.Column) (next *iceberg.Table, ids map[int]int, err error) {
	replaced, err := ReplacedIn(table)
	if err != nil {
		return nil, nil, err
	}
	replaced.Sequence = table.LastSequenceNumber + 1
	if replaced.Former == nil {
		replaced.Former = map[int]*columns.Column{}
	}
	types := map[int]string{}
	for i := range wider {
		types[wider[i].ID] = datafile.TypeOf(&wider[i])
	}
	next, ids = table.Replace(types)
	for old, id := range ids {
		former, err := datafile.Columns([]iceberg.Field{*table.Schema().ByID(old)})
		if err != nil {
			return nil, nil, err
		}
		former[0].Field, former[0].Former, replaced.Former[id] = "", replaced.Former[old], &former[0]
		delete(replaced.Former, old)
	}
	text, err := json.Marshal(replaced)
	next.Properties[KeyReplaced] = string(text)
	return next, ids, err
}

// columnsOf returns the current columns of a table, with Former set on each column that has replaced an older one.
func columnsOf(table *iceberg.Table) (columns.Schema, error) {
	schema, err := datafile.Columns(table.Schema().Fields)
	if err != nil {
		return nil, err
	}
	replaced, err := ReplacedIn(table)
	for _, place := range schema.Places() {
		place.Former = replaced.Former[place.ID]
	}
	return schema, err
}

// CheckExact returns ErrInexact if any undeleted value of a column in the data files cannot be converted exactly to a
// new type. wider gives the column's id and the new type. Only that column is decoded.
func CheckExact(ctx context.Context, table *iceberg.Table, wider columns.Column, data []iceberg.DataFile,
	deletes map[string][]iceberg.DataFile,
) error {
	next, ids, err := Replace(table, wider)
	if err != nil {
		return err
	}
	schema, err := columnsOf(next)
	if err != nil {
		return err
	}
	places, rows := schema.Places(), columns.NewRows(schema, "")
	at := places[slices.IndexFunc(places, func(p columns.Place) bool { return p.ID == ids[wider.ID] })]
	return eachInput(ctx, table, data, schema, deletedBy(table, deletes), func(in input) error {
		return in.eachRow(ctx, func(row int64) error {
			if len(rows.Leaves[at.First].Cells) >= lotRows {
				rows.Reset()
			}
			return in.Read(row, at.First, at.End, rows)
		})
	})
}
