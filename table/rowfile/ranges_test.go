package rowfile

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// object counts the requests that a bucket would get.
type object struct {
	*strings.Reader
	requests, bytes, closed int
}

func (o *object) ReadAt(p []byte, position int64) (int, error) {
	o.requests, o.bytes = o.requests+1, o.bytes+len(p)
	return o.Reader.ReadAt(p, position)
}

func (o *object) Close() error {
	o.closed++
	return nil
}

func noise(random *rand.ChaCha8, size int) string {
	data := make([]byte, size/2)
	random.Read(data)
	return hex.EncodeToString(data)
}

func TestRangesAreFewAndNeedNoTemporaryFile(t *testing.T) {
	type row struct{ A, B, C, D string }
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	random, rows, lines := rand.NewChaCha8([32]byte{}), make([]row, 2000), new(strings.Builder)
	for i := range rows {
		rows[i] = row{fmt.Sprint(i), noise(random, 9000), noise(random, 100), noise(random, 100)}
		fmt.Fprintf(lines, "{\"A\":\"%d\",\"C\":%q}\n", i, rows[i].C)
	}
	for name, file := range map[string]string{
		"a large row group": parquetOf(t, rows, parquet.PageBufferSize(16<<10)),
		"small row groups":  parquetOf(t, rows, parquet.MaxRowsPerRowGroup(250)),
		"zip":               zipped(lines.String(), "a.jsonl"),
	} {
		in := &object{Reader: strings.NewReader(file)}
		r, err := Open(in, Options{Fields: []string{"A", "C"}})
		got, err := describeRows(r, err, fieldsText)
		if err != nil || len(got) != len(rows) || in.requests > 14 || in.bytes > len(file)+64<<10 || in.closed > 0 {
			t.Fatalf("%s: %d rows, %d requests for %d of %d bytes, %v", name, len(got), in.requests, in.bytes, len(file), err)
		}
		for i, row := range rows {
			if got[i] != fmt.Sprintf(" %q %q", row.A, row.C) {
				t.Fatalf("%s: row %d is %s", name, i+1, got[i])
			}
		}
	}
}

func TestRangesOfFewDaysAreOpenedOnceAndClosed(t *testing.T) {
	type exported struct {
		Key           []byte `parquet:"key"`
		Value         []byte `parquet:"value"`
		Partition     int32  `parquet:"partition"`
		Offset        int64  `parquet:"offset"`
		Timestamp     int64  `parquet:"timestamp,timestamp(millisecond)"`
		TimestampType int32  `parquet:"timestampType"`
	}
	files := map[string]string{
		"a": parquetOf(t, []exported{{Offset: 1}, {Offset: 2}}), "b": parquetOf(t, []exported{{Offset: 0}, {Offset: 3}}), "cut": "PAR1",
	}
	for names, want := range map[string][2]string{"a b": {"0\n1\n2\n3", ""}, "a cut": {"", "cut: the Parquet file is truncated"}} {
		var opened []*object
		r, err := OpenDays(strings.Fields(names), func(name string) (RandomAccess, error) {
			opened = append(opened, &object{Reader: strings.NewReader(files[name])})
			return opened[len(opened)-1], nil
		}, Options{})
		rows, err := describeRows(r, err, func(row *Row) string { return fmt.Sprint(row.Record.Offset) })
		expectRows(t, rows, err, want[0], want[1])
		if len(opened) != 2 || opened[0].closed != 1 || opened[1].closed != 1 {
			t.Errorf("%s: %d files were opened, the first two closed %d and %d times", names, len(opened), opened[0].closed, opened[1].closed)
		}
	}
}
