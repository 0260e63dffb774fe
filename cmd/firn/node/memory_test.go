package node

import (
	"math"
	"testing"
)

func TestAContainerLeavesMemoryForWhatGoDoesNotCount(t *testing.T) {
	for container, want := range map[int64]int64{
		32 << 20: 16 << 20, 96 << 20: 64 << 20, 192 << 20: 160 << 20, 1000 << 20: 900 << 20, 8000 << 20: 7200 << 20,
	} {
		if is := leftForGo(container); is != want {
			t.Errorf("of %d MiB Go gets %d, want %d", container>>20, is>>20, want>>20)
		}
	}
}

// TestTheNarrowerBoundCounts: GOMEMLIMIT may be set for less than the container, for more, or without one.
func TestTheNarrowerBoundCounts(t *testing.T) {
	for name, c := range map[string]struct {
		memory processMemory
		want   int64
	}{
		"no bound":                         {processMemory{0, math.MaxInt64}, 0},
		"GOMEMLIMIT alone":                 {processMemory{0, 100 << 20}, 100 << 20},
		"a container":                      {processMemory{192 << 20, 160 << 20}, 160 << 20},
		"GOMEMLIMIT below the container":   {processMemory{192 << 20, 100 << 20}, 100 << 20},
		"GOMEMLIMIT above the container":   {processMemory{192 << 20, 500 << 20}, 160 << 20},
		"GOMEMLIMIT=off in a container":    {processMemory{192 << 20, math.MaxInt64}, 160 << 20},
		"a container larger than machines": {processMemory{1 << 50, math.MaxInt64}, 1<<50 - 1<<50/10},
	} {
		if is := c.memory.bytes(); is != c.want {
			t.Errorf("%s: budgets go by %d MiB, want %d", name, is>>20, c.want>>20)
		}
	}
}
