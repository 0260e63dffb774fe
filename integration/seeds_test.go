//go:build integration

package integration

import (
	"os"
	"strconv"
	"testing"

	"github.com/firnlog/firn/integration/testbed"
)

// seeds says which seeds a test under random faults runs: the one of FIRN_SEED, as many as FIRN_SEEDS says, or count.
func seeds(t *testing.T, count uint64) (first, number uint64) {
	t.Helper()
	if text := os.Getenv("FIRN_SEED"); text != "" {
		return testbed.Try(strconv.ParseUint(text, 10, 64)).OrFail(t), 1
	}
	if text := os.Getenv("FIRN_SEEDS"); text != "" {
		count = testbed.Try(strconv.ParseUint(text, 10, 64)).OrFail(t)
	}
	return 0, count
}
