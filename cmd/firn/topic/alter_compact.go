package topic

import (
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/removal"
)

// sampledPartitions limits how many partitions are sampled for records without keys, at two requests each. Such
// records usually appear in every partition.
const sampledPartitions = 16

// warnOfCompaction warns about the effect of enabling compaction on existing records. It ignores errors, because the
// change itself will report them.
func warnOfCompaction(client *cli.Session, names []string, changes []kadm.AlterConfig, w io.Writer) {
	if !slices.ContainsFunc(changes, func(c kadm.AlterConfig) bool {
		return c.Name == cleanupPolicy && c.Value != nil && slices.Contains(splitList(*c.Value), "compact")
	}) {
		return
	}
	described, err := client.Admin.DescribeTopicConfigs(client.Ctx, names...)
	if err != nil {
		return
	}
	bounds := cli.ListStartsAndEnds(client, names)
	for _, topic := range described {
		compacted := slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return c.Key == cleanupPolicy && slices.Contains(splitList(c.MaybeValue()), "compact")
		})
		if topic.Err != nil || compacted {
			continue
		}
		if warning := compactionWarning(client, topic.Name, bounds); warning != "" {
			fmt.Fprintf(w, "firn: topic %s: %s\n", topic.Name, warning)
		}
	}
}

// compactionWarning returns the warning for enabling compaction on a topic, or "" if the topic is empty. It samples the
// oldest and newest records of some partitions, and cites a record without a key if it finds one.
func compactionWarning(client *cli.Session, topic string, bounds cli.TopicOffsets) string {
	warning, sampled := "", 0
	for partition := range bounds.Start[topic] {
		start, end := bounds.Start.Of(topic, partition), bounds.End.Of(topic, partition)
		if start != nil && end != nil && *start >= *end {
			continue
		}
		warning = removal.Compaction
		if start == nil || end == nil {
			continue
		}
		sampled++
		if sampled > sampledPartitions {
			break
		}
		for _, offset := range []int64{*start, *end - 1} {
			fetched, _, err := records.FetchOnce(client.Ctx, client.Client, topic, partition, offset, kgo.ReadUncommitted())
			if err != nil {
				break
			}
			for _, record := range fetched.Records {
				if record.Key == nil {
					return fmt.Sprintf("it has records without keys, for example at offset %d of partition %d: compaction removes "+
						"them all",
						record.Offset, partition)
				}
			}
		}
	}
	return warning
}
