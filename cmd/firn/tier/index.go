package tier

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/skip"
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

// gapsText says what an index does not cover, although it has nothing left to build there.
func gapsText(sum view.TierIndex, terms []string) (text string) {
	if sum.UndecodableBytes > 0 {
		text += fmt.Sprintf(" Searches scan %s with records that the brokers cannot decode.",
			human.Bytes(sum.UndecodableBytes))
	}
	if sum.ExemptBytes > 0 {
		text += fmt.Sprintf(" Another %s is in segments that are too small for an index, or have lost offsets.",
			human.Bytes(sum.ExemptBytes))
	}
	for _, term := range terms {
		if skip.IsField(term) && sum.IndexedBytes > sum.UndecodableBytes && !slices.Contains(sum.Fields, term) {
			text += fmt.Sprintf(" No indexed record has the field %s.", strings.TrimPrefix(term, skip.FieldTerm))
		}
	}
	return text
}

// indexText sums up the coverage of one topic's partitions.
func indexText(partitions []view.TierPartition) string {
	var sum view.TierIndex
	unreported := 0
	for _, p := range partitions {
		sum.IndexedBytes, sum.PendingBytes = sum.IndexedBytes+p.Index.IndexedBytes, sum.PendingBytes+p.Index.PendingBytes
		sum.UndecodableBytes += p.Index.UndecodableBytes
		sum.ExemptBytes, sum.Fields = sum.ExemptBytes+p.Index.ExemptBytes, append(sum.Fields, p.Index.Fields...)
		sum.Bytes += p.Index.Bytes
		if !p.Index.Reported {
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
		covered := sum.IndexedBytes - sum.UndecodableBytes
		text += fmt.Sprintf("covers %s of %s (%d%%), and takes %s.", human.Bytes(covered), human.Bytes(total),
			100*covered/total, human.Bytes(sum.Bytes)) + gapsText(sum, partitions[0].Index.Terms)
	case sum.Error == "":
		text += "no remote segment is large enough to need one."
	}
	if unreported > 0 {
		text += fmt.Sprintf(" That leaves out %s without a leader's report.", human.Count(unreported, "partition"))
	}
	return strings.TrimSpace(text) + sum.Error
}
