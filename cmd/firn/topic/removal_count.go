package topic

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/removal"
)

func countRemoved(client *cli.Session, server *cli.HTTPFlag, limit removal.Limits, names []string,
) map[string]removal.Count {
	kept := limit.Kept()
	topics, topicsErr := client.Admin.ListTopicsWithInternal(client.Ctx, names...)
	listed, boundsErr := records.ListBounds(client.Ctx, client.Client, kept, kgo.ReadUncommitted(), names)
	var sizes map[partitionKey]int64
	if limit.Bytes != removal.Unlimited {
		sizes = partitionSizes(client, server, topics)
	}
	counts := map[string]removal.Count{}
	for _, name := range names {
		count := removal.Count{Err: cmp.Or(topicsErr, boundsErr, topics[name].Err)}
		for partition, detail := range topics[name].Partitions {
			bounds, err := listed.Of(client.Ctx, name, partition)
			if err != nil {
				count.Err = cmp.Or(count.Err, err)
				continue
			}
			size, known := sizes[partitionKey{name, partition}]
			if !known {
				size = -1
			}
			count = count.Add(limit.Count(client.Ctx, kept, &removal.Partition{
				Topic: name, Number: partition, Leader: client.Broker(int(detail.Leader)), Bounds: bounds, Size: size,
				FirstKept: func(keeps func(int64) bool) (int64, error) {
					return firstKept(client, topics[name], partition, bounds, keeps)
				},
			}))
		}
		counts[name] = count
	}
	return counts
}

type partitionKey struct {
	topic     string
	partition int32
}

// partitionSizes returns each partition's size as retention.bytes counts it, including remote segments. It omits
// partitions whose size is unavailable.
func partitionSizes(client *cli.Session, server *cli.HTTPFlag, topics kadm.TopicDetails) map[partitionKey]int64 {
	sizes, remote := map[partitionKey]int64{}, false
	offsets := cli.ListTopicOffsets(client, topics.Names())
	brokers, _ := client.Admin.DescribeAllLogDirs(client.Ctx, topics.TopicsSet())
	for _, dirs := range brokers {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			start, local := offsets.Start.Of(p.Topic, p.Partition), offsets.LocalStart.Of(p.Topic, p.Partition)
			if start != nil && local != nil && *local > *start {
				remote = true
				return
			}
			key := partitionKey{p.Topic, p.Partition}
			sizes[key] = max(sizes[key], p.Size)
		})
	}
	var status view.TierStatus
	if !remote || server.Find(client) != nil || server.Get(client.Ctx, view.PathTier, &status) != nil {
		return sizes
	}
	for i := range status.Partitions {
		p := &status.Partitions[i]
		sizes[partitionKey{p.Topic, p.Partition}] = removal.TieredSize(max(p.Bytes, p.PlainBytes), p.LocalBytes,
			p.LocalStart, p.End, p.LogEnd)
	}
	return sizes
}

// countRecords returns the number of offsets in each named topic. It omits a topic unless all its partitions report
// their offsets within optionalTimeout.
func countRecords(client *cli.Session, names []string) map[string]int64 {
	client = client.Within(optionalTimeout)
	defer client.Cancel(nil)
	topics, _ := client.Admin.ListTopicsWithInternal(client.Ctx, names...)
	offsets, counts := cli.ListStartsAndEnds(client, names), map[string]int64{}
	for name, topic := range topics {
		for partition := range topic.Partitions {
			start, end := offsets.Start.Of(name, partition), offsets.End.Of(name, partition)
			if start == nil || end == nil {
				delete(counts, name)
				break
			}
			counts[name] += *end - *start
		}
	}
	return counts
}
