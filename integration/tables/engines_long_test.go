//go:build integration && long

package tables

import (
	"testing"

	"github.com/firnlog/firn/integration/process"
)

func TestLongTheGuidesExampleForSpark(t *testing.T) {
	runEngines(t, process.Program(t, "FIRN_ICEBERG_SPARK", "../../.cache/iceberg-spark"), "Spark")
}
