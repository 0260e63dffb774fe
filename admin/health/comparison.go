package health

import (
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/command"
)

// metadataDiffers reports the newest comparison of the nodes' metadata, on whichever node it was made.
func (j *judge) metadataDiffers() {
	var newest command.Comparison
	for i := range j.Reports {
		if made := j.Reports[i].Verified.Metadata; made != nil && made.Index > newest.Index {
			newest = *made
		}
	}
	what := "The metadata of " + ids("node", newest.Differing) + " differs from that of the majority"
	if len(newest.Differing) == len(newest.Compared) {
		what = "The metadata differs between " + ids("node", newest.Differing) + ", and no majority agrees"
	}
	j.find("metadata_differs", view.Critical, about(newest.Differing),
		what+because(listed(newest.Kinds, len(newest.Kinds)))+": clients and the controller may act on wrong metadata.",
		"Replace the metadata directory of each node that is wrong, one at a time: see \"When nodes have different "+
			"metadata\" in docs/guides/troubleshooting.md. Then run `firn tier verify`.")
}
