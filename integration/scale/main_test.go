//go:build integration

package scale

import (
	"runtime"
	"testing"
)

// TestMain turns the heap profile off. It keeps every call stack that any earlier test has allocated from, so the cost
// of the page that serves it would depend on those tests. integration/guards bounds that cost.
func TestMain(m *testing.M) {
	runtime.MemProfileRate = 0
	m.Run()
}
