package tier

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// writeIndexes prints a line for each topic with firn.index. The partitions of a topic must be adjacent.
func writeIndexes(w io.Writer, partitions []view.TierPartition) {
	rest := slices.DeleteFunc(slices.Clone(partitions), func(p view.TierPartition) bool { return p.Index == nil })
	if len(rest) > 0 {
		fmt.Fprintln(w)
	}
	for len(rest) > 0 {
		count := slices.IndexFunc(rest, func(p view.TierPartition) bool { return p.Topic != rest[0].Topic })
		if count < 0 {
			count = len(rest)
		}
		fmt.Fprintln(w, cli.Printable(indexText(rest[:count])))
		rest = rest[count:]
	}
}

// indexText sums up the coverage of one topic's partitions.
func indexText(partitions []view.TierPartition) string {
	var sum view.TierIndex
	unreported := 0
	for _, p := range partitions {
		sum.IndexedBytes, sum.PendingBytes = sum.IndexedBytes+p.Index.IndexedBytes, sum.PendingBytes+p.Index.PendingBytes
		if sum.Bytes += p.Index.Bytes; !p.Index.Reported {
			unreported++
		}
		if sum.Error == "" && p.Index.Error != "" {
			sum.Error = fmt.Sprintf(" Partition %d is failing: %s", p.Partition, p.Index.Error)
		}
	}
	text := fmt.Sprintf("Index of %s (%s): ", partitions[0].Topic, strings.Join(partitions[0].Index.Terms, ","))
	switch total := sum.IndexedBytes + sum.PendingBytes; {
	case unreported == len(partitions):
		return text + "no leader has reported on it."
	case total > 0:
		text += fmt.Sprintf("covers %s of %s (%d%%), and takes %s.", human.Bytes(sum.IndexedBytes), human.Bytes(total),
			100*sum.IndexedBytes/total, human.Bytes(sum.Bytes))
	case sum.Error == "":
		text += "no remote segment is large enough to need one."
	}
	if unreported > 0 {
		text += fmt.Sprintf(" That leaves out %s without a leader's report.", human.Count(unreported, "partition"))
	}
	return strings.TrimSpace(text) + sum.Error
}
