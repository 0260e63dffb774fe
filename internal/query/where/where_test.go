package where

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/schema"
)

func must(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func compiled(t testing.TB, expression string, options Options) *Evaluator {
	t.Helper()
	e := New(options)
	if err := e.SetExpression(expression); err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return e
}

func order() *kgo.Record {
	return &kgo.Record{
		Topic: "orders", Partition: 2, Offset: 7, Key: []byte("4711"), Timestamp: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC),
		Headers: []kgo.RecordHeader{{Key: "trace-id", Value: []byte("a")}, {Key: "trace-id", Value: []byte("b")}, {Key: "null"}},
		Value: []byte(` {"status":"failed", "amount":100.50, "count":3, "type":"x", "id":9007199254740993, "note":null,
			"big":18446744073709551615, "at":"2026-03-01T13:00:00+02:00", "caf\u00e9":"=\"\u00e9", "user-id":1, "ok":true,
			"items":[{"sku":"a","n":1}, {"sku":"b","n":2.0,"gift":null}], "to":{"city":"Oslo"}, "string":"s"} `),
	}
}

// outcome evaluates one record.
func outcome(e *Evaluator, record *kgo.Record) string {
	matches, err := e.Match(record)
	switch counts := e.Counts(); {
	case err != nil:
		return err.Error()
	case len(e.Problems()) > 0:
		return strings.Join(e.Problems(), "\n")
	case counts.Missing > 0:
		return "missing"
	}
	return fmt.Sprint(matches)
}

func TestExpressionsOverARecord(t *testing.T) {
	for want, expressions := range map[string][]string{
		"true": {
			`status == "failed" && amount > 100`, `amount * 2 == 201 && count / 2 == 1 && count / 2.0 == 1.5`,
			`type == "x" && count == 3.0 && string == "s"`, `type(status) == string && type(count) != double`,
			`id == 9007199254740993 && id != 9007199254740992 && big == 18446744073709551615u && big > id`,
			`note == null && !has(note) && has(to.city) && null != status`, `note > 1 || ok`, `.status == 'failed'`,
			`items[1].sku == "b" && to["city"] == "Oslo" && size(items) == 2 && items[count - 3].n == 1`,
			`items.exists(i, i.sku == "b" && i.n == 2) && items.all(i, !has(i.gift)) && items.exists_one(i, i.n > 1)`,
			`items.filter(i, i.n > 1).map(i, i.sku) == ["b"] && to == {"city": "Oslo"} && to != {"town": "Oslo"}`,
			`items.exists(status, status.n == 1) && items.all(a, items.exists(b, a.sku == b.sku && count == 3))`,
			`record.value["café"] == '="é' && record.value["user-id"] == 1 && "city" in to && !("x" in record.value)`,
			`record.key == "4711" && record.topic == "orders" && record.partition == 2 && record.offset == 7`,
			"record.headers.`trace-id` == 'b'", `!has(record.headers["null"]) && "trace-id" in record.headers`,
			`at < record.time && record.time > "2026-03-01" && record.time - at == duration("1h")`,
			`record.time.getHours("+01:00") == 13 && timestamp(at).getHours() == 11 && count in [1, "a", 3]`,
		},
		"false":   {`status != "failed"`, `note > 1 && !ok`, `status in []`, `status.matches("^F")`},
		"missing": {`note > 1`, `note != "a"`, `!(note == "a")`, `note.contains("a")`, `note.all(n, n)`},

		`type error in 1 record, first at partition 2 offset 7 of topic orders: amount > "100" cannot be applied to a number and text`: {
			`amount > "100"`, `note > 1 || amount > "100"`, `has(amount > "100")`,
		},
		"cannot be applied to text and a number":      {`status == 1`, `status != 1`, `record.key == 4711`},
		"cannot be applied to a number and a list":    {`count in ["3"]`},
		"cannot be applied to a boolean and a number": {`1 < count < 5`},
		"cannot be applied to this text":              {`int(status) > 1`, `status.exists(s, true)`},
		`write a time as "2026-03-01"`:                {`record.time > "yesterday"`, `record.time > 2026`},
		"type error in 1 record":                      {`{bytes(status): 1} == to`},
		"division by zero":                            {`count / 0 > 1`},
		"the expression is a number, not true or":     {`amount`},
		"an operand of &&":                            {`ok && count`},

		"no record has the field amonut (1 checked); did you mean amount?": {`amonut > 1`, `ok || amonut > 1`, `has(amonut)`},
		"no record has the field to.City (1 checked); did you mean city?":  {`to.City == "Oslo"`},
		"no record has the field i.skuu":                                   {`items.exists(i, i.skuu == "a")`},
		"if it is text, put it in quotes":                                  {`status == failed`},
		`did you mean record.value["user-id"]?`:                            {`user-id == 1`},
		`no record has the field record.headers["trace"]`:                  {`record.headers["trace"] == "a"`},
	} {
		for _, expression := range expressions {
			for _, options := range []Options{{}, {Limits: new(budget).limits()}} {
				got := outcome(compiled(t, expression, options), order())
				if got != want && (!strings.Contains(want, " ") || !strings.Contains(got, want)) {
					t.Errorf("%s: %s\nwant %s", expression, got, want)
				}
			}
		}
	}
}

func TestValuesThatAreNotJSONObjects(t *testing.T) {
	const notJSON = "failed to decode 1 record, first at partition 0 offset 0: the value is not JSON, and has no schema id"
	for _, c := range []struct{ value, expression, want string }{
		{`{"a":1} x`, `a == 1`, notJSON},
		{`{"a":1,`, `has(a)`, notJSON},
		{`[1,]`, `record.value[0] == 1`, notJSON},
		{"", `a == 1`, notJSON},
		{`plain`, `record.value == "plain"`, "true"},
		{`plain`, `type(record.value) == map && a == 1`, "false"},
		{`21.5`, `record.value > 20`, "true"},
		{`[1, [2]]`, `record.value[1][0] == 2`, "true"},
		{`{"a":1,"a":2}`, `a == 2`, "true"},
	} {
		if got := outcome(compiled(t, c.expression, Options{}), &kgo.Record{Value: []byte(c.value)}); got != c.want {
			t.Errorf("%s over %s: %s", c.expression, c.value, got)
		}
	}
	for expression, want := range map[string]string{`a == 1`: "missing", `record.value == null`: "true"} {
		if got := outcome(compiled(t, expression, Options{}), &kgo.Record{}); got != want {
			t.Errorf("%s over a tombstone: %s", expression, got)
		}
	}
}

func TestARecordLeavesNothingToTheNext(t *testing.T) {
	e := compiled(t, `a.b == 1`, Options{})
	for i, value := range []string{`{"a":{"b":1}}`, `{}`, `{"a":{"b":1},`, `{"a":{"b":"1"}}`, `{"a":{"b":2}}`, `{"a":{}}`} {
		if matches, err := e.Match(&kgo.Record{Value: []byte(value)}); err != nil || matches != (i == 0) {
			t.Errorf("%s: %t, %v", value, matches, err)
		}
	}
	if got := e.Counts(); got != (Counts{Records: 6, Missing: 2, TypeErrors: 1, Undecodable: 1}) || e.CheckFields() != nil {
		t.Errorf("%+v, %v", got, e.CheckFields())
	}
}

func TestOnlyAnUnavailableRegistryStopsTheEvaluation(t *testing.T) {
	for failure, stops := range map[error]bool{schema.ErrUnavailable: true, schema.ErrBusy: true, schema.ErrNotFound: false} {
		e := compiled(t, `a == 1`, Options{Decode: func(string, schema.Frame) (schema.Decoded, error) {
			return schema.Decoded{}, failure
		}})
		_, err := e.Match(&kgo.Record{Value: []byte("\x00\x00\x00\x00\x01x")})
		if errors.Is(err, failure) != stops || (e.Counts().Undecodable == 1) == stops {
			t.Errorf("%v: %v, %+v", failure, err, e.Counts())
		}
	}
}

func TestMistakesShowTheirPlaceAndCause(t *testing.T) {
	for expression, want := range map[string]string{
		`status == “failed”`:        "column 11: this is a typographic quote",
		`a == "“" && b = 1`:         "column 15: use == to compare",
		`a == 1 AND b == 2`:         "column 8: use && instead of AND",
		`a == "x" or b == 2`:        "column 10: use ||",
		`NOT ok`:                    "column 1: use !",
		`a <> 1`:                    "column 3: use !=",
		`a === 1`:                   "column 3: use == or !=",
		`a => 1`:                    "column 3: use >= or <=",
		`a ≥ 1`:                     "column 3: use >=",
		"a\u00a0== 1":               "column 2: this is an invisible character",
		"\ufeffa == 1":              "column 1: this is an invisible character",
		`a > –1`:                    "column 5: this is a typographic dash",
		`a IS NOT NULL`:             "column 3: use == null",
		`a LIKE 'x%'`:               "column 3: use FIELD.contains",
		`a IN ('x', 'y')`:           "column 3: use FIELD in [A, B]",
		`a not in ['x']`:            "column 3: use !(FIELD in",
		`a BETWEEN 1 AND 2`:         "column 3: use FIELD >=",
		`a > 1 & b`:                 "column 7: use &&",
		`WHERE a > 1`:               "column 1: write only the condition",
		`a > 1;`:                    "column 6: remove the semicolon",
		`$.a > 1`:                   "column 1: name a field without a prefix",
		`a == "x`:                   "column 6: this quote is not closed",
		`a == \"x\"`:                "column 6: remove the backslash",
		`a.matches("\d")`:           "column 12: unknown escape",
		`package == "x"`:            "column 1: this word is reserved",
		`größe > 1`:                 "column 3: put text in quotes",
		`'a == 1'`:                  "column 1: the expression is text",
		`a == True`:                 "column 6: write true in lower case",
		"a > 1 &&\r\n\tb = 2":       "line 2, column 4: use ==",
		`a > 1 &&`:                  "column 9: ",
		`(a > 1`:                    "column 7: ",
		`a.includes("x")`:           "unknown function includes",
		`a.contains()`:              "wrong number of arguments",
		`a.matches("(")`:            "missing closing )",
		`a.matches(b)`:              "with the pattern in quotes",
		`record.timestamp > 1`:      "there is no record.timestamp",
		`a > timestamp("1.3.2026")`: `write a time as "2026-03-01"`,
		" ":                         "the expression is empty",
	} {
		if err := New(Options{}).SetExpression(expression); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v\nwant %s", expression, err, want)
		}
	}
	syntax, _ := errors.AsType[*SyntaxError](New(Options{}).SetExpression(`"é" = a`))
	if syntax == nil || syntax.Excerpt != "\"é\" = a\n    ^" {
		t.Errorf("the excerpt is wrong: %#v", syntax)
	}
}

// The name of a replay depends on this form, so a new version of CEL must not change it.
func TestTheCanonicalFormIsStable(t *testing.T) {
	const want = `(a.b == "x" || !has(c)) && d[0] * 2 >= 1.5 && e.exists(i, i in [1u, null]) && (f ? g.matches("\\d") : (-1 < h))`
	got := Canonical(`(a.b=='x'||!has(c))&&((d[0]*2)>=1.50)&&e.exists(i,i in[1u,null])&&(f?g.matches(r'\d'):-1<h)`)
	if got != want {
		t.Errorf("got %s", got)
	}
}

type budget struct{ kept, pauses int64 }

func (b *budget) limits() *Limits {
	return &Limits{Keep: func(bytes int64) error { b.kept += bytes; return nil }, Pause: func() error { b.pauses++; return nil }}
}

func TestLimitsStopExpensiveExpressions(t *testing.T) {
	record := &kgo.Record{Value: fmt.Appendf(nil, `{"l":[%s0],"s":"%s","wide":[%s{}],"deep":%s}`, strings.Repeat("0,", 999),
		strings.Repeat("a", 100_000), strings.Repeat("{},", 100_000), strings.Repeat("[", 9000)+strings.Repeat("]", 9000))}
	for _, expression := range []string{
		`l.all(a, l.all(b, l.all(c, true)))`,
		`l.filter(a, l.filter(b, l.filter(c, false) == [1]) == [1]) == []`,
		`l.map(a, l.map(b, [a, b])) == []`,
		`l.map(a, s + s) == []`,
		`[s]` + strings.Repeat(`.map(x, x + x)`, 40) + ` == []`,
		`[l]` + strings.Repeat(`.map(x, x + x)`, 40) + ` == []`,
		`[l]` + strings.Repeat(`.map(x, [x, x])`, 40) + `.all(x, x == x)`,
		`l.all(a, l.all(b, !(1 in l)))`,
		`l.all(a, !s.contains("b"))`,
		`l.all(a, {s: 1} != null)`,
		`[{s: 1}].all(m, l.all(a, m == m))`,
		`s.matches("(?:a?b){1000}")`,
		`l.all(a, l.all(b, record.time.getHours("+01:00") >= 0))`,
		`size(wide) > 0`,
	} {
		var used budget
		var before, after runtime.MemStats
		e := compiled(t, expression, Options{Limits: used.limits()})
		runtime.ReadMemStats(&before)
		_, err := e.Match(record)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrLimit) || allocated > 8*maxBytes || used.kept > maxBytes {
			t.Errorf("%.60s: %v; allocated %d MiB, %+v", expression, err, allocated>>20, used)
		}
	}
	var used budget
	if got := outcome(compiled(t, `l.map(a, l[0]).all(a, l[0] == 0) && size([0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map(a, s + s + s)) > 0`,
		Options{Limits: used.limits()}), record); got != "true" || used.kept < 2_000_000 || used.pauses == 0 {
		t.Errorf("within the limits: %s, %+v", got, used)
	}
	for _, expression := range []string{`a == "` + strings.Repeat("x", MaxLength) + `"`, `a.matches("(?:abcdefghij){1000}")`} {
		if New(Options{Limits: used.limits()}).SetExpression(expression) == nil || New(Options{}).SetExpression(expression) != nil {
			t.Errorf("%.40s must compile only without limits", expression)
		}
	}
}

func TestFieldsAsJSONAndCSV(t *testing.T) {
	const list = `record.time, record.key,amount,id,café,note,to,items[1].sku,record.headers.trace-id,record.value["user-id"],record.headers,gone`
	e := New(Options{})
	must(t, e.SetFields(list))
	asJSON, err := e.JSONOutput()(nil, nil, order())
	must(t, err)
	asCSV, err := e.CSVOutput(false)(nil, nil, order())
	must(t, err)
	const want = `{"record.time":"2026-03-01T12:00:00.000Z","record.key":"4711","amount":100.50,"id":9007199254740993,` +
		`"café":"=\"é","note":null,"to":{"city":"Oslo"},"items[1].sku":"b","record.headers.trace-id":"b",` +
		`"record.value[\"user-id\"]":1,"record.headers":{"null":null,"trace-id":"b"},"gone":null}
record.time,record.key,amount,id,café,note,to,items[1].sku,"record.headers.trace-id","record.value[""user-id""]",record.headers,gone
"2026-03-01T12:00:00.000Z","4711",100.50,9007199254740993,"'=""é",,"{""city"":""Oslo""}","b","b",1,"{""null"":null,""trace-id"":""b""}",
`
	if got := string(asJSON) + string(asCSV); got != want {
		t.Errorf("got\n%s", got)
	}
	if got := outcome(e, order()); got != "topic orders: no record has the field gone (1 checked)" {
		t.Error(got)
	}
	for _, list := range []string{"", "a,", "a,,b", "a..b", "a[", "a[x]", "“a”", "record", "record.size"} {
		if New(Options{}).SetFields(list) == nil {
			t.Errorf("%q was accepted", list)
		}
	}
}

// Avro and Protobuf omit the trailing zeros of a timestamp, so the order of the texts is not that of the times.
func TestTwoTimesInTextAreComparedAsTimes(t *testing.T) {
	record := &kgo.Record{Value: []byte(`{"placed":"2026-03-01T12:00:00Z","paid":"2026-03-01T12:00:00.5Z","day":"2026-03-01"}`)}
	for _, expression := range []string{
		`paid > placed`, `paid >= "2026-03-01T12:00:00Z"`, `paid == "2026-03-01T12:00:00.500Z"`,
		`placed > "2026-03-01T13:00:00+02:00"`, `placed < "2026-03-01 13:00:00"`, `placed in ["2026-03-01T12:00:00.000Z"]`,
		`day + day == "2026-03-012026-03-01" && day > "2026-03" && day != "2026-03-01x"`,
	} {
		if got := outcome(compiled(t, expression, Options{}), record); got != "true" {
			t.Errorf("%s: %s", expression, got)
		}
	}
}

func TestCommonSpellingsOfATimeAreEqual(t *testing.T) {
	for _, text := range []string{
		"2026-03-01T12:00Z", "2026-03-01T12:00", "2026-03-01 12:00", "2026-03-01 13:00:00+01:00", "2026-03-01 13:00:00+01",
		"2026-03-01T13:00:00.000+0100", "2026-03-01 13:00:00 +0100", "2026-03-01 12:00:00.000000 UTC",
	} {
		record := &kgo.Record{Value: []byte(`{"at":"` + text + `","later":"2026-03-01T12:00:30Z"}`)}
		expression := `at == "2026-03-01T12:00:00Z" && later > "` + text + `"`
		if got := outcome(compiled(t, expression, Options{}), record); got != "true" {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func TestItemsOfDifferentTypesAreATypeError(t *testing.T) {
	for want, expressions := range map[string][]string{
		"true": {`[status, count] in [["failed", 3.0]]`, `[status, count] in [["a", "b"], ["failed", 3]]`},
		"false": {
			`[status, count] in [["failed", 4]]`, `[status, count] in [["a", "b"], ["a", 3]]`, `[note, count] == ["a", 3]`,
			`[count] == ["3", 1]`,
		},
		"if their items differ in type": {
			`[status, count] in [["failed", "3"]]`, `[status, count] in [["sent", "3"]]`, `[note, count] in [["a", "3"]]`,
			`[status, count] != ["failed", "3"]`, `[[count]] == [["3"]]`, `to == {"city": 1}`, `[to] == [[1]]`,
		},
	} {
		for _, expression := range expressions {
			got := outcome(compiled(t, expression, Options{}), order())
			if got != want && (!strings.Contains(want, " ") || !strings.Contains(got, want)) {
				t.Errorf("%s: %s\nwant %s", expression, got, want)
			}
		}
	}
}

func TestTimesOfDayAreComparedByMeaning(t *testing.T) {
	record := &kgo.Record{Value: []byte(`{"at":"10:00:00","later":"10:00:00.25","odd":"9:60"}`)}
	for _, expression := range []string{
		`at > "9:00" && at <= "10:00" && at < "24:00" && at == "10:00" && at != "10:00:01" && at.startsWith("10:")`,
		`later > at && later < "10:00:00.3" && later == "10:00:00.250"`, `at in ["10:00"] && [at, 1] in [["10:00", 1]]`,
		`odd != "10:00" && odd > "10:00" && at != "10:00.0" && at != "10:00:00."`,
	} {
		if got := outcome(compiled(t, expression, Options{}), record); got != "true" {
			t.Errorf("%s: %s", expression, got)
		}
	}
	for _, expression := range []string{`at > "9"`, `"9:00 PM" > at`, `at <= "9.30"`} {
		if got := outcome(compiled(t, expression, Options{}), record); !strings.Contains(got, "write a time of day as") {
			t.Errorf("%s: %s", expression, got)
		}
	}
	for _, expression := range []string{`at == "10:00"`, `record.key in ["10:00"]`} {
		if compiled(t, expression, Options{}).Condition("t", true) != nil {
			t.Errorf("%s: an index would miss the other spellings", expression)
		}
	}
}
