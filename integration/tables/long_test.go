//go:build integration && long

package tables

import (
	"path/filepath"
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
}

func TestLongSparkReadsAndWrites(t *testing.T) {
	home := process.Program(t, "FIRN_SPARK", "../../.cache/spark")
	s := withFirn(t)
	s.flights("-p 8")
	s.dump("flights")
	s.runPage()
	s.run(filepath.Join(home, "bin", "python"), "-B", must(filepath.Abs("spark/proofs.py")))
	s.python("duckdb_reads", "flights", "out", "by-tasks", "bucket/by-spark", "of-spark-again")
}
