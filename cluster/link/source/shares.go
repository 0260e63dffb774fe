package source

import (
	"context"
	"maps"
	"slices"
)

// ShareStarts returns the start offsets of each share group, sorted by partition. It requires Kafka 4.1. The offset is
// -1 for a partition in which the group has no start offset yet.
//
// Kafka reports the start offset from before the last acknowledgement. For a partition without lag, ShareStarts
// therefore returns the end offset instead. It checks the lag again after reading the end offset, to confirm that the
// group has finished all records below it.
func (c *Client) ShareStarts(ctx context.Context, groups []string) map[string]Result[[]Commit] {
	results, partitions, again := c.describeShares(ctx, groups), map[partition]bool{}, map[string]bool{}
	for id, result := range results {
		for _, start := range result.Value {
			if start.finished {
				partitions[start.TopicPartition], again[id] = true, true
			}
		}
	}
	ends := c.Offsets(ctx, slices.SortedFunc(maps.Keys(partitions), partition.Compare), End)
	for id, result := range c.describeShares(ctx, slices.Sorted(maps.Keys(again))) {
		for i, start := range result.Value {
			if end := ends[start.TopicPartition]; start.finished && end.Err == nil {
				result.Value[i].Advanced = max(end.Value.Offset-start.Offset, 0)
				result.Value[i].Offset += result.Value[i].Advanced
			}
		}
		results[id] = result
	}
	return results
}
