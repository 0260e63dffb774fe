//go:build integration

package rowfile

import (
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

func TestALargeParquetRowIsRefusedBeforeItTakesMemory(t *testing.T) {
	// repeated returns a file with rows that have so many copies of a value.
	repeated := func(value string, counts ...int) string {
		var out strings.Builder
		leaf := parquet.Repeated(parquet.Encoded(parquet.String(), &parquet.RLEDictionary))
		w := parquet.NewWriter(&out, parquet.NewSchema("", parquet.Group{"a": leaf}), parquet.Compression(&parquet.Zstd),
			parquet.SkipPageBounds("a"), parquet.DataPageStatistics(false))
		element := parquet.ValueOf(value)
		for _, count := range counts {
			row := make(parquet.Row, count)
			for i := range row {
				row[i] = element.Level(min(i, 1), 1, 0)
			}
			w.WriteRows([]parquet.Row{row})
		}
		w.Close()
		return out.String()
	}
	for name, c := range map[string]textCase{
		"a long list":           {content: repeated("", maxRowValues+1), told: errManyValues.Error()},
		"one among short lists": {content: repeated("", maxRowValues+1, 1), told: errManyValues.Error()},
		"a repeated string":     {content: repeated(strings.Repeat("x", 1<<20), 40), told: errLargeRow.Error()},
		"a large page":          {content: repeated(strings.Repeat("x", maxPageBytes), 1), told: errLargePage.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			if bytes := allocated(func() { c.run(t) }); bytes > 256<<20 {
				t.Errorf("%d MiB were allocated", bytes>>20)
			}
		})
	}
}

func TestLargeParquetPagesAreLimitedTogether(t *testing.T) {
	type wide struct {
		A, B, C, D, E, F, G, H string `parquet:",plain"`
	}
	s := strings.Repeat("x", 20<<20)
	content := parquetOf(t, []wide{{s, s, s, s, s, s, s, s}}, parquet.Compression(&parquet.Zstd),
		parquet.DataPageStatistics(false), parquet.SkipPageBounds("A"), parquet.SkipPageBounds("B"),
		parquet.SkipPageBounds("C"), parquet.SkipPageBounds("D"), parquet.SkipPageBounds("E"),
		parquet.SkipPageBounds("F"), parquet.SkipPageBounds("G"), parquet.SkipPageBounds("H"))
	textCase{content: content, told: errLargePage.Error()}.run(t)
}
