package topic

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// lookBack is how many offsets before the result of a timestamp lookup firstKept starts reading, because the lookup
// skips records without a timestamp.
const lookBack = 16

var errKept = errors.New("a record is kept")

// firstKept returns the offset of the first record for whose timestamp keeps returns true, or bounds.End if there is
// none. It reads records starting just before bounds.FromTime, because the timestamp lookup alone is inexact: it can
// stop at a transaction marker, and skips records without a timestamp. Reading a record that has no timestamp and is
// not kept is an error. On error, it returns the offset that it reached.
func firstKept(client *cli.Session, topic kadm.TopicDetail, partition int32, bounds records.PartitionBounds,
	keeps func(timestampMs int64) bool,
) (int64, error) {
	offset := min(max(bounds.FromTime, bounds.LogStart), bounds.End)
	scan := records.ScanLeader(client.Ctx, client.Client, topic,
		kgo.ProcessFetchPartitionOpts{Topic: topic.Topic, Partition: partition})
	err := scan(max(offset-lookBack, bounds.LogStart), bounds.End, func(batch []*kgo.Record) error {
		for _, record := range batch {
			switch offset = min(record.Offset, bounds.End); {
			case offset == bounds.End || keeps(record.Timestamp.UnixMilli()):
				return errKept
			case !records.HasTimestamp(record.Timestamp):
				return fmt.Errorf("offset %d of partition %d has no timestamp, so its age is unknown", offset, partition)
			}
		}
		return nil
	})
	switch {
	case err == nil:
		return bounds.End, nil
	case errors.Is(err, errKept):
		return offset, nil
	}
	return offset, err
}
