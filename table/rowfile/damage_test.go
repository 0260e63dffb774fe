package rowfile

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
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
