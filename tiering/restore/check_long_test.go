//go:build long

package restore_test

import (
	"testing"
	"time"
)

func TestCheckOfAMillionSegments(t *testing.T) {
	if added, heapBytes := measureCheck(t, 100, 10_000); added > 30*time.Second || heapBytes > 512<<20 {
		t.Errorf("the check takes %v and %d MiB", added, heapBytes>>20)
	}
}
