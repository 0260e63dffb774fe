package testbed

import (
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"os"
	"strconv"
	"testing"
	"testing/cryptotest"
)

// systemRandom is the source of crypto/rand while no test has seeded it.
var systemRandom = rand.Reader

// seedTest seeds crypto/rand for the rest of a test, and with it the ids, keys and retry jitter of all nodes. It
// returns the seed, which FIRN_SEED overrides. The test must not be parallel.
func seedTest(t *testing.T, seed uint64) uint64 {
	t.Helper()
	if text := os.Getenv("FIRN_SEED"); text != "" {
		seed = Try(strconv.ParseUint(text, 10, 64)).OrFail(t)
	}
	if rand.Reader != systemRandom {
		return seed // starting again would give a second cluster the ids of the first
	}
	// Most tests have the same seed, and should not all have the same ids.
	cryptotest.SetGlobalRandom(t, seed^uint64(crc32.ChecksumIEEE([]byte(t.Name())))<<32)
	t.Cleanup(func() {
		if t.Failed() {
			fmt.Fprintf(t.Output(), "its seed is %d, or that of FIRN_SEED; only `make scenarios` replays it exactly\n", seed)
		}
	})
	return seed
}

// Seeds returns the seeds of a test with random faults: that of FIRN_SEED, as many as FIRN_SEEDS says, or count.
func Seeds(t *testing.T, count uint64) (first, number uint64) {
	t.Helper()
	if text := os.Getenv("FIRN_SEED"); text != "" {
		return Try(strconv.ParseUint(text, 10, 64)).OrFail(t), 1
	}
	if text := os.Getenv("FIRN_SEEDS"); text != "" {
		count = Try(strconv.ParseUint(text, 10, 64)).OrFail(t)
	}
	return 0, count
}
