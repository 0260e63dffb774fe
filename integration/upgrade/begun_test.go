//go:build (integration || release) && linux

package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/internal/feature"
)

// An archive in testdata/begun has the killed source node of a site, and what the commands of its release had begun.
// The commands read packedTopic, which has oldValues.
const (
	rowsTopic   = "rows"   // the import of begunRows was killed
	salesTopic  = "sales"  // the import of a directory was finished
	copyTopic   = "copy"   // the replay was killed
	ordersTopic = "orders" // one of its two records is exported with typed columns, and the other is in a plan

	importRows   = "import " + rowsTopic + " rows.csv --value text --transaction-size 1KiB"
	importSales  = "import " + salesTopic + " sales"
	replayPacked = "replay " + packedTopic + " --to " + copyTopic
	exportPacked = "export " + packedTopic + " --to " + siteDir + "/export --split-size 10KiB -j 1"
	// Split 1 of this plan is written.
	planPacked   = "export plan " + packedTopic + " --to " + siteDir + "/planned --split-size 10KiB"
	exportOrders = "export " + ordersTopic + " --to " + siteDir + "/orders"

	orderTime = "2013-01-01T05:00:00.123456789Z"
)

func begunArchive(commit string) string { return filepath.Join("testdata", "begun", commit+".tar.gz") }

func hasReplay(commit string) bool {
	return !slices.Contains([]string{release02, release03, release04, release05}, commit)
}

// begunRows are the values of the file that importRows reads.
func begunRows() (values []string) {
	for n := range 50_000 {
		values = append(values, fmt.Sprint("Zürich ", n))
	}
	return values
}

// startBegun writes the file that is too large for the archive, and starts the only node.
func (s *site) startBegun() {
	must(s.t, os.WriteFile("rows.csv", []byte("kind,text\nrow,"+strings.Join(begunRows(), "\nrow,")+"\n"), 0o644))
	s.broker = s.source.broker
	s.start([]int{sourceID})
}

// Each command runs twice, and the second run must add nothing.
func TestCommandsThatAReleaseHasBegunFinishExactlyOnce(t *testing.T) {
	archives, err := filepath.Glob(begunArchive("*"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("archives %v, %v", archives, err)
	}
	for _, archive := range archives {
		commit := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(commit, func(t *testing.T) {
			s := unpackForSite(t, archive, 1)
			s.startBegun()
			s.expectLevel(feature.Lowest)
			s.finishTwice(importRows, rowsTopic, begunRows())
			s.finishTwice(importSales, salesTopic, []string{s.read(salesTopic, 1)[0]})
			if hasReplay(commit) {
				s.finishTwice(replayPacked, copyTopic, oldValues(packedTopic))
			}
			for range 2 {
				s.firn("", exportPacked)
				s.expectExportIn("export", oldValues(packedTopic))
			}
			s.finishPlan()
			s.finishOrders(commit)
		})
	}
}

// finishTwice runs a command twice. A last record then shows that the topic has no others.
func (s *site) finishTwice(line, topic string, want []string) {
	s.t.Helper()
	s.firn("", line)
	s.firn("", line)
	s.send(topic, "the end")
	got, want := s.read(topic, len(want)+1), append(want, "the end")
	for i := range want {
		if got[i] != want[i] {
			s.t.Fatalf("after firn %s, record %d is %.30q, not %.30q", line, i, got[i], want[i])
		}
	}
}

// finishPlan writes all splits of the stored plan, including the one that the release has written.
func (s *site) finishPlan() {
	s.t.Helper()
	s.firn("", fmt.Sprint("export run ", siteDir, "/planned --splits 0:", s.splitsOf(planPacked)))
	s.firn("", "export commit "+siteDir+"/planned")
	s.expectExportIn("planned", oldValues(packedTopic))
}

// finishOrders checks that an export keeps the types that the release has given its columns.
func (s *site) finishOrders(commit string) {
	s.t.Helper()
	s.sendOrder(12)
	s.firn("", exportOrders)
	type order struct {
		Price int64 `parquet:"price,optional"`
	}
	var prices []int64
	for _, row := range readExport[order](s.t, "orders") {
		prices = append(prices, row.Price)
	}
	slices.Sort(prices)
	if !slices.Equal(prices, []int64{10, 11, 12}) {
		s.t.Errorf("the rows have the prices %v", prices)
	}
	if commit != release02 && commit != release03 { // which make a text column of orderTime
		return
	}
	type text struct {
		Time string `parquet:"t,optional"`
	}
	if rows := readExport[text](s.t, "orders"); !slices.Equal(rows, slices.Repeat([]text{{orderTime}}, 3)) {
		s.t.Errorf("the rows have the times %q", rows)
	}
}

func (s *site) sendOrder(price int) {
	s.t.Helper()
	s.send(ordersTopic, fmt.Sprintf(`{"t":%q,"price":%d,"items":[{"sku":"a","coupon":null}]}`, orderTime, price))
}

// splitsOf returns the number of splits in the plan that a command prints.
func (s *site) splitsOf(line string) int {
	s.t.Helper()
	var plan struct{ Splits []struct{} }
	must(s.t, json.Unmarshal([]byte(s.firn("", line)), &plan))
	if len(plan.Splits) < 3 {
		s.t.Fatalf("the plan has only %d splits", len(plan.Splits))
	}
	return len(plan.Splits)
}

func readExport[Row any](t *testing.T, dir string) (all []Row) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.parquet"))
	must(t, err)
	for _, file := range files {
		rows, err := parquet.ReadFile[Row](file)
		must(t, err)
		all = append(all, rows...)
	}
	return all
}
