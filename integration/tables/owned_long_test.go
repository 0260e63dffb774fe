//go:build integration && long

package tables

import (
	"path/filepath"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

func TestLongSparkSharesItsPartitionedTableAndReadsTimesAsText(t *testing.T) {
	home := process.Program(t, "FIRN_ICEBERG_SPARK", "../../.cache/iceberg-spark")
	withFirn(t).run(filepath.Join(home, "bin", "python"), "-B", must(filepath.Abs("iceberg/spark/owned.py")))
}
