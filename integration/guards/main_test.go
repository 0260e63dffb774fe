//go:build integration

package guards

import (
	"runtime"
	"testing"
)

// defaultProfileRate is the rate at which a real node samples its allocations.
var defaultProfileRate = runtime.MemProfileRate

// The heap profile belongs to the process, and would otherwise grow with every test that has run before.
func TestMain(m *testing.M) {
	runtime.MemProfileRate = 0
	m.Run()
}

// profileHeap samples allocations until the test ends.
func profileHeap(t *testing.T) {
	runtime.MemProfileRate = defaultProfileRate
	t.Cleanup(func() { runtime.MemProfileRate = 0 })
}
