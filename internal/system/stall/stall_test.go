package stall

import (
	"testing"
	"time"
)

func TestAnOperationThatNeverReturnsKeepsAging(t *testing.T) {
	var w Watch
	hung := w.Begin()
	for i := range 10 * groups {
		w.Begin().End()
		if got, want := w.Sample(), time.Duration(i)*Interval; got != want {
			t.Fatalf("sample %d is %v, want %v", i, got, want)
		}
	}
	hung.End()
	if got := w.Sample(); got != 0 {
		t.Errorf("after the operation the oldest one takes %v", got)
	}
}

func TestADiskThatIsNeverIdleIsNotStalled(t *testing.T) {
	var w Watch
	previous := w.Begin()
	for range 10 * groups {
		next := w.Begin()
		if got := w.Sample(); got > Interval {
			t.Fatalf("operations of two intervals each look like one of %v", got)
		}
		previous.End()
		previous = next
	}
}

func TestAnOperationDoesNotAllocate(t *testing.T) {
	var w Watch
	if allocations := testing.AllocsPerRun(100, func() { w.Begin().End() }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
