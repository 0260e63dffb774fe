package datafile

import (
	"reflect"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

func TestTheColumnsOfATableConvertBackToItsFields(t *testing.T) {
	fields := []iceberg.Field{{ID: 1, Name: "m", Type: iceberg.Map, Children: []iceberg.Field{
		{ID: 2, Name: "key", Type: iceberg.String, Required: true}, {ID: 3, Name: "value", Type: iceberg.Decimal(20, 2)},
	}}}
	for i, kind := range strings.Fields("timestamp timestamptz time date boolean int long float double string binary uuid") {
		fields = append(fields, iceberg.Field{ID: 4 + i, Name: kind, Type: kind})
	}
	schema, err := Columns(fields)
	if err != nil || !reflect.DeepEqual(Fields(schema), fields) {
		t.Fatalf("%+v, %v", schema, err)
	}
	if schema[1].Type != columns.LocalTimestamp || schema[2].Type != columns.Timestamp {
		t.Errorf("%+v", schema[1:3])
	}
	for _, kind := range []string{"fixed[3]", "decimal(39, 0)", "decimal(0, 0)"} {
		fields[0].Children[1].Type = kind
		if _, err := Columns(fields); err == nil || !strings.Contains(err.Error(), kind) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
