//go:build integration

package importer

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/firntest"
)

// BenchmarkSmallFiles reports the time for 10,000 files as a multiple of that for one file with the same rows.
func BenchmarkSmallFiles(b *testing.B) {
	for _, rows := range []int{10, 100} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			broker := firntest.Start(b).Addr()
			b.Chdir(b.TempDir())
			var all strings.Builder
			for file := range 10_000 {
				start := all.Len()
				for row := range rows {
					fmt.Fprintf(&all, `{"file":%d,"row":%d,"text":"%0170d"}`+"\n", file, row, file*row)
				}
				save(b, fmt.Sprintf("many/%d.json", file), all.String()[start:])
			}
			save(b, "one", all.String())
			took := map[string]time.Duration{}
			for n := 0; b.Loop(); n++ {
				for _, name := range []string{"one", "many"} {
					command, began := Command(), time.Now()
					command.SetArgs([]string{fmt.Sprint(name, n), name, "--create", "-b", broker})
					command.SetOut(io.Discard)
					command.SetErr(io.Discard)
					if err := command.ExecuteContext(b.Context()); err != nil {
						b.Fatal(err)
					}
					took[name] += time.Since(began)
				}
			}
			b.ReportMetric(took["one"].Seconds()/float64(b.N), "s/one")
			b.ReportMetric(float64(took["many"])/float64(took["one"]), "many/one")
		})
	}
}
