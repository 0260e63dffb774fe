package consume

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/tiering/bulk"
)

func warn(w io.Writer, warning string) {
	if warning != "" {
		fmt.Fprintf(w, "firn: %s\n", cli.PrintableLines(warning))
	}
}

// warnOfCompaction warns about each compacted topic, if the request ends in the past.
func (c *Request) warnOfCompaction(w io.Writer, client *cli.Session, topics []string) {
	if reader.EndsInThePast(c.Offsets, c.filter.Window, time.Now()) {
		for _, topic := range topics {
			warn(w, reader.CompactionWarning(client, topic))
		}
	}
}

// bucketWarning returns the warning about compaction for --from-bucket, which also ends in the past if some of the
// requested offsets are not uploaded yet. It uses the HTTP API, because the Kafka listener may be unreachable.
func (c *Request) bucketWarning(ctx context.Context, snapshot *bulk.Snapshot, wanted bucketSpans) string {
	if c.bucket.noBroker {
		return reader.CheckpointWarning(snapshot)
	}
	pastEnd := reader.EndsInThePast(c.Offsets, c.filter.Window, time.Now())
	if !pastEnd && len(wanted.missing) == 0 {
		return ""
	}
	var topic view.Topic
	err := c.bucket.server.Get(ctx, view.PathTopics+"/"+url.PathEscape(snapshot.Topic), &topic)
	if err != nil && !pastEnd {
		return "" // the command reports the offsets that it has not read
	}
	return reader.WarningIfCompacted(ctx, snapshot.Topic, topic.Summary.Compacted, err)
}
