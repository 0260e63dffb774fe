//go:build integration && long

package tables

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
)

func TestLongFiftyKillsOnFirn(t *testing.T) {
	s := withFirn(t)
	s.killImports(50)
	s.killExports(50)
}

func TestLongFiftyKillsOnApacheKafka(t *testing.T) {
	s := newSite(t, must(launch.Kafka{
		Lib: process.Program(t, "FIRN_KAFKA_LIB", "../../.cache/kafka"), Dir: t.TempDir(), CPU: launch.AnyCPU,
		Java: []string{"-Xmx512M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}, Settings: smallCluster,
	}.Start(t.Context())))
	s.killImports(50)
	s.killExports(50)
	s.judge(append([]string{"complete", "flights"}, s.killTableExports(50)...)...)
}

func TestLongSparkReadsAndMaintainsIcebergTablesAfterFiftyKills(t *testing.T) {
	home := process.Program(t, "FIRN_ICEBERG_SPARK", "../../.cache/iceberg-spark")
	s := withFirn(t)
	s.flights("-p 24")
	tables := s.killTableExports(50)
	s.judge(append([]string{"complete", "flights"}, tables...)...)
	tables = slices.DeleteFunc(tables, func(to string) bool { return strings.HasPrefix(to, "s3:") })
	s.run(filepath.Join(home, "bin", "python"), append([]string{"-B", must(filepath.Abs("iceberg/spark/proofs.py"))}, tables...)...)
}

func TestLongSparkReadsAndWrites(t *testing.T) {
	home := process.Program(t, "FIRN_SPARK", "../../.cache/spark")
	s := withFirn(t, "firn.registry.listener=127.0.0.1:0")
	s.flights("-p 8")
	s.dump("flights")
	s.runPage()
	s.run(filepath.Join(home, "bin", "python"), "-B", must(filepath.Abs("spark/proofs.py")))
	s.python("duckdb_reads", "flights", "out", "by-tasks", "bucket/by-spark", "of-spark-again")
}
