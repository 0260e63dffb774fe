package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/integration/simulation"
)

// reportExemptions lists the exemptions that have applied, those of the most seeds first, and then names the others.
func (b batch) reportExemptions(s summary) {
	all := simulation.Exemptions()
	slices.SortStableFunc(all, func(x, y simulation.Exemption) int {
		return cmp.Compare(s.excusedSeeds[y.Name], s.excusedSeeds[x.Name])
	})
	fmt.Fprintf(b.out, "%d of %d exemptions have applied:\n%6s %9s\n", len(s.excused), len(all), "seeds", "times")
	var unused []string
	for _, e := range all {
		if s.excused[e.Name] == 0 {
			unused = append(unused, e.Name)
			continue
		}
		fmt.Fprintf(b.out, "%6d %9d  %-26s %s: %s\n", s.excusedSeeds[e.Name], s.excused[e.Name], e.Name, e.Basis, e.Reason)
	}
	if len(unused) > 0 && s.seeds > 1 {
		fmt.Fprintln(b.out, "No seed has needed:", strings.Join(unused, ", "))
	}
}
