package columns

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// deepest is the nesting at which encoding/json gives up. The scanner counts from the member on.
const deepest = 10_000

func extended(t testing.TB, schema Schema, values ...string) Schema {
	t.Helper()
	var sample Sample
	for _, value := range values {
		sample.SeeFields([]byte(value))
	}
	schema = sample.Extend(schema, "day")
	if err := schema.Check(); err != nil {
		t.Fatal(err)
	}
	return schema
}

func describe(schema Schema) string {
	var texts []string
	for _, c := range schema {
		switch {
		case c.Holds == Other:
			texts = append(texts, "…")
		case c.Holds != "":
		case len(c.Children) > 0:
			texts = append(texts, fmt.Sprintf("%s<%s>", c.Name, describe(c.Children)))
		default:
			texts = append(texts, c.Name+":"+string(c.Type))
		}
	}
	return strings.Join(texts, " ")
}

func numbered(count int, format string) (values []string) {
	for i := range count {
		values = append(values, fmt.Sprintf(format, i))
	}
	return values
}

func TestColumnsFollowTheSample(t *testing.T) {
	for want, values := range map[string][]string{
		"b:boolean n:long f:double t:timestamp zip:string …": {`{"b":true,"n":1,"f":1,"t":"2013-01-01T10:15:00Z","zip":"01569"}`, `{"f":1.5,"n":null}`},
		"s<a:long> l<element<x:string>> …":                   {`{"s":{"a":1},"l":[{"x":"y"}]}`},
		"…":                                                  {`{"a":null,"b":[],"c":{},"d":[null]}`, `{"torn":1`},
		"mixed:json huge:json t:string …":                    {`{"mixed":1,"huge":18446744073709551615,"t":"2013-01-01T10:15:00.000000001Z"}`, `{"mixed":"1"}`},
		"mostly:long …":                                      append(numbered(20, `{"mostly":%d}`), `{"mostly":"NA"}`),
		"map:json …":                                         numbered(50, `{"map":{"k%d":1}}`),
		"id_2:long id:long Id_3:long partition:long other_2:long day_2:long a_ü:long field:long …": {`{"_id":1,"id":1,"Id":1,"_partition":1,"other":1,"day":1,"a.\u00fc":1,"":1}`},
		"a<a<a<a<a<a<a<a<a:json>>>>>>>> …": {strings.Repeat(`{"a":`, 20) + "1" + strings.Repeat("}", 20)},
	} {
		if got := describe(extended(t, Typed(String), values...)); got != want {
			t.Errorf("%s: got %s, want %s", values[0], got, want)
		}
	}
	if wide := extended(t, Typed(String), numbered(2000, `{"k%d":1}`)...); len(wide) != maxLeaves+len(Typed(String)) {
		t.Errorf("%d columns", len(wide))
	}
}

func TestLaterSamplesOnlyAddColumns(t *testing.T) {
	first := extended(t, Typed(String), `{"a":1,"gone":1,"s":[{"x":1}],"late":null}`)
	second := extended(t, first, `{"late":true,"A":1,"s":[{"y":1}],"a":"text"}`)
	if got := describe(first) + " / " + describe(second); got !=
		"a:long gone:long s<element<x:long>> … / a:long gone:long s<element<x:long y:long>> … late:boolean A_2:long" {
		t.Error(got)
	}
}

const example = `{"n":1,"f":0.5,"s":"x","t":"2013-01-01T10:15:00Z","o":{"b":true},"l":[{"m":[1]}]}`

// cells prints the cells of fields and of "other" that are not plainly null, as leaf:repetition,definition=value.
func cells(r *Rows) string {
	var texts []string
	for i, leaf := range r.Leaves[:r.value+1] {
		for _, c := range leaf.Cells {
			var value any = int64(c.Bits)
			switch leaf.Type {
			case String, JSON:
				value = string(r.Bytes(c))
			case Double:
				value = math.Float64frombits(c.Bits)
			}
			if c.Definition > 0 {
				texts = append(texts, fmt.Sprintf("%c%d%d=%v", "nfstol+"[i], c.Repetition, c.Definition, value))
			}
		}
	}
	return strings.Join(texts, " ")
}

var spreads = map[string]string{
	"\uFEFF { \"f\" : 2 ,\n\"\\u006e\" : -50.0 } ":                   `n01=-50 f01=2`,
	`{"n":-9223372036854775808,"s":"a long one\"\n\ud83d\ude00"}`:    "n01=-9223372036854775808 s01=a long one\"\n😀",
	`{"t":"1970-01-01T01:00:00.000001+01:00","s":"","n":null}`:       `s01= t01=1`,
	`{"n":1,"n":2,"new":null}`:                                       `n01=1 +01={"n":2,"new":null}`,
	`{"n":9223372036854775808,"f":9007199254740993,"s":"\ud83d"}`:    `+01={"n":9223372036854775808,"f":9007199254740993,"s":"\ud83d"}`,
	`{"n":1.5,"f":1e999,"f":1e-999,"f":0.1234567890123456789,"o":1}`: `+01={"n":1.5,"f":1e999,"f":1e-999,"f":0.1234567890123456789,"o":1}`,
	`{"x":1,"o":{"c":[2],"b":true},"t":"soon"}`:                      `o02=1 +01={"x":1,"o":{"c":[2]},"t":"soon"}`,
	`{"o":{},"l":[]}`:                         `o01=0 l01=0`,
	`{"l":[{"m":[7,null]},null,{},{"m":[]}]}`: `l06=7 l25=0 l12=0 l13=0 l14=0`,
	`{"l":[{"m":[1]},{"m":[2,"x"]}],"n":1}`:   `n01=1 +01={"l":[{"m":[1]},{"m":[2,"x"]}]}`,
}

func TestWhatFitsNoColumnGoesToOther(t *testing.T) {
	rows := NewRows(extended(t, Typed(String), example), "t")
	for value, want := range spreads {
		rows.Reset()
		if err := rows.Add(&Record{Value: []byte(value)}); err != nil || cells(rows) != want {
			t.Errorf("%s: got %s, %v; want %s", value, cells(rows), err, want)
		}
	}
	rows.Reset()
	if err := rows.Add(&Record{}); err != nil || cells(rows) != "" || rows.Leaves[len(rows.Leaves)-1].Cells[0].Bits != 1 {
		t.Errorf("a tombstone: %v, %v", rows.Leaves, err)
	}
}

// checkRow holds a value against encoding/json: it adds exactly one row or none.
func checkRow(t *testing.T, rows *Rows, value string) {
	t.Helper()
	rows.Reset()
	err := rows.Add(&Record{Value: []byte(value)})
	text := strings.TrimLeft(strings.TrimPrefix(value, "\uFEFF"), " \t\r\n")
	valid := json.Valid([]byte(text)) && utf8.ValidString(text) && text[0] == '{'
	if valid != (err == nil) && len(value) < deepest {
		t.Fatalf("%q: %v", value, err)
	}
	for i, leaf := range rows.Leaves {
		if begun := slices.DeleteFunc(slices.Clone(leaf.Cells), func(c Cell) bool { return c.Repetition > 0 }); len(begun) != rows.Count {
			t.Fatalf("%q: leaf %d has %v", value, i, leaf.Cells)
		}
	}
	for _, c := range rows.Leaves[rows.value].Cells {
		if c.Definition > 0 && !json.Valid(rows.Bytes(c)) {
			t.Fatalf("%q: other is %s", value, rows.Bytes(c))
		}
	}
}

func TestAMangledValueIsOneRowOrNone(t *testing.T) {
	rows := NewRows(extended(t, Typed(String), example), "t")
	for value := range spreads {
		for i := range len(value) {
			checkRow(t, rows, value[:i])
			for _, c := range append(strings.Split("{}[]\",:\\0-.en \x00\xff", ""), "") {
				checkRow(t, rows, value[:i]+c+value[i+1:])
			}
		}
	}
}

func FuzzRows(f *testing.F) {
	for value := range spreads {
		f.Add(value)
	}
	f.Add(`{"a":` + strings.Repeat("[", deepest))
	schema := extended(f, Typed(String), example)
	f.Fuzz(func(t *testing.T, value string) {
		checkRow(t, NewRows(schema, "t"), value)
		checkRow(t, NewRows(extended(t, schema, value), "t"), value)
	})
}

func TestTextColumnsTakeTextOnly(t *testing.T) {
	var sample Sample
	sample.SeeBytes([]byte("\x00\x01"), []byte("grüß\tdich\n"))
	if key, value := sample.Types(); key != Binary || value != String {
		t.Errorf("key %s, value %s", key, value)
	}
	bad := []byte{0xff}
	for want, r := range map[error]*Record{errKeyNotText: {Key: bad}, errValueNotText: {Value: bad}, errHeaderNotText: {Headers: []Header{{Key: bad}}}} {
		if err := NewRows(Raw(String, String), "t").Add(r); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestRowsDoNotAllocate(t *testing.T) {
	r := &Record{Key: []byte("k"), Value: []byte(`{"new":1,` + example[1:]), Headers: []Header{{}}}
	for _, schema := range []Schema{Raw(String, String), extended(t, Typed(String), example)} {
		rows := NewRows(schema, "t")
		if n := testing.AllocsPerRun(100, func() { rows.Reset(); rows.Add(r) }); n != 0 || rows.Count != 1 {
			t.Errorf("%v allocations for %d rows", n, rows.Count)
		}
	}
}
