//go:build integration

package importer

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// compareImports imports two arguments in turn, and reports the time of the second as a multiple of that of the first.
func compareImports(b *testing.B, base, other string) {
	broker := firntest.Start(b).Addr()
	var took [2]time.Duration
	for n := 0; b.Loop(); n++ {
		for i, argument := range []string{base, other} {
			command, began := Command(), time.Now()
			command.SetArgs([]string{fmt.Sprint("t", n, "-", i), argument, "--create", "-b", broker})
			command.SetOut(io.Discard)
			command.SetErr(io.Discard)
			if err := command.ExecuteContext(b.Context()); err != nil {
				b.Fatal(err)
			}
			took[i] += time.Since(began)
		}
	}
	b.ReportMetric(took[0].Seconds()/float64(b.N), "s/base")
	b.ReportMetric(float64(took[1])/float64(took[0]), "time/base")
}

// fileOf returns rows of 200 bytes.
func fileOf(file, rows int) string {
	var text strings.Builder
	for row := range rows {
		fmt.Fprintf(&text, `{"file":%d,"row":%d,"text":"%0170d"}`+"\n", file, row, file*row)
	}
	return text.String()
}

// BenchmarkSmallFiles compares 10,000 files with one file that has the same rows.
func BenchmarkSmallFiles(b *testing.B) {
	for _, rows := range []int{10, 100} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			b.Chdir(b.TempDir())
			var all strings.Builder
			for file := range 10_000 {
				text := fileOf(file, rows)
				save(b, fmt.Sprintf("many/%d.json", file), text)
				all.WriteString(text)
			}
			save(b, "one", all.String())
			compareImports(b, "one", "many")
		})
	}
}

// BenchmarkDistantBucket compares objects in a store that takes 30 ms for a request with local files.
func BenchmarkDistantBucket(b *testing.B) {
	for _, size := range []struct{ files, rows int }{{2, 1_500_000}, {10_000, 100}} {
		b.Run(fmt.Sprint("files=", size.files), func(b *testing.B) {
			b.Chdir(b.TempDir())
			bucket := objectstoretest.NewArchive(b).Listen()
			bucket.Latency = 30 * time.Millisecond
			for file := range size.files {
				name, text := fmt.Sprintf("d/%d.json", file), fileOf(file, size.rows)
				save(b, name, text)
				bucket.Put(name, []byte(text))
			}
			compareImports(b, "d", bucket.URL("s3", "d/"))
		})
	}
}
