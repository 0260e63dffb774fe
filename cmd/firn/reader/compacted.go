package reader

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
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

// WarningIfCompacted returns the warning for a read that ends in the past, or "" if the topic is not compacted. err is
// the error from finding that out.
func WarningIfCompacted(ctx context.Context, topic string, compacted bool, err error) string {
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
	return WarningIfCompacted(client.Ctx, topic, compacted, err)
}

// CheckpointWarning is CompactionWarning for a snapshot that was made without a broker. Every read of it may end in the
// past, because the log can continue beyond the bucket.
func CheckpointWarning(snapshot *bulk.Snapshot) string {
	return WarningIfCompacted(context.Background(), snapshot.Topic, snapshot.Compacted, nil)
}
