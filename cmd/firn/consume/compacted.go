package consume

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/tiering/bulk"
)

// Compaction keeps only the newest value of a key. A read that ends before that value finds neither it nor the older
// ones, so it lacks keys that the topic had at the time.
const valuesMayBeGone = "keys that changed after the end of this read may be missing from it, because compaction " +
	"removes their older values"

// EndsInThePast reports whether -o or a time window sets an end that may be before the end of the log.
func EndsInThePast(offsets records.OffsetRange, window records.Window, now time.Time) bool {
	if !window.Until.IsZero() && window.Until.Before(now) {
		return true
	}
	switch offsets.To.Kind {
	case records.AtTimestamp:
		return offsets.To.Value < now.UnixMilli()
	case records.BeforeEnd:
		return offsets.To.Value > 0
	}
	return offsets.Bounded && offsets.To.Kind != records.AtEnd
}

// compactionWarning returns the warning for a read that ends in the past, or "" if the topic is not compacted. err is
// the error from finding that out.
func compactionWarning(ctx context.Context, topic string, compacted bool, err error) string {
	switch {
	case err != nil && ctx.Err() == nil:
		return fmt.Sprintf("failed to read the cleanup.policy of topic %s (%s): if it is compacted, %s", topic,
			cli.ErrorLine(ctx, err), valuesMayBeGone)
	case compacted:
		return fmt.Sprintf("topic %s is compacted: %s", topic, valuesMayBeGone)
	}
	return ""
}

// CompactionWarning returns the warning for a read that ends in the past, or "" if the topic is not compacted.
func CompactionWarning(client *cli.Session, topic string) string {
	described, err := client.Admin.DescribeTopicConfigs(client.Ctx, topic)
	compacted := false
	for _, resource := range described {
		if resource.Err != nil {
			err = resource.Err
		}
		for _, config := range resource.Configs {
			compacted = compacted || config.Key == "cleanup.policy" && strings.Contains(config.MaybeValue(), "compact")
		}
	}
	return compactionWarning(client.Ctx, topic, compacted, err)
}

// CheckpointWarning is CompactionWarning for a snapshot that was made without a broker. Every read of it may end in the
// past, because the log can continue beyond the bucket.
func CheckpointWarning(snapshot *bulk.Snapshot) string {
	return compactionWarning(context.Background(), snapshot.Topic, snapshot.Compacted, nil)
}

func warn(w io.Writer, warning string) {
	if warning != "" {
		fmt.Fprintf(w, "firn: %s\n", warning)
	}
}

// warnOfCompaction warns about each compacted topic, if the request ends in the past.
func (c *Request) warnOfCompaction(w io.Writer, client *cli.Session, topics []string) {
	if EndsInThePast(c.Offsets, c.filter.Window, time.Now()) {
		for _, topic := range topics {
			warn(w, CompactionWarning(client, topic))
		}
	}
}

// bucketWarning returns the warning about compaction for --from-bucket, which also ends in the past if some of the
// requested offsets are not uploaded yet. It uses the HTTP API, because the Kafka listener may be unreachable.
func (c *Request) bucketWarning(ctx context.Context, snapshot *bulk.Snapshot, wanted bucketSpans) string {
	if c.bucket.noBroker {
		return CheckpointWarning(snapshot)
	}
	pastEnd := EndsInThePast(c.Offsets, c.filter.Window, time.Now())
	if !pastEnd && len(wanted.missing) == 0 {
		return ""
	}
	var topic view.Topic
	err := c.bucket.server.Get(ctx, view.PathTopics+"/"+url.PathEscape(snapshot.Topic), &topic)
	if err != nil && !pastEnd {
		return "" // the command reports the offsets that it has not read
	}
	return compactionWarning(ctx, snapshot.Topic, topic.Summary.Compacted, err)
}
