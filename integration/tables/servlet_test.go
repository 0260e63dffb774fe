//go:build integration && long

package tables

import (
	"path/filepath"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

func TestLongSparkAndFirnShareATableInApachesRESTCatalog(t *testing.T) {
	spark := process.Program(t, "FIRN_ICEBERG_SPARK", "../../.cache/iceberg-spark")
	jars := process.Program(t, "FIRN_ICEBERG_SERVLET", "../../.cache/iceberg-servlet")
	withFirn(t).run(filepath.Join(spark, "bin", "python"), "-B", must(filepath.Abs("iceberg/servlet/proofs.py")), jars)
}
