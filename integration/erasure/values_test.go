//go:build integration

package erasure

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func (e *erasing) register(schemas ...sr.Schema) {
	for _, s := range schemas {
		testbed.Try(e.RegistryAt(1).RegisterSchema(e.Ctx(), "t-value", s, -1, -1)).OrFail(e.T)
	}
}

// connectRecord returns a record of Kafka Connect's JSON converter. payload has a verb for the id in base64.
func connectRecord(idType, payload string) func(_, id int, note string) *kgo.Record {
	return func(_, id int, note string) *kgo.Record {
		return jsonRecord(`{"schema":{"type":"struct","fields":[{"field":"note","type":"string"},{"field":"id",`+idType+
			`}]},"payload":{"note":%q,"id":`+payload+`}}`, note, base64.StdEncoding.EncodeToString([]byte{byte(id)}))
	}
}

func TestErasureByFieldFindsTheRowsOfAnIDThatTheTableConverts(t *testing.T) {
	const decimal = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"0"`
	for name, d := range map[string]dialect{
		"avro bytes": {"field=id", []sr.Schema{{Schema: avroRecord("r", `{"name":"id","type":"bytes"}`)}},
			[]string{"schema=registry"}, func(_, id int, note string) *kgo.Record {
				return framed(1, avroText(note), avroLong(1), []byte{byte(id)})
			}},
		"decimal": {"field=payload.id", nil, []string{"schema=connect"},
			connectRecord(decimal+`,"connect.decimal.precision":"20"}`, "%q")},
		"decimal without a precision": {"field=payload.id", nil, []string{"schema=connect"}, connectRecord(decimal+"}", "%q")},
		"decimal with a variable scale": {"field=payload.id.value", nil, []string{"schema=connect"},
			connectRecord(`"type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[`+
				`{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`, `{"scale":0,"value":%q}`)},
		"decimal with a negative scale": {"field=payload.id.value", nil, []string{"schema=connect"},
			connectRecord(`"type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[`+
				`{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`, `{"scale":-2,"value":%q}`)},
	} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, d.tables[0], func(e *erasing) {
				e.register(d.schemas...)
				e.sendIn(d, 0, 10)
				e.AwaitRows("web.t", 10)
				e.eraseThrough(1, d.query, base64.StdEncoding.EncodeToString([]byte{person}))
				testbed.ExpectWords(t, e.awaitAll(), `"records":2,`, `"table_rows":2,`)
			})
		})
	}
}

// eraseDecimal erases by a Connect decimal, of which the person has the given unscaled bytes. also has further lines.
func eraseDecimal(t *testing.T, precision int, unscaled []byte, also string) {
	id := base64.StdEncoding.EncodeToString(unscaled)
	write := connectRecord(fmt.Sprintf(`"type":"bytes","name":"org.apache.kafka.connect.data.Decimal",`+
		`"parameters":{"scale":"0","connect.decimal.precision":"%d"}`, precision), "%q")
	onOneNode(t, "schema=connect", func(e *erasing) {
		r := write(0, person, testbed.ErasedKey)
		r.Value = bytes.Replace(r.Value, base64.StdEncoding.AppendEncode(nil, []byte{person}), []byte(id), 1)
		e.send("t", r, write(1, 1, "kept"))
		e.AwaitRows("web.t", 2)
		e.eraseThrough(1, "field=payload.id", id+"\n"+also)
		testbed.ExpectWords(t, e.awaitAll(), `"records":1,`, `"table_rows":1,`)
	})
}

func TestErasureByFieldFindsTheRowsOfANegativeDecimal(t *testing.T) {
	for _, unscaled := range [][]byte{{0x80}, {0xff, 0x7f}} { // -128 and -129
		eraseDecimal(t, 20, unscaled, "")
	}
}

func TestErasureByFieldFindsTheRowsOfADecimalThatTheTableStoresAsText(t *testing.T) {
	t.Run("by its number", func(t *testing.T) { eraseDecimal(t, 65, []byte{person}, "42") })
	t.Run("by its base64", func(t *testing.T) {
		onOneNode(t, "schema=connect", func(e *erasing) {
			write := connectRecord(wideDecimal(0), "%q")
			e.send("t", write(0, person, testbed.ErasedKey), write(1, 1, "kept"))
			e.AwaitRows("web.t", 2)
			e.eraseOne("field=payload.id", "Kg==")
		})
	})
}

func wideDecimal(scale int) string {
	return fmt.Sprintf(`"type":"bytes","name":"org.apache.kafka.connect.data.Decimal",`+
		`"parameters":{"scale":"%d","connect.decimal.precision":"65"}`, scale)
}

const inAnotherForm = "that show a listed id in another form"

// eraseOne expects that an id erases one record and one row.
func (e *erasing) eraseOne(query, id string) {
	e.Helper()
	e.post(1, view.PathErasureDryRun+"/t?"+query, id, 200, `"records":1,`, `"obstacles":[]`)
	e.eraseThrough(1, query, id)
	status := e.awaitAll()
	testbed.ExpectWords(e.T, status, `"records":1,`, `"table_rows":1,`)
	if strings.Contains(status, inAnotherForm) {
		e.Errorf("the receipt has a limit that does not apply: %s", status)
	}
}

// The person's id is 0.50, and the other one is 0.51.
func TestErasureByFieldNeedsNoTrailingZeroOfADecimalThatTheTableStoresAsText(t *testing.T) {
	avro := func(idType string, id func(unscaled byte) []byte) dialect {
		return dialect{"field=id", []sr.Schema{{Schema: avroRecord("r", `{"name":"id","type":`+idType+`}`)}},
			[]string{"schema=registry"}, func(_, unscaled int, note string) *kgo.Record {
				return framed(1, avroText(note), id(byte(unscaled)))
			}}
	}
	const wide = `{"type":"bytes","logicalType":"decimal","precision":65,"scale":2}`
	for name, c := range map[string]struct {
		dialect
		id string
	}{
		"avro":          {avro(wide, func(n byte) []byte { return []byte{2, n} }), "0.5"},
		"avro optional": {avro(`["null",`+wide+`]`, func(n byte) []byte { return []byte{2, 2, n} }), "0.5"},
		"avro big-decimal": {avro(`{"type":"bytes","logicalType":"big-decimal"}`,
			func(n byte) []byte { return []byte{6, 2, n, 4} }), "0.5"},
		"connect": {dialect{"field=payload.id", nil, []string{"schema=connect"},
			connectRecord(wideDecimal(2), "%q")}, "Mg=="},
		"connect number": {dialect{"field=payload.id", nil, []string{"schema=connect"},
			func(_, id int, note string) *kgo.Record {
				return connectRecord(wideDecimal(2), fmt.Sprintf("0.%d%%.0s", id))(0, id, note)
			}}, "0.5"},
	} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, c.tables[0], func(e *erasing) {
				e.register(c.schemas...)
				e.send("t", c.write(0, 50, testbed.ErasedKey), c.write(1, 51, "kept"))
				e.AwaitRows("web.t", 2)
				e.eraseOne(c.query, c.id)
			})
		})
	}
}

// The table's column is made for a first record. The person's record follows with another type.
func TestErasureByFieldFindsARowAfterItsTypeHasChanged(t *testing.T) {
	decimal := func(scale int) string {
		return fmt.Sprintf(`"type":"bytes","name":"org.apache.kafka.connect.data.Decimal",`+
			`"parameters":{"scale":"%d","connect.decimal.precision":"10"}`, scale)
	}
	const text, date = `"type":"string"`, `"type":"int32","name":"org.apache.kafka.connect.data.Date"`
	for name, c := range map[string]struct{ first, firstID, then, id string }{
		"a smaller scale":   {decimal(2), `"AQ=="`, decimal(0), `"Kg=="`},
		"a larger scale":    {decimal(0), `"AQ=="`, decimal(2), `"Kg=="`},
		"text to a decimal": {text, `"a"`, decimal(2), `"Kg=="`},
		"text to a date":    {text, `"a"`, date, "42"},
		"only digits":       {decimal(0), `"AQ=="`, decimal(0), `"1234"`},
	} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, "schema=connect", func(e *erasing) {
				e.send("t", connectRecord(c.first, c.firstID+"%.0s")(0, 0, "kept"))
				e.AwaitRows("web.t", 1)
				e.send("t", connectRecord(c.then, c.id+"%.0s")(0, 0, testbed.ErasedKey))
				e.AwaitRows("web.t", 2)
				e.eraseOne("field=payload.id", strings.Trim(c.id, `"`))
			})
		})
	}
}

func TestErasureByFieldTakesNoStringForADecimal(t *testing.T) {
	onOneNode(t, "schema=connect", func(e *erasing) {
		write := func(id, note string) *kgo.Record {
			return jsonRecord(`{"schema":{"type":"struct","fields":[{"field":"note","type":"string"},`+
				`{"field":"id","type":"string"},{"field":"sum",%s}]},"payload":{"note":%q,"id":%q,"sum":"Kg=="}}`,
				wideDecimal(0), note, id)
		}
		e.send("t", write("Kg==", testbed.ErasedKey), write("1.5", testbed.ErasedKey), write("42", ""), write("1.50", ""))
		e.AwaitRows("web.t", 4)
		e.eraseThrough(1, "field=payload.id", "Kg==\n1.5")
		testbed.ExpectWords(t, e.awaitAll(), `"records":2,`, `"table_rows":2,`)
	})
}

func TestErasureByFieldNamesTheOlderRowsOfADecimalThatTheTableStoresAsText(t *testing.T) {
	onOneNode(t, "schema=connect", func(e *erasing) {
		write := connectRecord(wideDecimal(0), "%q")
		for i, id := range []int{person, 1} {
			e.send("t", write(i, id, ""))
			e.ExpectResponse(1, "POST "+view.PathHistory+"/t/seal", 200)
			e.Within(5*time.Minute, "the record is uploaded", func() bool { return len(e.segmentKeys()) > i })
		}
		e.AwaitRows("web.t", 2)
		e.Must(e.DeleteBelow(1))
		e.ExpectResponse(1, "POST "+view.PathUndoDrop+"/t", 200)
		e.Sleep(time.Minute)
		e.eraseThrough(1, "field=payload.id", "Kg==")
		testbed.ExpectWords(t, e.awaitAll(), "older rows of table web.t "+inAnotherForm)
	})
}

func TestErasureByFieldNamesTheOtherFieldsThatItMatches(t *testing.T) {
	onOneNode(t, "", func(e *erasing) {
		e.register(dialects()["avro"].schemas[:2]...)
		e.send("t", framed(1, avroText(""), avroLong(person)))
		e.post(1, view.PathErasureDryRun+"/t?field=customer_id", "42", 200, `"records":1,`, "also matches the field id")
	})
}

func TestRestoreAddsATopicToANodeTogetherWithItsErasure(t *testing.T) {
	onOneNode(t, "", func(e *erasing) {
		e.sendIn(dialects()["json"], 0, 10)
		e.ExpectResponse(1, "POST "+view.PathHistory+"/t/seal", 200)
		e.Sleep(2 * time.Minute)
		e.eraseThrough(1, "field=customer.id&field=items.owner", "42")
		lost := e.ClusterID()
		e.Crash(machine.LoseAllUnsynced, 1)
		e.Wipe(1)
		e.Members[1].Settings = append(e.Members[1].Settings, "firn.tier.other.clusters="+lost.Hex())
		e.Begin(1)
		e.Stop(1)
		e.Restore(1, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}})
		e.Begin(1)
		testbed.ExpectWords(t, e.awaitAll(), `"records":2,`)
	})
}

func TestErasureByFieldKeepsTheRowsOfAnIDThatDiffersInATrailingZero(t *testing.T) {
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.send("t", jsonRecord(`{"id":"3.1"}`), jsonRecord(`{"id":"3.10","note":%q}`, testbed.ErasedKey),
			jsonRecord(`{"id":"3.100"}`))
		e.AwaitRows("web.t", 3)
		e.eraseThrough(1, "field=id", "3.10")
		testbed.ExpectWords(t, e.awaitAll(), `"records":1,`, `"table_rows":1,`)
	})
}

func TestErasureByFieldReachesRawRowsOfAJSONSchemaThatTheTopicNoLongerHas(t *testing.T) {
	onOneNode(t, "schema=raw", func(e *erasing) {
		e.register(sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object"}`},
			sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","title":"second"}`})
		d := dialect{write: func(i, id int, note string) *kgo.Record {
			return framed(1+i/10, fmt.Appendf(nil, `{"id":%d,"note":%q}`, id, note))
		}}
		for from := 0; from < 20; from += 10 {
			e.sendIn(d, from, from+10)
			e.ExpectResponse(1, "POST "+view.PathHistory+"/t/seal", 200)
			e.Within(5*time.Minute, "the records are uploaded", func() bool { return len(e.segmentKeys()) > from/10 })
		}
		e.AwaitRows("web.t", 20)
		e.Must(e.DeleteBelow(10))
		e.ExpectResponse(1, "POST "+view.PathUndoDrop+"/t", 200)
		e.Sleep(time.Minute)
		e.eraseThrough(1, "field=id", "42")
		testbed.ExpectWords(t, e.awaitAll(), `"records":2,`, `"table_rows":4,`)
	})
}

func TestAFieldInsideAProtobufAnyIsRefusedIfTheTableHasOnlyItsBytes(t *testing.T) {
	sized := func(tag byte, content []byte) []byte { return append([]byte{tag, byte(len(content))}, content...) }
	for table, status := range map[string]int{"schema=registry": 409, "schema=raw": 200} {
		onOneNode(t, table, func(e *erasing) {
			e.register(sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "google/protobuf/any.proto";
				message M { google.protobuf.Any event = 1; } message E { int64 id = 1; }`})
			event := slices.Concat(sized(0x0a, []byte("type.googleapis.com/E")), sized(0x12, []byte{0x08, person}))
			e.send("t", framed(1, []byte{0}, sized(0x0a, event)))
			e.AwaitRows("web.t", 1)
			e.post(1, view.PathErase+"/t?field=event.id", "42", status, "event.id")
		})
	}
}
