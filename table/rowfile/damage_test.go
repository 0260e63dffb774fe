package rowfile

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"
	"github.com/pierrec/lz4/v4"
)

func TestPackedFilesAreReadToTheirEndOrRefused(t *testing.T) {
	for name, file := range map[string]string{
		"gzip": packed(gzip.NewWriter, asJSON), "lz4": packed(lz4.NewWriter, asJSON),
		"zstd": packed(func(w io.Writer) *zstd.Encoder { e, _ := zstd.NewWriter(w); return e }, asJSON),
	} {
		t.Run(name+" joined", textCase{content: file + file, rows: asJSON + asJSON}.run)
		for size := 4; size < len(file); size++ {
			if _, told := read(file[:size], Options{}); told == "" {
				t.Errorf("%s: %d of %d bytes pass for a whole file", name, size, len(file))
			}
		}
	}
}

// The producer holds some hundred pieces.
func TestAQuoteThatIsNeverClosedMakesOnePieceLarge(t *testing.T) {
	const count = 30_000
	row := "1," + strings.Repeat("x", 100)
	r, err := Open(strings.NewReader("a,b\n1,x\n2,\"x\n"+strings.Repeat(row+"\n", count)), Options{})
	if err != nil {
		t.Fatal(err)
	}
	var p Piece
	var large, whole int
	for err = r.Next(&p); err == nil; err = r.Next(&p) {
		if len(p.text) > pieceBytes {
			large++
		}
		for _, raw := range p.rows {
			if string(raw.text) == row {
				whole++
			}
		}
	}
	if !errors.Is(err, io.EOF) || large != 1 || whole != count {
		t.Errorf("%d large pieces, %d whole rows, %v", large, whole, err)
	}
}

func TestBytesThatAnEncodingLacksRejectTheirRow(t *testing.T) {
	for name, c := range map[string]textCase{
		"shift-jis": {content: "a,b\n1,\x82\xa0\n2,\xff\n", rows: `{"a":1,"b":"あ"}`, told: "line 3: it has bytes"},
		"utf-16le":  {content: encoded("utf-16le", "a,b\n1,\ufffd\n"), rows: `{"a":1,"b":"` + replacement + `"}`},
	} {
		c.options.Encoding = named(name)
		t.Run(name, c.run)
	}
}

func TestDamageFollowsTheRowsOfTheRepairedFile(t *testing.T) {
	random, rows, table := rand.NewChaCha8([32]byte{}), make([]string, 2500), "n,text\n"
	var cells []string
	for i := range rows {
		text := noise(random, 1000)
		rows[i], cells = fmt.Sprintf(`{"n":%d,"text":%q}`, i, text), append(cells, fmt.Sprintf("%d,%s\n", i, text))
	}
	lines, table := strings.Join(rows, "\n")+"\n", table+strings.Join(cells, "")
	smallBlocks := func(w io.Writer) *lz4.Writer {
		writer := lz4.NewWriter(w)
		writer.Apply(lz4.BlockSizeOption(lz4.Block64Kb))
		return writer
	}
	place := regexp.MustCompile(`(line|row) \d+.*truncated`)
	for name, file := range map[string]string{
		"JSON Lines": lines, "joined": strings.Join(rows, ""), "an array": "[" + strings.Join(rows, ",") + "]",
		"gzip": packed(gzip.NewWriter, lines), "CSV in gzip": packed(gzip.NewWriter, table),
		"zstd": packed(zstdWriter, lines), "lz4": packed(smallBlocks, lines),
	} {
		all, err := numberedRows(file, Options{})
		if err != nil || len(all) != len(rows) {
			t.Fatalf("%s: %d rows, %v", name, len(all), err)
		}
		for _, size := range []int{len(file) / 10, len(file) * 3 / 4, len(file) - 2} {
			got, err := numberedRows(file[:size-3], Options{})
			if name == "gzip" || name == "CSV in gzip" || name == "zstd" || name == "lz4" {
				expectRows(t, got, err, "", "truncated")
			} else if !place.MatchString(fmt.Sprint(err)) || !slices.Equal(got, all[:len(got)]) || size > len(file)/2 && len(got) < len(all)/2 {
				t.Errorf("%s, %d bytes: %d rows, %v", name, size, len(got), err)
			}
		}
	}
}

func TestNoRowOfACompressedFilePrecedesItsChecksum(t *testing.T) {
	random, lines := rand.NewChaCha8([32]byte{}), new(strings.Builder)
	for lines.Len() < 2*sampleBytes {
		fmt.Fprintf(lines, "{\"text\":%q}\n", noise(random, 1000))
	}
	flip := func(file string, at int) string { return file[:at] + string([]byte{file[at] ^ 1}) + file[at+1:] }
	gzipped := packed(gzip.NewWriter, lines.String())
	for name, file := range map[string]string{
		"gzip": gzipped, "zstd": packed(zstdWriter, lines.String()), "lz4": packed(lz4.NewWriter, lines.String()),
		"zip": zipped(lines.String(), "a"), "gzip twice": packed(gzip.NewWriter, gzipped),
	} {
		for content, want := range map[string]int{file: countLines([]byte(lines.String())), flip(file, len(file)*9/10): 0} {
			for _, in := range []io.Reader{strings.NewReader(content), struct{ io.Reader }{strings.NewReader(content)}} {
				r, err := Open(in, Options{})
				if rows, err := describeRows(r, err, fieldsText); len(rows) != want || (err == nil) != (want > 0) {
					t.Errorf("%s from %T: %d rows, want %d; %v", name, in, len(rows), want, err)
				}
			}
		}
	}
}

func TestDamageAtTheEndOfJSONIsNotAMalformedRow(t *testing.T) {
	for content, want := range map[string][2]string{
		`[{"a":1},23`:            {`1 {"a":1}`, "row 2: the file is truncated"},
		"{\"a\":1}\n{\"a\":2":    {`1 {"a":1}`, "line 2: the file is truncated"},
		"{\"a\":1}\n{\"a\":2\n":  {`1 {"a":1}` + "\nbad 2: it is not JSON", ""},
		"{\"a\":1}\n{\"a\":2,,}": {`1 {"a":1}` + "\nbad 2: it is not JSON", ""},
	} {
		rows, err := numberedRows(content, Options{})
		expectRows(t, rows, err, want[0], want[1])
	}
}

func TestDamageInParquetFollowsTheEarlierRowGroups(t *testing.T) {
	type row struct {
		City string `parquet:"city,plain"`
	}
	file := parquetOf(t, []row{{"Oslo"}, {"Rome"}, {"Bern"}}, parquet.MaxRowsPerRowGroup(2))
	rows, err := numberedRows(with(file, "Bern", "Bonn"), Options{})
	expectRows(t, rows, err, `1 {"city":"Oslo"}`+"\n"+`2 {"city":"Rome"}`, "after row 2: the Parquet file is corrupt")
}

func TestFirehoseObjectsAndMembersAreJoined(t *testing.T) {
	joined := with(asJSON, "\n", "")
	member := packed(gzip.NewWriter, joined)
	for name, c := range map[string]textCase{
		"objects":              {content: joined, rows: asJSON},
		"members":              {content: member + member, rows: asJSON + asJSON},
		"members in gzip":      {content: packed(gzip.NewWriter, member+member), rows: asJSON + asJSON},
		"a member that is cut": {content: member + member[:5], told: "line 1, after 166 bytes of content: the file is truncated"},
	} {
		t.Run(name, c.run)
	}
}
