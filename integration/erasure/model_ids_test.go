//go:build integration

package erasure

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The formats of records.
const (
	plainJSON = iota
	connectJSON
	avroFormat
	protobufFormat
	formats
)

// idType is a type of ids, with its declaration in each format.
type idType struct {
	name  string
	types [formats]string
	// id returns the id of one of five people, whose ids are as similar as the type allows.
	id func(person int) modelID
}

// modelID is an id as a line of a file, as a constant of an expression, and as the JSON to write in each format.
type modelID struct {
	line, constant string
	written        [formats]string
}

func sameEverywhere(line, constant string) modelID {
	return modelID{line, constant, [formats]string{constant, constant, constant, constant}}
}

func textID(text string) modelID { return sameEverywhere(text, strconv.Quote(text)) }

func inBase64(data []byte) string { return strconv.Quote(base64.StdEncoding.EncodeToString(data)) }

func inLatin1(data []byte) string {
	var text strings.Builder
	for _, b := range data {
		fmt.Fprintf(&text, `\u%04x`, b)
	}
	return `"` + text.String() + `"`
}

func connectType(base, name, more string) string {
	return fmt.Sprintf(`"type":%q,"name":%q%s`, base, name, more)
}

func avroLogical(base, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name)
}

// decimalType has the ids from 4200, with a scale. A variable one has the scale in each value.
func decimalType(scale int, variable bool) idType {
	t := idType{name: fmt.Sprint("decimal with scale ", scale), types: [formats]string{
		"", connectType("bytes", "org.apache.kafka.connect.data.Decimal",
			fmt.Sprintf(`,"parameters":{"scale":"%d","connect.decimal.precision":"20"}`, scale)),
		fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":20,"scale":%d}`, scale), "confluent.type.Decimal",
	}}
	if variable {
		t.name = "variable " + t.name
		t.types[connectJSON] = connectType("struct", "io.debezium.data.VariableScaleDecimal",
			`,"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`)
		t.types[avroFormat] = `{"type":"record","name":"io.debezium.data.VariableScaleDecimal","fields":[` +
			`{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`
	}
	t.id = func(person int) modelID {
		digits, unscaled := fmt.Sprint(4201+person), binary.BigEndian.AppendUint16(nil, uint16(4201+person))
		number := strings.TrimSuffix(digits[:len(digits)-scale]+"."+digits[len(digits)-scale:], ".")
		id := sameEverywhere(number, number)
		id.written[connectJSON] = inBase64(unscaled)
		id.written[protobufFormat] = fmt.Sprintf(`{"value":%s,"precision":20,"scale":%d}`, inBase64(unscaled), scale)
		if variable {
			id.written[connectJSON] = fmt.Sprintf(`{"scale":%d,"value":%s}`, scale, inBase64(unscaled))
			id.written[avroFormat] = fmt.Sprintf(`{"scale":%d,"value":%s}`, scale, inLatin1(unscaled))
		}
		return id
	}
	return t
}

func timeTypes() []idType {
	const debezium = "io.debezium.time."
	start := time.Date(2026, 3, 1, 9, 0, 0, 0, time.UTC)
	return []idType{
		{"date", [formats]string{"", connectType("int32", debezium+"Date", ""), avroLogical("int", "date"), "google.type.Date"},
			func(person int) modelID {
				day := start.AddDate(0, 0, person)
				id := textID(day.Format(time.DateOnly))
				id.written[connectJSON] = fmt.Sprint(day.Unix() / (24 * 60 * 60))
				id.written[protobufFormat] = fmt.Sprintf(`{"year":2026,"month":3,"day":%d}`, day.Day())
				return id
			}},
		{"timestamp", [formats]string{
			"", connectType("int64", debezium+"MicroTimestamp", ""), avroLogical("long", "timestamp-micros"),
			"google.protobuf.Timestamp",
		}, func(person int) modelID {
			moment := start.Add(time.Duration(person) * time.Minute)
			id := textID(moment.Format(time.RFC3339))
			id.line = moment.Add(time.Hour).Format("2006-01-02 15:04") + "+01:00"
			id.constant, id.written[connectJSON] = strconv.Quote(id.line), fmt.Sprint(moment.UnixMicro())
			return id
		}},
		{"time of day", [formats]string{
			"", connectType("int64", debezium+"MicroTime", ""), avroLogical("long", "time-micros"), "google.type.TimeOfDay",
		}, func(person int) modelID {
			id := textID(fmt.Sprintf("09:%02d:00", person))
			id.line = fmt.Sprintf("9:%02d", person)
			id.constant, id.written[connectJSON] = strconv.Quote(id.line), fmt.Sprint((9*60+person)*60_000_000)
			id.written[protobufFormat] = fmt.Sprintf(`{"hours":9,"minutes":%d}`, person)
			return id
		}},
	}
}

func idTypes() []idType {
	texts := [formats]string{"", `"type":"string"`, `"string"`, "string"}
	return append(timeTypes(), decimalType(0, false), decimalType(2, false), decimalType(1, true),
		idType{"long", [formats]string{"", `"type":"int64"`, `"long"`, "int64"}, func(person int) modelID {
			number := fmt.Sprint(int64(1)<<53 + int64(person))
			return sameEverywhere(number, number)
		}},
		idType{"double", [formats]string{"", `"type":"double"`, `"double"`, "double"}, func(person int) modelID {
			return sameEverywhere(fmt.Sprintf("7.%d0", person), fmt.Sprintf("7.%d", person))
		}},
		idType{"text", texts, func(person int) modelID { return textID([]string{"c-7", "C-7", "c-7 é", "c-70", "c-"}[person]) }},
		idType{"digits", texts, func(person int) modelID { return textID([]string{"7", "7.0", "7.00", "07", "7e0"}[person]) }},
		idType{"uuid", [formats]string{
			"", `"type":"string"`, `{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "string",
		}, func(person int) modelID {
			id := textID(fmt.Sprint("ab000000-0000-4000-8000-00000000000", person))
			id.line = strings.ToUpper(id.line)
			return id
		}},
		idType{"bytes", [formats]string{"", `"type":"bytes"`, `"bytes"`, "bytes"}, func(person int) modelID {
			id := textID(fmt.Sprint("user", person))
			id.written[connectJSON], id.written[protobufFormat] = inBase64([]byte(id.line)), inBase64([]byte(id.line))
			return id
		}},
	)
}
