//go:build integration

package rowfile

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestDamagedTextGivesOnlyJSON(t *testing.T) {
	const signs = "\"\\,;:{}[]\n\r\t 0-.eu#\x00\xff"
	random := rand.New(rand.NewPCG(2, 2))
	for i := range 2000 {
		text := []byte([]string{plain, asJSON, `[{"a":[-1.5e+3,"\u00e9\n",{}],"b":null},0]`}[i%3])
		for range 1 + random.IntN(3) {
			text[random.IntN(len(text))] = signs[random.IntN(len(signs))]
		}
		text = text[:1+random.IntN(len(text))]
		rows, _ := read(string(text), Options{})
		for row := range strings.Lines(rows) {
			if !json.Valid([]byte(row)) {
				t.Fatalf("%q gives %q", text, row)
			}
		}
	}
}

// With a delimiter as rare as ~, no row takes the short way.
func TestPlainRowsAreReadAsAllOthers(t *testing.T) {
	cells := []string{"", "", "1", "1", "-0.5", "01", "1e", "12345678901234567890", "true", "TRUE", "NA", `\N`, " a", "a ", "é", `"a"`}
	random := rand.New(rand.NewPCG(3, 3))
	text := "a,b,c"
	for range 4000 {
		row := make([]string, 2+random.IntN(3))
		for i := range row {
			row[i] = cells[random.IntN(len(cells))]
		}
		text += "\n" + strings.Join(row, ",")
	}
	for _, fields := range [][]string{nil, {"c", "a", "b", "a"}} {
		options := Options{Fields: fields, Delimiter: ',', HeaderLine: 1, Types: map[string]Type{"a": Number, "b": Boolean, "c": Text}}
		got, _ := read(text, options)
		options.Delimiter = '~'
		if want, _ := read(with(text, ",", "~"), options); got != want || got == "" {
			t.Errorf("fields %v: %d bytes, want %d", fields, len(got), len(want))
		}
	}
}
