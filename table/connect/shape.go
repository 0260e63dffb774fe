package connect

import (
	"strings"

	"github.com/firnlog/firn/table/columns"
)

// Shape describes the top-level fields of a row or key schema. Events with the same schema share one *Shape.
type Shape struct{ Fields []Field }

// Field is a column of a source table.
type Field struct {
	Column   columns.Column // the field's name and declared type
	Required bool
	Default  []byte // the default value as JSON in the form that columns.Rows reads, or nil
}

// Initial returns the value that existing source rows received when the column was added; nil means null. known is
// false for a required column without a default, and for the zero values that Debezium reports for computed defaults
// such as now() or gen_random_uuid().
func (f *Field) Initial() (value []byte, known bool) {
	text := string(f.Default)
	if text == "" || text == "null" {
		return nil, !f.Required
	}
	computed := text == `"00000000-0000-0000-0000-000000000000"`
	switch f.Column.Type {
	case columns.Date, columns.TimeOfDay, columns.Timestamp, columns.LocalTimestamp:
		computed = strings.Trim(strings.TrimPrefix(text, `"1970-01-01`), `"T0:.Z`) == ""
	}
	if computed {
		return nil, false
	}
	return f.Default, true
}

// MayBeSerial reports whether the field is NOT NULL DEFAULT 0, which is how a PostgreSQL serial column appears.
func (f *Field) MayBeSerial() bool {
	return f.Required && string(f.Default) == "0" && (f.Column.Type == columns.Int || f.Column.Type == columns.Long)
}

// Shape returns the top-level fields of a resolved schema, or nil if s is nil. The result is cached.
func (s *Schema) Shape() *Shape {
	if s == nil {
		return nil
	}
	if s.shape == nil {
		s.shape = &Shape{}
		declared := s.declared()
		for i := 0; declared.Type == columns.Struct && i < len(s.Fields); i++ {
			described := s.Fields[i]
			field := Field{Column: declared.Children[i], Required: string(described.Optional) == "false"}
			if len(described.Default) > 0 {
				field.Default = described.appendPlain(nil, described.Default)
			}
			s.shape.Fields = append(s.shape.Fields, field)
		}
	}
	return s.shape
}
