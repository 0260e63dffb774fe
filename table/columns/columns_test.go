package columns

import (
	"encoding/json"
	"fmt"
	"maps"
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
		"mixed:json huge:json t:string …":                    {`{"mixed":1,"huge":18446744073709551615,"t":"2013-01-01 10:15"}`, `{"mixed":"1"}`},
		"go:timestamp net:timestamp …":                       {`{"go":"2013-01-01T10:15:00.123456789Z","net":"2013-01-01T10:15:00.1234567+01:00"}`},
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
	`{"l":[{"m":[1]},{"m":[2,"x"]}],"n":1}`:   `n01=1 l06=1 l16=2 l25=0 +01={"l":[{"m":[1]},{"m":[2,"x"]}]}`,

	`{"l":[{"m":[1],"coupon":null}]}`:              `l06=1`,
	`{"l":[{"tags":[],"m":[1]}, 5 ],"n":1}`:        `n01=1 l06=1 l12=0 +01={"l":[{"tags":[],"m":[1]}, 5 ]}`,
	`{"t":"1970-01-01T00:00:00.000001999Z","n":1}`: `n01=1 t01=1 +01={"t":"1970-01-01T00:00:00.000001999Z"}`,
	`{"t":"1970-01-01T01:00:00.0000010+01:00"}`:    `t01=1`,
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

func TestValuesThatAreOnlyInOtherAreCounted(t *testing.T) {
	rows := NewRows(extended(t, Typed(String), example), "t")
	for _, value := range []string{
		example, `{"n":19.99}`, `{"n":0.5,"t":"soon"}`, `{"f":9007199254740993,"o":{"b":1,"c":"x"}}`,
		`{"l":[{"m":[1,2.5,3.5],"new":true}],"o":{"\u0063" : "y"}}`,
		`{"t":"2013-01-01T10:15:00.123456789Z","empty":{"a":[null,{}]},"none":null}`, // nothing to count
		`{"n":"in a record that is no row",`,
	} {
		rows.Add(&Record{Value: []byte(value)})
		rows.Reset()
	}
	want := []Misfit{{"f", Double, 1, JSON, "", ""}, {"l[].m[]", Long, 2, Double, "", ""}, {"l[].new", "", 1, Boolean, "", ""}, {"n", Long, 2, Double, "", ""},
		{"o.b", Boolean, 1, JSON, "", ""}, {"o.c", "", 2, String, "", ""}, {"t", Timestamp, 1, String, "", ""}}
	if got := rows.TakeMisfits(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, value := range numbered(3*maxMisfits, `{"k%d":1}`) {
		rows.Add(&Record{Value: []byte(value)})
	}
	got, values := rows.TakeMisfits(), int64(0)
	for _, misfit := range got {
		values += misfit.Values
	}
	if len(got) > maxMisfits+1 || got[0].Field != OtherFields || values != 3*maxMisfits {
		t.Errorf("%d values in %d counts, the first %v", values, len(got), got[0])
	}
}

func TestDeclaredTypesOverrideTheSample(t *testing.T) {
	table := extended(t, Typed(String), `{"n":1,"l":[{"x":1}]}`)
	for _, c := range []struct {
		schema      Schema
		types, want string
		values      []string
	}{
		{nil, "price=double,t=TEXT", "price:double t:string …", []string{`{"price":10,"t":"2013-01-01T10:15:00Z"}`}},
		{nil, "o=json,late=long", "o:json late:long …", []string{`{"o":{"a":1},"late":null}`}},
		{nil, "l.x=double,m[]=double", "l<element<x:double y:long>> m<element:double> …", []string{`{"l":[{"x":1,"y":1}],"m":[1]}`}},
		{nil, "a.b=double,c.d[].e=long", "unseen c.d[].e: a_b:double c<d<element<e:long>>> …", []string{`{"a.b":1}`}},
		{nil, "map.k1=double", "map<k1:double> …", numbered(50, `{"map":{"k%d":1}}`)},
		{table, "n=long,l.y=text", "unseen l.y: n:long l<element<x:long y:string>> …", nil},
		{table, "n=double", "n has the type long, not double", nil},
		{table, "l[].x.y=long", "l[].x has the type long, so it has no column l[].x.y", nil},
		{nil, "a=long,a.b=long", "a has the type long, so it has no column a.b", nil},
		{nil, "a.a.a.a.a.a.a.a.a.a=long", "a.a.a.a.a.a.a.a.a.a is nested more than 8 levels deep", nil},
		{nil, "a=long,a=double", "field a has two types", nil},
		{nil, "double", `"double" is not FIELD=TYPE with the type boolean, long, double, decimal(DIGITS,SCALE), date, timestamp, text or json`, nil},
	} {
		if c.schema == nil {
			c.schema = Typed(String)
		}
		if got := declared(t, c.schema, c.types, c.values); got != c.want {
			t.Errorf("%s: got %s, want %s", c.types, got, c.want)
		}
	}
	if got := declared(t, Typed(String), "k700=double", numbered(900, `{"k%d":1}`)); !strings.Contains(got, "k700:double") {
		t.Error("inferred columns took the room of a declared one")
	}
}

func declared(t *testing.T, schema Schema, list string, values []string) (text string) {
	var sample Sample
	for _, value := range values {
		sample.SeeFields([]byte(value))
	}
	types, err := ParseTypes(list)
	if err != nil {
		return err.Error()
	}
	for _, field := range slices.Sorted(maps.Keys(types)) {
		if known, err := sample.Declare(schema, field, types[field]); err != nil {
			return err.Error()
		} else if !known {
			text += "unseen " + field + ": "
		}
	}
	schema = sample.Extend(schema)
	if err := schema.Check(); err != nil {
		t.Error(err)
	}
	return text + describe(schema)
}
