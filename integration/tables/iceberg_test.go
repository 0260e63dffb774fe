//go:build integration

package tables

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

// judge runs a function of iceberg/judges.py.
func (s *site) judge(args ...string) {
	s.Helper()
	s.env = append(s.env, "PYTHONPYCACHEPREFIX="+filepath.Join(icebergHome(s.T), "compiled"))
	s.run(filepath.Join(icebergHome(s.T), "bin", "python"), append([]string{must(filepath.Abs("iceberg/judges.py"))}, args...)...)
}

func icebergHome(t *testing.T) string {
	return process.Program(t, "FIRN_ICEBERG", "../../.cache/iceberg")
}

func TestIcebergReadersFindEveryRecordOfBucketAndTail(t *testing.T) {
	s := withFirn(t)
	s.flights("-p 2 -c remote.storage.enable=true -c segment.bytes=1048576 -c segment.ms=9000000000000")
	s.await("an upload", func() bool { return sum(s.admin.ListLatestRemoteOffsets(t.Context(), "flights")) > 0 })
	bucket := launch.S3URL(s.startS3(), "lake")
	export := "firn export flights --iceberg --to out; firn export flights --iceberg --binary --partition-by day --to '" + bucket + "'"
	s.sh(export)
	s.oddRecords("flights", nil, []byte(`{"é":1}`))
	s.sh(export)
	s.judge("complete", "flights", "out", bucket)
	s.judge("by_day")
}

func TestIcebergReadersFollowNewColumnsAndMergedFiles(t *testing.T) { withFirn(t).judge("evolved") }

func TestIcebergTablesInPyIcebergsCatalog(t *testing.T) { withFirn(t).judge("through_a_catalog") }

func TestIcebergExportSurvivesKills(t *testing.T) {
	s := withFirn(t)
	s.flights("-p 24")
	s.judge(append([]string{"complete", "flights"}, s.killTableExports(5)...)...)
}

func TestIcebergExamplesOfTheGuideRun(t *testing.T) {
	s := withFirn(t)
	s.flights("-p 2")
	s.judge("examples", must(filepath.Abs("../../docs/guides/iceberg.md")))
}

// killTableExports exports the flights to a directory and to a bucket in turn, with several commits each, and returns
// the tables.
func (s *site) killTableExports(kills int) (tables []string) {
	server := s.startS3()
	for k, round := s.newKiller(), 0; k.kills < kills || round < 2; round++ {
		folder := fmt.Sprint("table", round)
		to := folder
		if round%2 == 1 {
			to, folder = launch.S3URL(server, folder), "bucket/"+folder
		}
		for _, offsets := range []string{":300", "start"} {
			k.finish("firn export flights --iceberg --split-size 1MiB -o "+offsets+" --to '"+to+"'", 0, func() int64 {
				return int64(len(must(filepath.Glob(filepath.Join(s.dir, folder, "*data", "*")))))
			})
		}
		tables = append(tables, to)
	}
	return tables
}
