package where

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/schema"
)

// evolution is a registry with one subject, and records of the topic t. A schema's id is its version.
type evolution struct {
	t       *testing.T
	subject string
	stored  []schema.Stored
	records []*kgo.Record
	deleted bool  // the subject is soft-deleted
	failure error // of requests about subjects
	mayRead func(string) bool
}

func (h *evolution) Schema(_ context.Context, id schema.ID) (schema.Stored, error) {
	return h.stored[id.Number-1], nil
}

func (h *evolution) Subjects(context.Context, schema.ID) ([]string, error) {
	return strings.Fields(h.subject), nil
}

func (h *evolution) Versions(_ context.Context, subject string) (versions []int, _ error) {
	for i := 0; i < len(h.stored) && subject == h.subject; i++ {
		versions = append(versions, i+1)
	}
	return versions, h.failure
}

func (h *evolution) Version(_ context.Context, _ string, version int) (schema.Stored, error) {
	if version == schema.Latest {
		version = len(h.stored)
		if h.deleted {
			return schema.Stored{}, schema.ErrNotFound
		}
	}
	return h.stored[version-1], h.failure
}

func newEvolution(t *testing.T) *evolution { return &evolution{t: t, subject: "t-value"} }

func (h *evolution) avro(fields string, values ...string) *evolution {
	return h.add("AVRO", `{"type":"record","name":"R","fields":[`+fields+`]}`, values)
}

func (h *evolution) protobuf(text string, values ...string) *evolution {
	if !strings.HasPrefix(text, "syntax") {
		text = `syntax = "proto3"; ` + text
	}
	return h.add("PROTOBUF", text, values)
}

func (h *evolution) add(kind, text string, values []string) *evolution {
	h.stored = append(h.stored, schema.Stored{Type: kind, Text: text})
	parsed, err := schema.Load(h.t.Context(), h, h.stored[len(h.stored)-1])
	must(h.t, err)
	encoder, err := schema.NewEncoder(schema.ID{Number: int32(len(h.stored))}, parsed, "")
	must(h.t, err)
	for _, value := range values {
		data, err := encoder.EncodeJSON([]byte(value))
		must(h.t, err)
		h.records = append(h.records, &kgo.Record{Topic: "t", Offset: int64(len(h.records)), Key: data, Value: data})
	}
	return h
}

func (h *evolution) options() Options {
	registry := schema.New(h)
	return Options{Decode: func(_ string, frame schema.Frame) (schema.Decoded, error) {
		frame.MayRead = h.mayRead
		return registry.Decode(h.t.Context(), frame)
	}}
}

// selected returns the offsets of the matches, and the problems.
func (h *evolution) selected(e *Evaluator) (found string) {
	for _, record := range h.records {
		matches, err := e.Match(record)
		must(h.t, err)
		if matches {
			found += fmt.Sprint(record.Offset)
		}
	}
	return found + strings.Join(e.Problems(), "\n")
}

func (h *evolution) expect(offsets map[string]string) *evolution {
	h.t.Helper()
	for expression, want := range offsets {
		got := h.selected(compiled(h.t, expression, h.options()))
		if got != want && (!strings.Contains(want, " ") || !strings.Contains(got, want)) {
			h.t.Errorf("%s: %q, want %q", expression, got, want)
		}
	}
	return h
}

func (h *evolution) expectFields(list string, want ...string) {
	h.t.Helper()
	e := New(h.options())
	must(h.t, e.SetFields(list))
	for i, line := range want {
		if got, err := e.JSONOutput()(nil, nil, h.records[i]); err != nil || string(got) != line+"\n" {
			h.t.Errorf("got %s, %v\nwant %s", got, err, line)
		}
	}
}

func renamedCard(t *testing.T) *evolution {
	return newEvolution(t).avro(`{"name":"card","type":"string"},{"name":"tags","type":{"type":"map","values":"int"}}`,
		`{"card":"a","tags":{}}`).
		avro(`{"name":"pan","type":"string","aliases":["card"]},{"name":"tags","type":{"type":"map","values":"int"}}`,
			`{"pan":"a","tags":{"x":1}}`)
}

func TestAvroIsFilteredAsTheNewestSchemaReadsIt(t *testing.T) {
	newEvolution(t).avro(`{"name":"card","type":"string"},{"name":"n","type":"int"},{"name":"gone","type":"int"},
		{"name":"state","type":{"type":"enum","name":"E","symbols":["OTHER","OLD"]}},{"name":"changed","type":"string"},
		{"name":"items","type":{"type":"array","items":{"type":"record","name":"I","fields":[{"name":"code","type":"string"}]}}}`,
		`{"card":"a","n":7,"gone":1,"state":"OLD","changed":"x","items":[{"code":"s"}]}`).
		avro(`{"name":"pan","type":"string","aliases":["card"]},{"name":"n","type":["null","double"]},
		{"name":"state","type":{"type":"enum","name":"E","symbols":["OTHER"],"default":"OTHER"}},{"name":"changed","type":"int"},
		{"name":"currency","type":"string","default":"USD"},{"name":"day","type":{"type":"int","logicalType":"date"},"default":1},
		{"name":"items","type":{"type":"array","items":{"type":"record","name":"I","fields":[
			{"name":"sku","type":"string","aliases":["code"]},{"name":"count","type":["double","int"],"default":1}]}}}`,
			`{"pan":"a","n":7,"state":"OTHER","changed":1,"currency":"EUR","items":[{"sku":"s","count":2}]}`).
		expect(map[string]string{
			`pan == "a"`: "01", `card == "a"`: "01", `"card" in record.value && "pan" in record.value`: "01", `gone == 1`: "0",
			`record.key.pan == "a"`: "01", `currency == "USD" && has(currency)`: "0", `day == "1970-01-02"`: "01", `n / 2 == 3.5`: "01",
			`state == "OTHER"`: "01", `items.exists(i, i.sku == "s" && i.code == "s")`: "01", `items[0].count / 2 == 0.5`: "0",
			`items == [{"sku": "s", "count": 1}]`: "0", `changed == 1`: "1type error in 1 record", `pen == "a"`: "did you mean pan?",
		}).
		expectFields("pan,card,currency,items", `{"pan":"a","card":"a","currency":"USD","items":[{"sku":"s","count":1.0}]}`)
}

func TestAnotherRecordTypeInTheSubjectGivesNoDefaults(t *testing.T) {
	newEvolution(t).avro(`{"name":"a","type":"int"}`, `{"a":1}`).
		add("AVRO", `{"type":"record","name":"Other","fields":[{"name":"b","type":"int","default":1}]}`, []string{`{}`}).
		protobuf(`message R { int32 c = 1; }`, `{"c":1}`).
		expect(map[string]string{`a == 1`: "0", `b == 1`: "1", `c == 1`: "2"})
	newEvolution(t).avro(`{"name":"a","type":"int"}`, `{"a":1}`).
		add("AVRO", `{"type":"record","name":"Other","fields":[{"name":"b","type":"int","default":1}]}`, []string{`{}`}).
		expect(map[string]string{`b == 1`: "1"})
}

func TestProtobufIsFilteredByNumberAndWithTheRulesOfPresence(t *testing.T) {
	newEvolution(t).protobuf(`message M { string card = 1; string coupon = 2; repeated string gifts = 3; int32 gone = 4;
		repeated I items = 5; optional int32 n = 6; map<string, int32> by = 7; int32 changed = 8; } message I { int32 count = 1; }`,
		`{"card":"a","gone":1,"items":[{}],"n":0,"changed":1}`, `{"coupon":"c","gifts":["g"],"items":[{"count":1}],"by":{"k":0}}`).
		protobuf(`message M { string pan = 1; string coupon = 2; repeated string gifts = 3; repeated J items = 5;
		optional int32 n = 6; map<string, int32> by = 7; string changed = 8; bool added = 9; } message J { int32 units = 1; }`,
			`{"pan":"a","added":true}`).
		expect(map[string]string{
			`pan == "a"`: "02", `card == "a"`: "0", `gone == 1`: "0", `!added`: "01", `has(added)`: "2",
			`has(coupon)`: "1", `coupon == ""`: "02", `coupon != null`: "012", `has(gifts)`: "1", `size(gifts) == 0`: "02",
			`has(n)`: "0", `has(by)`: "1", `has(by.k)`: "1", `has(items[0].units)`: "1", `has(record.value)`: "012",
			`items.exists(i, has(i.units) && has(i.count))`: "1", `items.exists(i, i.units == 0 && !has(i["units"]))`: "0",
			`changed == ""`: "12type error in 1 record",
		}).
		expectFields("pan,coupon,items", `{"pan":"a","coupon":"","items":[{"units":0}]}`)
	newEvolution(t).protobuf(`syntax = "proto2"; message M { optional int32 id = 1; }`, `{}`).
		protobuf(`syntax = "proto2"; message M { optional string currency = 2 [default = "USD"]; }`, `{"currency":"USD"}`).
		expect(map[string]string{`currency == "USD"`: "01", `has(currency)`: "1"})
}

func TestLogicalTypesHaveTheirMeaning(t *testing.T) {
	newEvolution(t).avro(`{"name":"day","type":{"type":"int","connect.name":"io.debezium.time.Date"}},
		{"name":"at","type":{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}},
		{"name":"iso","type":{"type":"string","connect.name":"io.debezium.time.IsoDate"}},
		{"name":"clock","type":{"type":"int","logicalType":"time-millis"}},{"name":"data","type":"bytes"},
		{"name":"whole","type":{"type":"bytes","logicalType":"decimal","precision":20,"scale":0}},
		{"name":"cents","type":{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}},
		{"name":"any","type":{"type":"record","name":"io.debezium.data.VariableScaleDecimal","fields":[
			{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}}`,
		`{"day":1,"at":1500000,"iso":"2026-03-01Z","clock":3600000,"data":"aÿ","whole":7,"cents":"d","any":{"scale":1,"value":"d"}}`,
		`{"day":0,"at":0,"iso":"","clock":0,"data":"é\"","whole":9007199254740993,"cents":"","any":{"scale":0,"value":""}}`).
		expect(map[string]string{
			`day == "1970-01-02" && at > "1970-01-01T00:00:01Z" && iso == "2026-03-01" && clock == "01:00:00"`: "0",
			`whole / 2 == 3.5 && cents == 1 && any == 10`:                                                      "0", `whole == 9007199254740993 && whole != 9007199254740992`: "1",
			`data == b"a\xff" && data == "aÿ" && size(data) == 2`: "0", `data in ["x", "é\""]`: "1", `data == ""`: "",
		}).
		expectFields("whole,record.value", `{"whole":7,"record.value":{"day":"1970-01-02","at":"1970-01-01T00:00:01.5",`+
			`"iso":"2026-03-01","clock":"01:00:00","data":"a\u00ff","whole":7,"cents":1.00,"any":10.0}}`)
	newEvolution(t).protobuf(`import "google/protobuf/duration.proto"; import "google/type/date.proto";
		import "google/type/timeofday.proto"; import "confluent/type/decimal.proto"; message M { google.protobuf.Duration took = 1;
		google.type.Date day = 2; google.type.TimeOfDay clock = 3; confluent.type.Decimal price = 4; bytes data = 5; }`,
		`{"took":"90s","day":{"year":2026,"month":3,"day":1},"clock":{"hours":9},"price":{"value":"ZA==","scale":1},"data":"YWJj"}`,
		`{"took":"600s"}`, `{"took":"0.5s"}`).
		expect(map[string]string{
			`took > "120s"`: "1", `duration(took) > duration("2m")`: "1", `took in ["1m30s", "500ms"]`: "02", `took in ["10m"]`: "1",
			`day > "2026-02-28" && clock < "10:00" && price == 10`: "0", `data in ["abc"]`: "0", `data in ["YWJj"]`: "0",
			`clock > "8:30" && clock >= "9:00" && clock <= "9:00" && clock == "09:00" && clock in ["9:00"]`: "0",
			`clock > "9am"`: `write a time of day as "9:00"`,
			`data == "abc" && data == "YWJj" && data == b"abc" && string(data).contains("b")`: "0",
		}).
		expectFields("took,day,price,data", `{"took":"90s","day":"2026-03-01","price":10.0,"data":"YWJj"}`)
}

func TestAChangedUnitKeepsTheMeaningOfOlderValues(t *testing.T) {
	newEvolution(t).avro(`{"name":"at","type":"long"}`, `{"at":1000000}`).
		avro(`{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`, `{"at":1000}`).
		avro(`{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}`, `{"at":1000000}`).
		expect(map[string]string{`at == "1970-01-01T00:00:01Z"`: "012"})
}

func TestTheSubjectIsChosenByTheTopic(t *testing.T) {
	for subjects, want := range map[string]string{
		"t-value u-value": "01", "u-value t-R": "01", "R u-value": "01", "original-value": "01", "u-value v-value": "1", "": "1",
	} {
		h := renamedCard(t)
		h.subject = subjects
		h.expect(map[string]string{`pan == "a"`: want})
	}
	h := renamedCard(t)
	h.deleted = true
	h.expect(map[string]string{`pan == "a"`: "01"})
}

func TestAnUnreadableSubjectFailsOnlyRecordsThatLackAField(t *testing.T) {
	const fails = "1failed to decode 1 record, first at partition 0 offset 0 of topic t: the value lacks a field that may have a default"
	forbidden, hidden := renamedCard(t), renamedCard(t)
	forbidden.failure = &schema.ResponseError{Status: 403}
	hidden.mayRead = func(string) bool { return false }
	for _, h := range []*evolution{forbidden, hidden} {
		h.expect(map[string]string{
			`pan == "a"`: fails, `has(pan)`: fails, `[record.value].all(v, has(v.pan))`: fails, `card == "a"`: "01", `tags.x == 1`: "1",
		})
	}
	forbidden.failure = schema.ErrUnavailable
	if _, err := compiled(t, `card == "a"`, forbidden.options()).Match(forbidden.records[0]); !errors.Is(err, schema.ErrUnavailable) {
		t.Errorf("during an outage: %v", err)
	}
}

func TestARunningFilterFollowsNewVersionsAndOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newEvolution(t).avro(`{"name":"id","type":"int"}`, `{"id":1}`)
		e := compiled(t, `currency == "USD"`, h.options())
		found := []string{h.selected(e)}
		h.avro(`{"name":"id","type":"int"},{"name":"currency","type":"string","default":"USD"}`, `{"id":2}`)
		for _, h.failure = range []error{nil, schema.ErrUnavailable} {
			time.Sleep(time.Minute)
			found = append(found, h.selected(e))
		}
		if !strings.Contains(found[0], "no record has the field currency") || !slices.Equal(found[1:], []string{"01", "01"}) {
			t.Errorf("%q", found)
		}
	})
}

func TestPlainJSONHasNoMarks(t *testing.T) {
	record := &kgo.Record{Value: []byte("{\"\xffua\":1, \"b\" : [ \"\xffn7\" , { } , [ ] ] }")}
	if got := outcome(compiled(t, `!("a" in record.value) && size(b) == 3 && type(b[0]) == string`, Options{}), record); got != "true" {
		t.Error(got)
	}
}

func TestTheCostOfAValueIsLinearInItsDepth(t *testing.T) {
	const depth = 9000
	e := compiled(t, `size(a) == 1`, Options{Limits: new(budget).limits()})
	record := &kgo.Record{Value: []byte(`{"a":` + strings.Repeat(`[{"a":`, depth/2) + "0" + strings.Repeat("}]", depth/2) + "}")}
	if got := outcome(e, record); got != "true" || e.steps > 5*depth {
		t.Errorf("%s in %d steps", got, e.steps)
	}
}
