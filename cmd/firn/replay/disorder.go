package replay

import (
	"fmt"
	"math"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/human"
)

// noTimestamp is the timestamp of a record that has none.
const noTimestamp = -1

// disorder counts the records of a merge whose timestamps were more than --lead from the event time at which they were
// sent.
type disorder struct{ late, early outliers }

type outliers struct {
	count int64
	// The worst of them.
	partition           int32
	offset              int64
	timestamp, distance int64
}

func (d *disorder) add(partition int32, from scan.Origin, clock, lead int64) {
	timestamp := min(max(from.Timestamp, -scan.MaxTimestampMs), scan.MaxTimestampMs)
	kind, distance := &d.late, clock-timestamp
	if distance < 0 {
		kind, distance = &d.early, -distance
	}
	if timestamp == noTimestamp || distance <= lead {
		return
	}
	kind.count++
	if distance > kind.distance {
		*kind = outliers{kind.count, partition, from.Offset, timestamp, distance}
	}
}

func (d *disorder) notes(lead time.Duration) (notes []string) {
	if d.late.count > 0 {
		notes = append(notes, d.late.describe(lead, "late", "a job may drop them"))
	}
	if d.early.count > 0 {
		notes = append(notes, d.early.describe(lead, "early",
			"a job may drop the records that follow them, and --until leaves out timestamps from the future"))
	}
	return notes
}

func (o outliers) describe(lead time.Duration, how, effect string) string {
	distance := time.Duration(min(o.distance, math.MaxInt64/int64(time.Millisecond)/2)) * time.Millisecond
	return fmt.Sprintf("sent %s more than %s %s, to keep the order of each partition: %s; the worst is offset %d of "+
		"source partition %d, whose timestamp %s is %s %s", human.Count(o.count, "record"), roughly(lead), how, effect,
		o.offset, o.partition, cli.TimeText(o.timestamp), roughly(distance), how)
}
