package topic

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/records"
)

// removalCount is an estimate of how many of a topic's records exceed given retention limits. It counts offsets.
type removalCount struct {
	removed, total int64
	later          int64 // the part of removed that shares a segment with newer records, and so stays for now
	marked         int64 // further expired offsets, which newer transaction markers keep
	atLeast        bool  // removed is a lower bound, because some partition could not be read far enough
	err            error // why some partitions are not counted
}

func (r removalCount) text(limit limits, dryRun bool) string {
	var reasons []string
	if limit.ms != unlimited {
		reasons = append(reasons, "older than "+ageText(limit.ms))
	}
	if limit.bytes != unlimited {
		reasons = append(reasons, "beyond "+human.Bytes(limit.bytes)+" in a partition")
	}
	verb, which := "will", strings.Join(reasons, " or ")
	if dryRun {
		verb = "would"
	}
	if r.err != nil {
		return fmt.Sprintf("retention %s remove the records %s; failed to count them: %v", verb, which, r.err)
	}
	if r.marked > 0 {
		most := "at most"
		if r.atLeast {
			most = "about"
		}
		return fmt.Sprintf("about %d of %s are %s, but their transaction markers are newer, so retention %s remove %s "+
			"%d of them", r.removed+r.marked, human.Count(int(r.total), "record"), which, verb, most, r.removed)
	}
	about := "about"
	if r.atLeast {
		about = "at least"
	}
	if r.later > 0 {
		which += fmt.Sprintf(", but only %d at its next check", r.removed-r.later)
	}
	return fmt.Sprintf("retention %s remove %s %d of %s, those %s", verb, about, r.removed,
		human.Count(int(r.total), "record"), which)
}

func countRemoved(client *cli.Session, server *cli.HTTPFlag, limit limits, names []string) map[string]removalCount {
	var kept records.OffsetRange
	if now := time.Now().UnixMilli(); limit.ms < now {
		kept.From = records.Bound{Kind: records.AtTimestamp, Value: now - limit.ms}
	}
	topics, topicsErr := client.Admin.ListTopicsWithInternal(client.Ctx, names...)
	listed, boundsErr := records.ListBounds(client.Ctx, client.Client, kept, kgo.ReadUncommitted(), names)
	var sizes map[partitionKey]int64
	if limit.bytes != unlimited {
		sizes = partitionSizes(client, server, topics)
	}
	// For a record with a future timestamp, retention uses the append time, which clients cannot see. Such a record
	// therefore does not count as kept.
	keeps := func(ms int64) bool { return ms >= kept.From.Value && !isFuture(ms) }
	counts := map[string]removalCount{}
	for _, name := range names {
		count := removalCount{err: cmp.Or(topicsErr, boundsErr, topics[name].Err)}
		for partition := range topics[name].Partitions {
			bounds, err := listed.Of(client.Ctx, name, partition)
			total, removed := bounds.End-bounds.LogStart, kept.Resolve(bounds).Start-bounds.LogStart
			if kept.From.Kind == records.AtTimestamp && err == nil && removed < total {
				first, unread := firstKept(client, topics[name], partition, bounds, keeps)
				removed, count.atLeast = max(removed, first-bounds.LogStart), count.atLeast || unread != nil
			}
			expired, now := removed, removed
			if kept.From.Kind == records.AtTimestamp && err == nil && expired > 0 {
				var marker, start int64
				marker, start, err = firstKeptMarker(client, topics[name], partition, kept.From.Value, bounds.LogStart+expired)
				removed, now = max(marker-bounds.LogStart, 0), max(start-bounds.LogStart, 0)
			}
			if size, known := sizes[partitionKey{name, partition}]; size > limit.bytes {
				beyond := total - int64(float64(total)*float64(limit.bytes)/float64(size))
				removed, now = max(removed, beyond), max(now, beyond)
			} else if !known && limit.bytes != unlimited && total > 0 {
				err = cmp.Or(err, fmt.Errorf("the size of partition %d is not available", partition))
			}
			count.marked, count.later = count.marked+max(expired-removed, 0), count.later+max(removed-now, 0)
			count.removed, count.total, count.err = count.removed+removed, count.total+total, cmp.Or(count.err, err)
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
		size := max(p.Bytes, p.PlainBytes)
		// Add the local bytes that are not uploaded yet, estimated from the share of offsets.
		if local := p.LogEnd - p.LocalStart; local > 0 {
			size += int64(float64(p.LocalBytes) * float64(p.LogEnd-max(p.End, p.LocalStart)) / float64(local))
		}
		sizes[partitionKey{p.Topic, p.Partition}] = size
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
