//go:build integration && long

package tables

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/directory"
)

var tableFiles = flag.Int("files", 500_000, "files of TestLongLargeTablesStayWithin256MiB")

// measure runs firn within a limit of memory, and returns its CPU time.
func (s *site) measure(what string, mostMiB int64, line string) time.Duration {
	s.Helper()
	cmd := s.command(process.Firn(s), strings.Fields(line)...)
	cmd.Env = append(cmd.Env, "GOGC=100")
	if output, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("%s: %v: %s", what, err, output)
	}
	cpu, peak := cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10
	s.Logf("%s: %d MiB, %v of CPU", what, peak, cpu)
	if peak > mostMiB {
		s.Errorf("%s takes more than %d MiB", what, mostMiB)
	}
	return cpu
}

// The table lists files that do not exist, each with statistics of 30 columns. They are small, so planning must
// remember each, but have too few neighbours to be merged.
func TestLongLargeTablesStayWithin256MiB(t *testing.T) {
	s := withFirn(t)
	run := func(what, flags string) time.Duration {
		s.sh("echo a | firn produce t")
		return s.measure(what, 256, "export t --to lake --iceberg --partition-by day "+flags)
	}
	s.sh("firn topic create t")
	run("a new table", "")
	dir := filepath.Join(s.dir, "lake")
	catalog := iceberg.NewDirectory(iceberg.NewStorage("file://"+dir, must(directory.New(vfs.OS(), dir))))
	counts, bounds := map[int]int64{}, map[int][]byte{}
	for id := range 30 {
		counts[id+1], bounds[id+1] = 1000, iceberg.LongBound(int64(id))
	}
	for added := 0; added < *tableFiles; {
		must(iceberg.Update(t.Context(), catalog, func(table *iceberg.Table) (*iceberg.Change, error) {
			change := new(iceberg.Change)
			for ; len(change.Add) < 10_000; added++ {
				change.Add = append(change.Add, iceberg.DataFile{
					Path: table.Storage.Path("data/" + iceberg.NewUUID() + ".parquet"), Rows: 1000, Size: 1 << 20,
					Values: iceberg.DayTuple(new(int32(-added / 7))), ValueCounts: counts, NullCounts: counts, Lower: bounds, Upper: bounds,
				})
			}
			return change, nil
		}))
	}
	full := run("planning all files", "")
	for range 9 { // one of them merges files
		if cpu := run("a commit", ""); cpu > full/5 {
			t.Error("a commit takes more than a fifth of the CPU time for planning all files")
		}
	}
	run("an expiry", "--properties history.expire.max-snapshot-age-ms=1")
	table := must(catalog.Load(t.Context()))
	if len(table.Snapshots) > 2 {
		t.Errorf("%d snapshots are left", len(table.Snapshots))
	}
	// The next commit becomes the first of its day.
	orphan := filepath.Join(dir, "data", strings.Join(strings.Split(table.NamePrefix(), "-")[:2], "-")+"-1-orphan")
	s.sh(fmt.Sprintf(`touch %s; sed -i 's/"timestamp-ms":%d,"manifest/"timestamp-ms":1,"manifest/' lake/metadata/*.json`, orphan, table.Current().TimestampMs))
	run("a search for orphans", "--properties history.expire.max-snapshot-age-ms=")
	if _, err := os.Stat(orphan); err == nil {
		t.Error("the orphan is still there")
	}
}

func TestLongWideTablesStayWithin640MiB(t *testing.T) {
	const columns = 5000
	var declared []string
	for i := range columns {
		declared = append(declared, fmt.Sprintf(`{"name":"f%d","type":["null","%s"]}`, i, []string{"long", "string"}[i%2]))
	}
	registry := process.FreeAddress(t)
	s, random := withFirn(t, "firn.registry.listener="+registry), rand.New(rand.NewPCG(1, 1))
	body := must(json.Marshal(map[string]string{"schema": `{"type":"record","name":"Wide","fields":[` + strings.Join(declared, ",") + `]}`}))
	registered := must(http.Post("http://"+registry+"/subjects/wide-value/versions", "application/json", bytes.NewReader(body)))
	registered.Body.Close()
	if registered.StatusCode != http.StatusOK {
		t.Fatal(registered.Status)
	}
	s.sh("firn topic create wide -p 8")
	produce := func(rows, partitions, filled int) {
		for row := range rows {
			value := []byte{0, 0, 0, 0, 1}
			for i := range columns {
				switch {
				case i >= filled:
					value = append(value, 0)
				case i%2 == 0:
					value = binary.AppendVarint(append(value, 2), random.Int64N(1000))
				default:
					value = fmt.Appendf(value, "\x02\x08%04d", random.IntN(10_000))
				}
			}
			record := &kgo.Record{Topic: "wide", Partition: int32(row % partitions), Key: must(json.Marshal(row)), Value: value}
			s.client.Produce(t.Context(), record, nil)
			if row%500 == 0 || row == rows-1 {
				s.check(s.client.Flush(t.Context()))
			}
		}
	}
	export := "export wide --iceberg --schema registry --registry http://" + registry + " --jobs 1 --to "
	produce(4000, 8, columns)
	s.measure("full rows, and their merge", 640, export+"lake")
	s.measure("upserts", 640, export+"keyed --mode upsert")
	produce(1, 1, columns)
	s.measure("one row", 640, export+"lake")
	produce(40_000, 1, 2)
	s.measure("sparse rows", 640, export+"lake")
}
