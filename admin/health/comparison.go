package health

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// comparisons returns the metadata comparisons of all nodes, newest first.
func (j *judge) comparisons() (all []command.Comparison) {
	for i := range j.Reports {
		if verified := &j.Reports[i].Verified; verified.Metadata != nil {
			all = append(append(all, *verified.Metadata), verified.Earlier...)
		}
	}
	slices.SortStableFunc(all, func(a, b command.Comparison) int { return cmp.Compare(b.Index, a.Index) })
	return all
}

// supersedes reports whether the given metadata comparison replaces earlier results for node id: either it compared
// that node with at least one other node, or it ran after the node was removed from the cluster.
func supersedes(made command.Comparison, id kafka.BrokerID) bool {
	if slices.Contains(made.Compared, id) {
		return len(made.Compared) > 1
	}
	return !slices.Contains(made.Missing, id)
}

// metadataDiffers reports the nodes whose metadata differed in their latest comparison, whichever node ran it.
func (j *judge) metadataDiffers() {
	var differing []kafka.BrokerID
	var kinds []string
	all, majority := j.comparisons(), true
	for i, made := range all {
		for _, id := range made.Differing {
			if !slices.ContainsFunc(all[:i], func(later command.Comparison) bool { return supersedes(later, id) }) {
				differing, kinds = append(differing, id), append(kinds, made.Kinds...)
				majority = majority && len(made.Differing) < len(made.Compared)
			}
		}
	}
	slices.Sort(differing)
	slices.Sort(kinds)
	kinds = slices.Compact(kinds)
	what := "The metadata of " + ids("node", differing) + " differs from that of the majority"
	if !majority {
		what = "The metadata differs between " + ids("node", differing) + ", and no majority agrees"
	}
	j.find("metadata_differs", view.Critical, about(differing),
		what+because(listed(kinds, len(kinds)))+": clients and the controller may act on wrong metadata.",
		"Replace the metadata directory of each node that is wrong, one at a time: see \"When nodes have different "+
			"metadata\" in docs/guides/troubleshooting.md. Then run `firn tier verify`.")
}
