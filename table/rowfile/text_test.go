package rowfile

import (
	"archive/zip"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"golang.org/x/text/encoding"

	"github.com/firnlog/firn/internal/textfile"
)

// read returns the good rows, a line each, and all that a user is told.
func read(content string, options Options) (rows, told string) {
	r, err := Open(strings.NewReader(content), options)
	if err != nil {
		return "", err.Error()
	}
	defer r.Close()
	var good strings.Builder
	var p Piece
	for err = r.Next(&p); err == nil; err = r.Next(&p) {
		r.Decode(&p, func(row *Row) error {
			switch {
			case row.Err != nil:
				told += fmt.Sprintf("%s %d: %v\n", r.Unit(), row.Number, row.Err)
			case len(row.Fields) > 0:
				fmt.Fprintf(&good, "%q\n", row.Fields)
			default:
				fmt.Fprintf(&good, "%s\n", row.Value)
			}
			return nil
		})
	}
	if err != io.EOF {
		told += err.Error()
	}
	return good.String(), told + strings.Join(r.Notes(), "\n")
}

func named(name string) encoding.Encoding {
	found, err := textfile.Encoding(name)
	if err != nil {
		panic(err)
	}
	return found
}

func encoded(name, text string) string {
	out, _ := named(name).NewEncoder().String(text)
	return out
}

func packed[W io.WriteCloser](pack func(io.Writer) W, text string) string {
	var out bytes.Buffer
	w := pack(&out)
	io.WriteString(w, text)
	w.Close()
	return out.String()
}

func zipped(text string, names ...string) string {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, name := range names {
		w, _ := archive.Create(name)
		io.WriteString(w, text)
	}
	archive.Close()
	return out.String()
}

const (
	header = "city,zip,price,late\n"
	body   = "Zürich,01569,1234.5,true\nRome,10001,-4,false\nOslo,94105,,true\n"
	plain  = header + body
	asJSON = `{"city":"Zürich","zip":"01569","price":1234.5,"late":true}
{"city":"Rome","zip":"10001","price":-4,"late":false}
{"city":"Oslo","zip":"94105","price":null,"late":true}
`
)

func with(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }

type textCase struct {
	content string
	options Options
	rows    string
	told    string // a part of it; empty: nothing is
}

func (c textCase) run(t *testing.T) {
	rows, told := read(c.content, c.options)
	if strings.TrimSpace(rows) != strings.TrimSpace(c.rows) || !strings.Contains(told, c.told) || c.told == "" && told != "" {
		t.Errorf("got\n%s%s\nwant\n%s\n%s", rows, told, c.rows, c.told)
	}
}

func TestATableIsTheSameHoweverItWasSaved(t *testing.T) {
	array := "[" + with(strings.TrimSpace(asJSON), "\n", ",") + "]"
	var indented bytes.Buffer
	json.Indent(&indented, []byte(array), "", "  ")
	newZstd := func(w io.Writer) *zstd.Encoder { e, _ := zstd.NewWriter(w); return e }
	cases := map[string]textCase{
		"semicolons":                {content: with(plain, ",", ";")},
		"tabs":                      {content: with(plain, ",", "\t")},
		"bars":                      {content: with(plain, ",", "|")},
		"a delimiter that is given": {content: with(plain, ",", "~"), options: Options{Delimiter: '~'}},
		"spaces around values":      {content: with(plain, ",", " , ")},
		"all in quotes":             {content: `"` + with(strings.TrimSpace(plain), ",", `","`, "\n", "\"\r\n\"") + `"`},
		"a delimiter ends each row": {content: with(plain, "\n", ",\n")},
		"all but the header":        {content: header + with(body, "\n", ",\n")},
		"rows of bare delimiters":   {content: plain + ",,,\n,,,\n"},
		"booleans in capitals":      {content: with(plain, "true", "TRUE", "false", "False")},
		"NA":                        {content: with(plain, ",,", ",NA,")},
		"Excel's first line":        {content: "sep=:\n" + with(plain, ",", ":"), told: "header is line 2"},
		"a title":                   {content: "Sales, 2013\n\n" + plain, told: "header is line 3"},
		"a padded title":            {content: "Sales,,,\n,,,\n" + plain, told: "header is line 3"},
		"a title longer than it":    {content: strings.Repeat("Sales\n", 9) + with(plain, ",", ";"), told: "header is line 10"},
		"remarks":                   {content: "# a, b, c, d\n# Source: x\n" + plain, told: "header is line 3"},
		"names of groups":           {content: "Place,,Money,State\n" + plain, told: "header is line 2"},
		"a header that is given":    {content: "a,b,c,d\n" + plain, options: Options{HeaderLine: 2}},
		"no header":                 {content: body, options: Options{Columns: []string{"city", "zip", "price", "late"}}},
		"a fence":                   {content: "```csv\n" + plain + "```\n", told: "header is line 2"},
		"units":                     {content: header + ",,$,\n" + body, told: "line 2: it looks like a row of units"},
		"totals":                    {content: plain + "Total,,1230.5,\n", told: "line 5: it looks like a row of totals"},
		"joined files":              {content: with(plain, "Oslo", "\ufeff"+header+"Oslo"), told: "line 4: it repeats"},
		"a short row":               {content: with(plain, "Oslo", "a,b\nOslo"), told: "line 4: the table has 4 columns"},
		"a long row":                {content: plain + "a,b,c,d,e", told: "this row has 5"},
		"a stray quote":             {content: with(plain, "Rome", "\"a,1,2,true\nRome", "Oslo", `"Oslo"`), told: "line 3: a quote"},
		"a damaged row":             {content: plain + "\xff,1,2,true", options: Options{Encoding: named("UTF-8")}, told: "line 5: it is not UTF-8"},
		"a single damaged row":      {content: plain + "\xff,1,2,true", told: "line 5: it is not UTF-8"},
		"a mark against --encoding": {content: "\ufeff" + plain, options: Options{Encoding: named("latin1")}},
		"decimal commas":            {content: with(plain, ",", ";", "1234.5", "1.234,5", "-4", "4-"), options: Options{Decimal: ','}},
		"spaces between thousands":  {content: with(plain, ",", ";", "1234.5", "1\u00a0234,5", "-4", "−4"), options: Options{Decimal: ','}},
		"commas between thousands":  {content: with(plain, "1234.5", `"1,234.5"`, "-4", "(4)"), options: Options{Decimal: '.'}},

		"an array":               {content: array},
		"an indented array":      {content: indented.String()},
		"a comma after the last": {content: "[\n" + with(asJSON, "\n", ",\n") + "]"},
		"indented objects":       {content: with(asJSON, "{", "{\n ", ",", ",\n ", "}", "\n}")},
		"an array in an object":  {content: `{"n":[1],"a":{"b":` + array + `},"z":[2]}`, options: Options{Array: "a.b"}},
		"an array that is cut":   {content: array[:len(array)-1], told: "after row 3: the file is truncated"},
		"a bad element":          {content: `[{"a":NaN},` + array[1:], told: "row 1: it is not JSON near"},
		"a comment and a fence":  {content: "```json\n// sales\n" + asJSON + "```", told: `"// sales": a line that starts with`},
		"a comment in an array":  {content: "[\n# sales\n" + array[1:], told: `"# sales": a line that starts with`},
		"a second outer object":  {content: `{"a":` + array + `,"z":"}"}` + "\n" + `{"a":[1]}`, options: Options{Array: "a"}, told: "row 4: it follows"},
		"a bad first line":       {content: "{\"city\":\n" + asJSON, told: "line 1: it is not JSON"},
	}
	for format, text := range map[string]string{"CSV": plain, "JSON Lines": asJSON} {
		for name, content := range map[string]string{
			"plain": text, "CRLF": with(text, "\n", "\r\n"), "CR": with(text, "\n", "\r"),
			"mixed line ends": strings.Replace(text, "\n", "\r\n", 2), "no last line end": strings.TrimSpace(text),
			"blank lines": with(text, "\n", "\n  \n\n"), "a byte order mark": "\ufeff" + text,
			"UTF-16": encoded("utf-16le", "\ufeff"+text), "big-endian UTF-16": encoded("utf-16be", "\ufeff"+text),
			"gzip": packed(gzip.NewWriter, text), "zstd": packed(newZstd, text), "lz4": packed(lz4.NewWriter, text),
			"zip": zipped(text, "a", "__MACOSX/._a"),
		} {
			cases[format+", "+name] = textCase{content: content}
		}
		for _, name := range []string{"latin1", "Windows-1250", "cp850", "ISO-8859-15", "macroman", "gbk", "utf-16le", "utf-16be"} {
			cases[format+", "+name] = textCase{content: encoded(name, text), options: Options{Encoding: named(name)}}
		}
	}
	for name, c := range cases {
		c.rows = asJSON
		t.Run(name, c.run)
	}
}

func TestWhatIsInDoubtIsKeptOrNamed(t *testing.T) {
	for name, c := range map[string]textCase{
		"an empty file":      {},
		"only a header":      {content: header, options: Options{Name: "a.csv"}},
		"bzip2":              {content: "\x42\x5a\x68\x39\x31\x41\x59\x26\x53\x59\xbf\x87\x40\x7f\x00\x00\x03\x59\x00\x00\x10\x00\x04\x30\x00\x30\x00\x20\x00\x30\xc0\x08\x69\xb2\x88\x23\x27\x8b\xb9\x22\x9c\x28\x48\x5f\xc3\xa0\x3f\x80", rows: `{"a":1,"b":2}`},
		"an unknown charset": {content: encoded("latin1", plain), told: "line 2: it is not UTF-8: specify the file's encoding"},
		"no header":          {content: body, told: "--columns"},
		"a missing column":   {content: plain, options: Options{Fields: []string{"town"}}, told: "the columns are city, zip, price, late"},
		"a spreadsheet":      {content: zipped("", "[Content_Types].xml"), told: "save the sheet as CSV"},
		"several files":      {content: zipped(plain, "a", "b"), told: "has 2 files"},
		"an error page":      {content: "<!DOCTYPE html>", told: "HTML"},
		"a picture":          {content: "\x89PNG\r\n\x1a\n\x00\x00\x00", told: "line 1: it is not UTF-8"},
		"half a download":    {content: packed(gzip.NewWriter, plain)[:50], told: "truncated"},
		"an endless line":    {content: asJSON + strings.Repeat("x", MaxRowBytes+9), rows: asJSON, told: "line 4 is larger than 32 MiB"},
		"an outer object":    {content: `{"data":[{}]}`, rows: `{"data":[{}]}`, told: `--rows "data"`},
		"codes":              {content: "a,b\n007,12345678901234567890", rows: `{"a":"007","b":"12345678901234567890"}`},
		"a decimal comma":    {content: "a;b\n1,5;x", rows: `{"a":"1,5","b":"x"}`, told: `"1,5" in line 2`},
		"points, semicolons": {content: "a;b\n1.545;x", rows: `{"a":"1.545","b":"x"}`, told: "--decimal"},
		"the wrong mark":     {content: "a;b\n1.5;x", options: Options{Decimal: ','}, rows: `{"a":"1.5","b":"x"}`, told: "stays text"},
		"Namibia":            {content: "a,b,c,d\nNA,\"\",,\\N", options: Options{Name: "a.csv"}, rows: `{"a":"NA","b":"","c":null,"d":null}`},
		"odd names":          {content: ",a,a\n0,1,2", rows: `{"column_1":0,"a":1,"a_2":2}`},
		"inches":             {content: "a\tb\n\"x\" y\t5\"", rows: `{"a":"\"x\" y","b":"5\""}`, told: "stays text"},
		"given types": {content: "a,b\n1,2\n3,x", options: Options{Types: map[string]Type{"": Text, "b": Number}},
			rows: `{"a":"1","b":2}` + "\n" + `{"a":"3","b":"x"}`, told: `"x" in line 3`},
		"fields of CSV": {content: "A,b\n\"x\"\"\",2", options: Options{Fields: []string{"b", "a"}}, rows: `["2" "x\""]`},
		"fields of JSON": {content: `{"A":0,"a":"\u00e9","b":{"c":[1]},"\u00fc":2}`,
			options: Options{Fields: []string{"a", "b.c", "ü", "z"}}, rows: `["é" "[1]" "2" ""]`},
	} {
		t.Run(name, c.run)
	}
}

func TestTextInAnotherEncodingGivesNoRowAndNamesTheFlag(t *testing.T) {
	ascii := with(plain, "ü", "u")
	for name, content := range map[string]string{
		"UTF-16LE": encoded("utf-16le", ascii), "UTF-16BE": encoded("utf-16be", ascii),
		"UTF-16 after an empty line": encoded("utf-16le", "\n"+ascii), "JSON in UTF-16": encoded("utf-16le", asJSON),
		"UTF-16 with a Chinese header": encoded("utf-16le", "名前\na\n"),
		"UTF-32":                       "\xff\xfe\x00\x00a\x00\x00\x00\n\x00\x00\x001\x00\x00\x00",
		"Latin-1 in one row":           encoded("latin1", plain), "JSON in Latin-1": encoded("latin1", asJSON),
		"Latin-1 after UTF-8": plain + encoded("latin1", body+body), "Shift JIS": encoded("sjis", "a,b\n1,東京\n"),
	} {
		t.Run(name, textCase{content: content, told: "--encoding"}.run)
	}
}

func TestTheSampleMayEndWithinACharacter(t *testing.T) {
	content := `"` + strings.Repeat("a", sampleBytes-2) + "€\"\n"
	textCase{content: content, rows: content, options: Options{Format: JSONLines}}.run(t)
}

func TestRowsCrossTheBordersOfPieces(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	parts := []string{"a", "long enough", `"`, ",", "\n", "\r\n", " ", `\`, "é", "\x02", "]", "}"}
	var table, lines bytes.Buffer
	w := csv.NewWriter(&table)
	w.Write([]string{"n", "text"})
	for n := 0; table.Len() < 2*sampleBytes; n++ {
		text := "x"
		for range random.IntN(30) {
			text += parts[random.IntN(len(parts))]
		}
		if n == 5000 {
			text = strings.Repeat("\"\n", pieceBytes)
		}
		w.Write([]string{fmt.Sprint(n), text})
		json.NewEncoder(&lines).Encode(map[string]any{"n": n, "text": text})
	}
	w.Flush()
	for _, content := range []string{table.String(), lines.String(), "[" + with(lines.String(), "\n", ",") + "]"} {
		if rows, told := read(content, Options{KeepSpaces: true}); rows != lines.String() || told != "" {
			t.Errorf("%.20q: %d bytes of rows, want %d; %.200s", content, len(rows), lines.Len(), told)
		}
	}
}

func TestRowsAreReadWithoutAllocating(t *testing.T) {
	for _, content := range []string{header + strings.Repeat(body, 8000), strings.Repeat(asJSON, 8000)} {
		r, err := Open(strings.NewReader(content), Options{Fields: []string{"zip"}})
		if err != nil {
			t.Fatal(err)
		}
		var p Piece
		if n := testing.AllocsPerRun(3, func() {
			r.Next(&p)
			r.Decode(&p, func(*Row) error { return nil })
		}); n > 5 || p.Len() != pieceRows {
			t.Errorf("%s: %v allocations for %d rows", r.Format, n, p.Len())
		}
	}
}

func TestACutOffCSVRowStopsTheFileButAFooterDoesNot(t *testing.T) {
	const (
		truncated, short = "the file is truncated", "but this row has"
		numbers, names   = "id,a,b\n1,x,y\n", "name,a,b\nAda Lovelace,x,y\n"
	)
	for content, want := range map[string]string{
		plain + "Bern,30": "line 5: " + truncated, plain + "Be": truncated, plain + `Bern,3000,1,"tr`: truncated,
		numbers + "2": truncated, numbers + "2,x": truncated, names + "Alan Turing,x": truncated,
		"at,a,b\n2026-03-01 12:00,x,y\n2026-03-01 1": truncated,

		plain + "Bern,30\n": short, plain + "Source: census": short, plain + "Printed on May 1, 2026": short,
		plain + "Total,3": short, numbers + "1 row selected.": short, numbers + "TRAILER,1": short, names + "(1 row)": short,
	} {
		if _, told := read(content, Options{Name: "a.csv"}); !strings.Contains(told, want) {
			t.Errorf("%q: got %q, want %q", content, told, want)
		}
		if _, told := read(content, Options{Name: "a.csv", RejectCutRow: true}); told == "" || strings.Contains(told, truncated) {
			t.Errorf("%q with RejectCutRow: got %q", content, told)
		}
	}
}

func TestOneDamagedRowOfAnArrayOnOneLineIsRejectedAlone(t *testing.T) {
	rows, told := read(`[{"a":"Zoë"},{"a":"東京"},{"a":"Köln"},{"a":"`+"\xe9"+`"}]`, Options{})
	if strings.Count(rows, "\n") != 3 {
		t.Errorf("got %q, and was told: %s", rows, told)
	}
}

// Some characters of GBK are also valid UTF-8: 毛 reads as ë.
func TestAShortFileInGBKGivesNoRow(t *testing.T) {
	textCase{content: encoded("gbk", "name,n\n毛,1\n北京,2\n"), told: "--encoding"}.run(t)
}
