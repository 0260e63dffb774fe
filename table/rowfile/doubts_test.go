package rowfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestBackslashesAreReadOrReported(t *testing.T) {
	const (
		postgres = "id\tnote\n1\ta\\nb\\tc\n2\tC:\\\\temp\n3\t\n4\t\\N\n5\t \"q\"\n6\t\\\\N\n\\.\n"
		values   = `{"id":1,"note":"a\nb\tc"}` + "\n" + `{"id":2,"note":"C:\\temp"}` + "\n" + `{"id":3,"note":""}` + "\n" +
			`{"id":4,"note":null}` + "\n" + `{"id":5,"note":" \"q\""}` + "\n" + `{"id":6,"note":"\\N"}`
		spark  = "a,b\n\"w\\\"\",\"x,\\\\\"\n\"\",C:\\data\n"
		quoted = `{"a":"w\"","b":"x,\\"}` + "\n" + `{"a":"","b":"C:\\data"}`
	)
	backslash := Options{Escape: EscapeBackslash}
	for name, c := range map[string]textCase{
		"PostgreSQL":           {content: postgres, options: backslash, rows: values},
		"PostgreSQL with CRLF": {content: with(postgres, "\n", "\r\n"), options: backslash, rows: values},
		"PostgreSQL with bars": {content: with(postgres, "\t", "|"), options: Options{Escape: EscapePostgres}, rows: values},
		"MySQL":                {content: "a\tb\nx\\\ny\tp\\\tq\\0\n\t\n", options: backslash, rows: `{"a":"x\ny","b":"p\tq\u0000"}` + "\n" + `{"a":"","b":""}`},
		"codes of bytes":       {content: "a\tb\n\\303\\xa9\t\\xg\\\n", options: backslash, rows: `{"a":"é","b":"xg\n"}`},
		"a code of no letter":  {content: "a\tb\nx\t\\377\n", options: backslash, told: "line 2: it is not UTF-8"},
		"Spark":                {content: spark, options: backslash, rows: quoted},
		"Spark with tabs":      {content: with(spark, "a,b", "a\tb", `",`, "\"\t"), options: backslash, rows: quoted},

		"no flag for PostgreSQL": {content: "a\tb\nx\ty\\n\n", rows: `{"a":"x","b":"y\\n"}`, told: "--escape backslash"},
		"only a null shows it":   {content: "a\tb\n\t\\N\n", rows: `{"a":null,"b":null}`, told: "--escape backslash"},
		"no flag for Spark":      {content: spark, rows: `{"a":"","b":"C:\\data"}`, told: "use --escape backslash"},
		"a quote and a comma":    {content: "a,b\nx,y\n\"p\\\",q\",z\n", rows: `{"a":"x","b":"y"}`, told: "--escape backslash"},
		"a doubled backslash":    {content: "a,b\nx,\"p,\\\\\"\n", rows: `{"a":"x","b":"p,\\\\"}`, told: "--escape backslash"},
		"the other dialect":      {content: "a|b\nx|y\\n\n", options: backslash, rows: `{"a":"x","b":"y\\n"}`, told: "--escape postgres"},
		"JSON in CSV":            {content: "a,b\nx,\"[\"\"p\\\\\"\"]\"\n", rows: `{"a":"x","b":"[\"p\\\\\"]"}`},
		"only quotes show it":    {content: "a\tb\nx\t\"q\"\n", rows: `{"a":"x","b":"q"}`, told: "--escape postgres"},
		"quotes that are needed": {content: "a\tb\n\"p,q\"\t\"\"\"q\"\"\"\n", rows: `{"a":"p,q","b":"\"q\""}`},
		"quotes in the header":   {content: "\"a\"\tb\nx\t\"q\"\n", rows: `{"a":"x","b":"q"}`},
		"none":                   {content: "a\tb\nx\tC:\\temp\n", options: Options{Escape: EscapeNone}, rows: `{"a":"x","b":"C:\\temp"}`},
	} {
		c.options.Name = "a.csv"
		t.Run(name, c.run)
	}
}

func TestEscapedRowsCrossTheBordersOfPieces(t *testing.T) {
	const count = 3 * pieceRows * 4
	for escape, row := range map[Escape]string{EscapePostgres: "\\\\\\\n\"\\\tlong enough\tx\n", EscapeSpark: "\"\\\\\n\\\"\tlong enough\"\tx\n"} {
		rows, told := read("a\tb\n"+strings.Repeat(row, count), Options{Name: "a.tsv", Escape: escape})
		if want := strings.Repeat(`{"a":"\\\n\"\tlong enough","b":"x"}`+"\n", count); rows != want || told != "" {
			t.Errorf("%s: %d bytes of rows, want %d: %.200s", escape, len(rows), len(want), told)
		}
	}
}

func TestEmptyRowsAreKeptOrReported(t *testing.T) {
	const column, table = "note\n\"\"\n\n\"\"\"q\"\"\"\n", "a,b\n1,2\n,\n\n3,4\n"
	for name, c := range map[string]textCase{
		"one column":           {content: column, options: Options{Name: "a.csv"}, rows: `{"note":""}` + "\n" + `{"note":null}` + "\n" + `{"note":"\"q\""}`, told: "line 3: in a table with one column"},
		"one column, skipped":  {content: column, options: Options{Delimiter: ',', EmptyRows: SkipEmptyRows}, rows: `{"note":""}` + "\n" + `{"note":"\"q\""}`},
		"one column of COPY":   {content: "n\nx\n\n\\N\n", options: Options{Delimiter: '\t', Escape: EscapeBackslash}, rows: `{"n":"x"}` + "\n" + `{"n":""}` + "\n" + `{"n":null}`},
		"above the header":     {content: "\nn\n1\n", rows: `{"n":1}`, told: "header is line 2"},
		"between rows":         {content: table, rows: `{"a":1,"b":2}` + "\n" + `{"a":3,"b":4}`, told: "line 3: a row whose cells are all empty"},
		"between rows, kept":   {content: table, options: Options{EmptyRows: KeepEmptyRows}, rows: `{"a":1,"b":2}` + "\n" + `{"a":null,"b":null}` + "\n" + `{"a":3,"b":4}`},
		"quotes around values": {content: "a,b\n\"\",\"x\"\n", options: Options{Name: "a.csv"}, rows: `{"a":"","b":"x"}`},
	} {
		t.Run(name, c.run)
	}
}

func TestADecimalCommaPutsPointsInDoubt(t *testing.T) {
	const count = typeRows + 1
	many := func(row string) string { return strings.Repeat(row+"\n", count) }
	for name, c := range map[string]textCase{
		"tabs":          {content: "a\tb\n1.500\t7,25\n", rows: `{"a":"1.500","b":"7,25"}`, told: `column "a" stays text: its points`},
		"commas":        {content: "a,b\n1.500,\"1.234,50 €\"\n", rows: `{"a":"1.500","b":"1.234,50 €"}`, told: `column "a" stays text: its points`},
		"no such comma": {content: "a\tb\n1.500\tOslo, 1,2\n", rows: `{"a":1.500,"b":"Oslo, 1,2"}`},
		"a fraction":    {content: "a;b\n1.500;x\n1.5;y\n", rows: `{"a":1.500,"b":"x"}` + "\n" + `{"a":1.5,"b":"y"}`},
		"a late point":  {content: "a;b\n" + many("1;x") + "1.500;x\n1;x", rows: many(`{"a":1,"b":"x"}`) + `{"a":"1.500","b":"x"}` + "\n" + `{"a":1,"b":"x"}`, told: `"1.500" in line 10003`},
		"a late comma":  {content: "a\tb\n" + many("1.500\t") + "1\t7,25\n1\t", rows: many(`{"a":1.500,"b":null}`) + `{"a":1,"b":"7,25"}` + "\n" + `{"a":1,"b":null}`, told: "may be a decimal comma"},
	} {
		t.Run(name, c.run)
	}
}

func TestATableInOneObjectIsReported(t *testing.T) {
	var large []string
	for n := range sampleBytes / 8 {
		large = append(large, fmt.Sprintf(`"%d":1`, n))
	}
	for content, told := range map[string]string{
		`{"t":{"0":1,"1":2},"f":{"0":1.0,"1":null}}`: `orient="records"`,
		`{"t":{"0":1,"1":2}}`:                        `orient="records"`,
		`{"x":{"t":1,"f":2},"y":{"t":3,"f":4}}`:      `orient="records"`,
		`{"columns":["t"],"index":[0],"data":[[1]]}`: `orient="records"`,
		`{"t":[1,2],"f":[3,4]}`:                      `orient="records"`,
		`{"t":{` + strings.Join(large, ",") + `}}`:   `orient="records"`,
		`{"a":{"b":1}}`:                              "",
		`{"id":1,"from":{"x":1},"to":{"x":2}}`:       "",
	} {
		t.Run("", textCase{content: content, rows: content, told: told}.run)
	}
}

func TestDirectoriesGiveFields(t *testing.T) {
	files := []string{"t/year=2013/zip=10001/ok=true/a=b%2Fc%3D5%/f=1.csv", "year=__HIVE_DEFAULT_PARTITION__/zip=01569/=x/n=1/n=2/f"}
	constants := DirectoryFields(files, map[string]Type{"N": Text})
	first, second := Options{Constants: constants[0]}, Options{Constants: constants[1]}
	const fields = `"year":2013,"zip":"10001","ok":true,"a":"b/c=5%"}`
	for name, c := range map[string]textCase{
		"CSV":            {content: "x,y\n1,2\n", options: first, rows: `{"x":1,"y":2,` + fields},
		"JSON Lines":     {content: `{ }` + "\n" + `{"o":{"zip":1} }`, options: first, rows: `{` + fields + "\n" + `{"o":{"zip":1},` + fields},
		"null":           {content: `{}`, options: second, rows: `{"year":null,"zip":"01569","n":"2"}`},
		"in the row too": {content: `{"zip":"01569","year":null}`, options: second, rows: `{"zip":"01569","year":null,"n":"2"}`},
		"another value":  {content: `{"n":3}`, options: second, rows: `{"n":3,"year":null,"zip":"01569"}`, told: `its own value for "n"`},
		"no object":      {content: "[1]\n[2]", options: second, rows: "[1]\n[2]", told: "not an object"},
		"picked":         {content: "x,y\n1,2\n3,4\n", options: Options{Constants: constants[0], Fields: []string{"Zip", "y"}}, rows: `["10001" "2"]` + "\n" + `["10001" "4"]`},
	} {
		t.Run(name, c.run)
	}
}

func TestADirectoryNamedNULLIsNullOnlyAmongNumbersAndBooleans(t *testing.T) {
	constants := DirectoryFields([]string{"n=NULL/ok=NULL/f", "name=NULL/f", "n=1/ok=true/name=Li/f"}, nil)
	t.Run("null", textCase{content: `{}`, options: Options{Constants: constants[0]}, rows: `{"n":null,"ok":null}`}.run)
	t.Run("text", textCase{content: `{}`, options: Options{Constants: constants[1]}, rows: `{"name":"NULL"}`, told: "name=NULL"}.run)
}

func TestNotesBeyondTheLimitAreCounted(t *testing.T) {
	_, told := read("a"+strings.Repeat(";a", maxNotes+2)+"\n1,5"+strings.Repeat(";1,5", maxNotes+2), Options{Delimiter: ';'})
	if !strings.HasSuffix(told, "further notes: 3") {
		t.Error(told)
	}
}
