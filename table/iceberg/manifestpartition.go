package iceberg

import (
	"fmt"
	"math"
	"math/big"
	"slices"
	"time"
)

// typedSpec is a partition spec with its resolved transforms, which are needed to write manifests.
type typedSpec struct {
	*Spec
	transforms []Transform // one for each partition field
}

// decimalSize returns the size in bytes of an Avro fixed that holds a decimal of the given precision.
func decimalSize(precision int) int {
	return int(math.Ceil((float64(precision)*(math.Ln10/math.Ln2) + 1) / 8))
}

// avroType returns the Avro schema of the record that holds a file's partition values.
func (s typedSpec) avroType() string {
	var fields []string
	for i, f := range s.Fields {
		result := s.transforms[i].result
		kind := map[string]string{
			Boolean: avroBoolean, Int: avroInt, Long: avroLong, String: avroString, Binary: avroBytes, Date: avroDate,
			Time:        `{"type":"long","logicalType":"time-micros"}`,
			Timestamp:   `{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":false}`,
			TimestampTZ: `{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":true}`,
			UUID:        fmt.Sprintf(`{"type":"fixed","name":"uuid_%d","size":16,"logicalType":"uuid"}`, f.FieldID),
		}[result]
		if precision, scale, is := ParseDecimal(result); is {
			kind = fmt.Sprintf(`{"type":"fixed","name":"decimal_%d","size":%d,"logicalType":"decimal","precision":%d,`+
				`"scale":%d}`, f.FieldID, decimalSize(precision), precision, scale)
		}
		fields = append(fields, avroOptional(f.FieldID, avroName(f.Name), kind))
	}
	return avroRecord("r102", fields...)
}

// encode returns a file's partition values as an Avro record, using physical rather than logical types.
func (s typedSpec) encode(f *DataFile) (map[string]any, error) {
	values, record := f.Values.Split(), map[string]any{}
	if len(values) != len(s.Fields) {
		return nil, fmt.Errorf("%s has %d partition values, but spec %d has %d fields", f.Path, len(values), s.ID,
			len(s.Fields))
	}
	for i, v := range values {
		var value any
		switch result := s.transforms[i].result; {
		case v.Kind == NullKind:
		case result == Boolean:
			value = v.Number != 0
		case v.Kind == NumberKind:
			value = v.Number
		case result == String:
			value = string(v.Bytes)
		default:
			value = v.Bytes
			if precision, _, is := ParseDecimal(result); is {
				value = complementOf(v.unscaled(), max(decimalSize(precision), len(v.Bytes)))
			}
		}
		record[avroName(s.Fields[i].Name)] = value
	}
	return record, nil
}

// decodeTuple converts an Avro record of partition values to a Tuple. The record's fields must be in the order of the
// partition spec.
func decodeTuple(r record) Tuple {
	var tuple []byte
	for _, field := range r.shape.fields {
		name, _ := field["name"].(string)
		tuple = decodeValue(r.values[name], field["type"], r.shape).Append(tuple)
	}
	return Tuple(tuple)
}

// decodeValue converts a decoded Avro value to a Value. The Avro library returns logical types as time.Time, big.Rat
// and the like, which are converted back to their physical form.
func decodeValue(value, avroType any, record *shape) Value {
	switch value := value.(type) {
	case bool:
		if value {
			return NumberValue(1)
		}
		return NumberValue(0)
	case float32:
		return NumberValue(int64(math.Float64bits(float64(value))))
	case float64:
		return NumberValue(int64(math.Float64bits(value)))
	case string:
		return BytesValue([]byte(value))
	case []byte:
		return BytesValue(value)
	case [16]byte:
		return BytesValue(value[:])
	case time.Duration:
		return NumberValue(value.Microseconds())
	case time.Time:
		if record.definition(avroType)["logicalType"] != Date {
			return NumberValue(value.UnixMicro())
		}
	case *big.Rat:
		scale, _ := record.definition(avroType)["scale"].(float64)
		n := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)
		return unscaledValue(n.Quo(n.Mul(n, value.Num()), value.Denom()))
	}
	if n, is := number(value); is {
		return NumberValue(n)
	}
	return Value{}
}

// definition returns the JSON object that defines avroType, looking through a union with null. A named type is resolved
// among the record's fields.
func (s *shape) definition(avroType any) map[string]any {
	notNull := func(kind any) any {
		union, _ := kind.([]any)
		for _, branch := range union {
			if branch != "null" {
				return branch
			}
		}
		return kind
	}
	object, _ := notNull(avroType).(map[string]any)
	if name, isName := notNull(avroType).(string); isName {
		for _, field := range s.fields {
			if other, _ := notNull(field["type"]).(map[string]any); other["name"] == name {
				return other
			}
		}
	}
	return object
}

func (s typedSpec) hasUUID() bool {
	return slices.ContainsFunc(s.transforms, func(t Transform) bool { return t.result == UUID })
}

// uuidSigns returns the sign bits of both halves of each UUID in a partition. Iceberg's Java library compares the
// halves as signed numbers, and other libraries as unsigned. A manifest's bounds are valid in both orders only if all
// its UUIDs have the same sign bits.
func (s typedSpec) uuidSigns(partition Tuple) string {
	if !s.hasUUID() {
		return ""
	}
	signs := make([]byte, len(s.transforms))
	for i, v := range partition.Split() {
		if i < len(signs) && s.transforms[i].result == UUID && len(v.Bytes) == 16 {
			signs[i] = v.Bytes[0]&0x80 | v.Bytes[8]>>7
		}
	}
	return string(signs)
}

// summarize returns the value range of each partition field. The entries must have been encoded without error, and must
// have the same uuidSigns.
func (s typedSpec) summarize(entries []entry) []PartitionSummary {
	present := make([][]Value, len(s.Fields))
	for _, e := range entries {
		for i, v := range e.file.Values.Split() {
			if v.Kind != NullKind {
				present[i] = append(present[i], v)
			}
		}
	}
	summaries := []PartitionSummary{}
	for i, values := range present {
		result, compare := s.transforms[i].result, Value.compare
		if _, _, is := ParseDecimal(result); is {
			compare = func(a, b Value) int { return a.unscaled().Cmp(b.unscaled()) }
		}
		summary := PartitionSummary{ContainsNull: len(values) < len(entries), ContainsNaN: new(false)}
		if len(values) > 0 {
			summary.Lower = new(slices.MinFunc(values, compare).bound(result))
			summary.Upper = new(slices.MaxFunc(values, compare).bound(result))
		}
		summaries = append(summaries, summary)
	}
	return summaries
}

// bound serializes v as a lower or upper bound of the Iceberg type kind.
func (v Value) bound(kind string) []byte {
	switch {
	case v.Kind == BytesKind:
		return v.Bytes
	case kind == Boolean:
		return []byte{byte(v.Number)}
	case kind == Int || kind == Date:
		return IntBound(int32(v.Number))
	}
	return LongBound(v.Number)
}
