package importer

import (
	"cmp"
	"slices"
)

// idlePages is the number of small pages of other files that stay separate, for the same reason as separatePages.
const idlePages = 16

// joinIdle joins the older of the small, finished pages that this run does not write otherwise, and returns them.
// Positions do not expire, so a job that names only its newest file would keep one group for each run.
func (j *job) joinIdle(p *producer, pages, written []*page) ([]*page, error) {
	idle := slices.DeleteFunc(slices.Clone(pages), func(g *page) bool {
		return len(g.entries) == 0 || len(g.entries) > pageFiles/2 || !g.committed.Done || slices.Contains(written, g)
	})
	if len(idle) < 2*idlePages || j.resuming {
		return nil, nil
	}
	slices.SortStableFunc(idle, func(a, b *page) int { return cmp.Compare(a.marks.highest(), b.marks.highest()) })
	idle = idle[:len(idle)-idlePages]
	losses, err := j.findLosses(p, idle)
	if err != nil {
		return nil, err
	}
	var intact []*page
	for i, g := range idle {
		if losses[i].cause == "" { // the offset ranges of another page would hide a loss
			intact = append(intact, g)
		}
	}
	joinPages(intact)
	return intact, nil
}

// highest returns the highest end offset in any partition, which tells older positions from newer ones.
func (m marks) highest() (end int64) {
	for _, one := range m {
		end = max(end, one.end)
	}
	return end
}
