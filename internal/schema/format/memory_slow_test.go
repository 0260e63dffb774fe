//go:build integration

package format

import (
	"testing"
)

func FuzzAvroCost(f *testing.F) {
	fuzzCost(f, Avro, `{"type":"record","name":"R","fields":[{"name":"z","type":"int"}]}`, avroShapes())
}

func FuzzJSONCost(f *testing.F) { fuzzCost(f, JSON, oneProperty, jsonShapes()) }

func FuzzProtobufCost(f *testing.F) {
	fuzzCost(f, Protobuf, `syntax="proto3";message M{int32 a=1;}`, protobufShapes())
}
