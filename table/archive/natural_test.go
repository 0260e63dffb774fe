package archive

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func wantAscending(t *testing.T, paths []string) {
	t.Helper()
	for i, a := range paths {
		for j, b := range paths {
			if got := CompareNatural(a, b); got != cmp.Compare(i, j) {
				t.Fatalf("CompareNatural(%q, %q) = %d", a, b, got)
			}
		}
	}
}

func TestCompareNaturalOrdersNumbersAndElements(t *testing.T) {
	paths := []string{"", "a", "a/2", "a/10", "a-b", "m=01/z", "m=1/a", "m=2/a", "m=10/a", "p-0", "p-2.json", "p-02.keys",
		"p-10", "p-99999999999999999999999", "p-100000000000000000000000", "p-x"}
	wantAscending(t, paths)
	if allocations := testing.AllocsPerRun(10, func() { slices.SortFunc(paths, CompareNatural) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestCompareNaturalIsATotalOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	paths := make([]string, 600)
	for i := range paths {
		for range rng.IntN(6) {
			paths[i] += string("0019/-a"[rng.IntN(7)])
		}
	}
	slices.SortFunc(paths, CompareNatural)
	wantAscending(t, slices.Compact(paths))
}
