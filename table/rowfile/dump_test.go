package rowfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

const (
	firnRow = `{"topic":"t","partition":1,"offset":7,"leader_epoch":0,"timestamp":5,"timestamp_type":"CreateTime","key":"k","value":"{\"n\":1}","headers":[]}` + "\n"
	kcatRow = `{"topic":"t","partition":1,"offset":7,"tstype":"create","ts":5,"broker":1,"key":"k","payload":"{\"n\":1}"}` + "\n"
	// dumpedRow is how dumpRows describes both.
	dumpedRow = `t 1 5 "k" "{\"n\":1}"` + "\n"
)

func dumpRows(content string, options Options) ([]string, error) {
	r, err := Open(strings.NewReader(content), options)
	return describeRows(r, err, func(row *Row) string {
		if row.Record == nil {
			return "plain"
		}
		moment := "none"
		if row.Record.Timestamp.UnixMilli() != -1 {
			moment = fmt.Sprint(row.Record.Timestamp.UnixMilli())
		}
		return fmt.Sprintf("%s %d %s %s", row.Record.Topic, row.Record.Partition, moment, recordText(row))
	})
}

func TestDumpsOfFirnAndKcatComeBack(t *testing.T) {
	var every []byte
	for b := range 256 {
		every = append(every, byte(b))
	}
	want := `orders 0 1600000000000 "a" "{\"n\": 1}" h="2" none=null h="1" empty=""
orders 0 1600000000001 null "Zürich \"🙂\" \\u0041 </>\n\t\r\u2028"
orders 0 0 "" ""
orders 0 none "a" null
orders 0 1600000000004 "null" "null"
orders 1 1600000000005 "\xff\x00" ` + quoted(every) + ` bin="\x00\xc3"`
	firn, kcat := testdata(t, "firn.dump"), testdata(t, "kcat.dump")
	var array bytes.Buffer
	json.Indent(&array, []byte("["+with(strings.TrimSpace(firn), "\n", ",")+"]"), "", "  ")
	for name, file := range map[string]string{
		"firn": firn, "kcat": kcat, "gzip": packed(gzip.NewWriter, kcat), "an indented array": array.String(),
		"PowerShell": "\xff\xfe" + encoded("utf-16le", with(firn, "\n", "\r\n")),
	} {
		t.Run(name, func(t *testing.T) {
			for _, mode := range []Dumps{DetectDumps, RequireDumps} {
				rows, err := dumpRows(file, Options{Dumps: mode, Constants: []Constant{{Name: "day"}}})
				expectRows(t, rows, err, want, "")
			}
		})
	}
}

func TestDumpsAreDetectedByAllSampledRows(t *testing.T) {
	const entry = `{"topic":"t","partition":1,"offset":7,"key":"k","value":"v"}` + "\n"
	for name, c := range map[string]struct {
		content         string
		looks, accepted bool
	}{
		"firn":                      {firnRow, true, true},
		"kcat":                      {kcatRow, true, true},
		"a malformed line":          {firnRow + firnRow[:30] + "\n" + firnRow, true, true},
		"a malformed first line":    {firnRow[30:] + firnRow, true, true},
		"a cut last line":           {kcatRow + kcatRow[:30], true, true},
		"kcat's messages":           {kcatRow + "% Reached end of topic t [1] at offset 8\n", true, true},
		"a row beyond the sample":   {with(firnRow, `"k"`, `"`+strings.Repeat("k", sampleBytes)+`"`), true, true},
		"keys and values":           {entry, false, true},
		"an empty topic":            {"", false, true},
		"one row of other data":     {firnRow + `{"n":1}` + "\n" + firnRow, false, false},
		"messages with a payload":   {`{"topic":"t","payload":"x"}`, false, false},
		"the output of --meta-only": {with(firnRow, `"key"`, `"key_bytes"`, `"value"`, `"value_bytes"`), false, false},
		"CSV":                       {"topic,key,value\nt,k,1\n", false, false},
		"Avro":                      {avroOf(`"int"`, long(1)), false, false},
	} {
		for mode, dump := range map[Dumps]bool{IgnoreDumps: false, DetectDumps: c.looks, RequireDumps: c.accepted} {
			r, err := Open(strings.NewReader(c.content), Options{Dumps: mode})
			if mode == RequireDumps && !dump {
				if !errors.Is(err, errNoDump) {
					t.Errorf("%s: required as a dump: %v", name, err)
				}
			} else if err != nil || r.Dump != dump || r.Exported != dump {
				t.Errorf("%s, mode %d: %+v, %v", name, mode, r, err)
			}
		}
	}
	mixed := firnRow + `{"n":1}`
	textCase{content: mixed, rows: mixed, options: Options{Dumps: DetectDumps}}.run(t)
	textCase{content: kcatRow, rows: kcatRow}.run(t)
}

func TestDumpRowsAreRestoredOrRejected(t *testing.T) {
	for row, want := range map[string]string{
		`{"key":null,"value":{"n": 1}}`:                                              ` -1 none null "{\"n\": 1}"`,
		`{"key":"\ud83d\ude42\/\u00e9","payload":"","headers":{"a":"b"}}`:            ` -1 none "🙂/é" "" a="b"`,
		with(kcatRow, "create", "unknown"):                                           `t 1 none "k" "{\"n\":1}"`,
		with(firnRow, `[]`, `[{"key":"/w==","key_encoding":"base64","value":null}]`): `t 1 5 "k" "{\"n\":1}" ` + "\xff=null",
		with(firnRow, `"key"`, `"control":true,"key"`):                               "bad 2: it is a control record",
		with(firnRow, `"key"`, `"score":1,"key"`):                                    `bad 2: a dumped record has no field "score"`,
		with(firnRow, `"k"`, "\"\xff\""):                                             "bad 2: it is not UTF-8",
		with(firnRow, `"k"`, `"\udcff"`):                                             `bad 2: key: \udcff is an unpaired surrogate`,
		with(firnRow, `"k"`, `"k","key_encoding":"base64"`):                          `bad 2: key: "k" is not base64`,
		with(firnRow, `"partition":1`, `"partition":-2`):                             `bad 2: "partition" is -2`,
		with(firnRow, `[]`, `["a","b"]`):                                             `bad 2: "headers" is not as`,
		with(kcatRow, `"key"`, `"headers":["a"],"key"`):                              `bad 2: "headers" must be an array of names and values`,
		with(kcatRow, `"k"`, `{"id":1}`):                                             "bad 2: its key or payload was decoded",
		with(kcatRow, `"k"`, `"k","key_schema_id":1`):                                "bad 2: its key or payload was decoded",
		with(kcatRow, `"k"`, `null,"key_error":"no schema"`):                         "bad 2: its key or payload was decoded",
		kcatRow[:40]: "bad 2: it is not JSON",
	} {
		rows, err := dumpRows(firnRow+strings.TrimSpace(row)+"\n"+kcatRow, Options{Dumps: RequireDumps})
		expectRows(t, rows, err, dumpedRow+want+"\n"+dumpedRow, "")
	}
}

func TestDumpFieldsAreThoseOfTheValue(t *testing.T) {
	rows, err := dumpRows(kcatRow+with(kcatRow, `"{\"n\":1}"`, "null")+with(kcatRow, `{\"n\":1}`, "text"),
		Options{Dumps: DetectDumps, Fields: []string{"n", "offset"}})
	expectRows(t, rows, err, `t 1 5 "k" "{\"n\":1}" "1" null
t 1 5 "k" null null null
bad 3: its value is not JSON`, "")
}

func TestDumpedValuesThatWereDecodedAreRejected(t *testing.T) {
	record := &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(`{"n":1}`), Timestamp: time.UnixMilli(-1)}
	records.Schemas{ValueSchema: &records.Schema{ID: 3}}.Attach(record)
	line, _ := records.AppendJSON([]byte(firnRow), nil, record)
	options, first := Options{Dumps: DetectDumps, Fields: []string{"n"}}, strings.TrimSpace(dumpedRow)+` "1"`+"\n"
	rows, err := dumpRows(string(line), options)
	expectRows(t, rows, err, first+"bad 2: its key or value was decoded with a schema: dump the stored bytes", "")
}
