package datafile

import (
	"fmt"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/parquetfile"
)

// Describe returns the manifest entry of a data file. The caller sets its partition.
func Describe(stats parquetfile.Stats, path string, size int64) iceberg.DataFile {
	file := iceberg.DataFile{
		Path: path, Rows: stats.Rows, Size: size, ValueCounts: map[int]int64{}, NullCounts: map[int]int64{},
		NaNCounts: stats.NaNs, Lower: map[int][]byte{}, Upper: map[int][]byte{},
	}
	for _, c := range stats.Columns {
		file.ValueCounts[c.ID], file.NullCounts[c.ID] = c.Values, c.Nulls
		if c.Lower != nil && c.Upper != nil {
			file.Lower[c.ID], file.Upper[c.ID] = c.Lower, c.Upper
		}
	}
	return file
}

// Fields returns the Iceberg fields for a schema. JSON becomes a string.
func Fields(schema columns.Schema) []iceberg.Field {
	var fields []iceberg.Field
	for _, c := range schema {
		fields = append(fields, iceberg.Field{
			ID: c.ID, Name: c.Name, Required: c.Required || c.NotNull, Type: TypeOf(&c), Children: Fields(c.Children),
		})
	}
	return fields
}

// TypeOf returns Iceberg's name for the type of a column.
func TypeOf(column *columns.Column) string {
	switch column.Type {
	case columns.JSON:
		return iceberg.String
	case columns.Timestamp:
		return iceberg.TimestampTZ
	case columns.LocalTimestamp:
		return iceberg.Timestamp
	case columns.Decimal:
		return iceberg.Decimal(column.Precision, column.Scale)
	}
	return string(column.Type)
}

// Columns converts the fields of an Iceberg schema to columns, each with its Field set to its name. It fails for a type
// that firn cannot write, such as fixed.
func Columns(fields []iceberg.Field) (schema columns.Schema, err error) {
	for _, f := range fields {
		c := columns.Column{ID: f.ID, Name: f.Name, Field: f.Name, Required: f.Required, Type: columns.Type(f.Type)}
		switch f.Type {
		case iceberg.Boolean, iceberg.Int, iceberg.Long, iceberg.Float, iceberg.Double, iceberg.Date, iceberg.Time,
			iceberg.String, iceberg.Binary, iceberg.UUID, iceberg.Struct, iceberg.List, iceberg.Map:
		case iceberg.TimestampTZ:
			c.Type = columns.Timestamp
		case iceberg.Timestamp:
			c.Type = columns.LocalTimestamp
		default:
			var ok bool
			c.Type = columns.Decimal
			c.Precision, c.Scale, ok = iceberg.ParseDecimal(f.Type)
			if !ok || c.Scale < 0 || c.Precision < max(c.Scale, 1) || c.Precision > columns.MaxPrecision {
				return nil, fmt.Errorf("the table's column %s has the type %s, which firn cannot write", f.Name, f.Type)
			}
		}
		if c.Children, err = Columns(f.Children); err != nil {
			return nil, err
		}
		schema = append(schema, c)
	}
	return schema, nil
}
