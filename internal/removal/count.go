package removal

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/query/records"
)

// Timeout limits the time to count the records that a change removes, so that an operator can still shorten retention
// during an outage.
const Timeout = 10 * time.Second

// Count is an estimate of how many of a topic's records exceed given retention Limits. It counts offsets.
type Count struct {
	removed, total int64
	later          int64 // the part of removed that shares a segment with newer records, and so stays for now
	marked         int64 // further expired offsets, which newer transaction markers keep
	atLeast        bool  // removed is a lower bound, because some partition could not be read far enough
	Err            error // why some partitions are not counted
}

// Add adds the count of another partition.
func (r Count) Add(other Count) Count {
	return Count{
		removed: r.removed + other.removed, total: r.total + other.total, later: r.later + other.later,
		marked: r.marked + other.marked, atLeast: r.atLeast || other.atLeast, Err: cmp.Or(r.Err, other.Err),
	}
}

// Partition is what a Count of one partition needs.
type Partition struct {
	Topic  string
	Number int32
	Leader kmsg.Requestor
	Bounds records.PartitionBounds // with the offset at which Limits.Kept starts
	Size   int64                   // as retention.bytes counts it, or −1 if it is unknown
	// FirstKept returns the offset of the first record for whose timestamp keeps returns true. After an error, it returns
	// the offset that it has reached.
	FirstKept func(keeps func(timestampMs int64) bool) (int64, error)
}

// Count counts the offsets of a partition that exceed the limits. kept is the result of Kept.
func (l Limits) Count(ctx context.Context, kept records.OffsetRange, p *Partition) (count Count) {
	start, byTime := p.Bounds.LogStart, kept.From.Kind == records.AtTimestamp
	total, removed := p.Bounds.End-start, kept.Resolve(p.Bounds).Start-start
	if byTime && removed < total {
		// For a record with a future timestamp, retention uses the append time, which clients cannot see. Such a record
		// therefore does not count as kept.
		first, unread := p.FirstKept(func(ms int64) bool { return ms >= kept.From.Value && !isFuture(ms) })
		removed, count.atLeast = max(removed, first-start), unread != nil
	}
	expired, now := removed, removed
	if byTime && expired > 0 {
		var marker, retained int64
		marker, retained, count.Err = FirstKeptMarker(ctx, p.Leader, p.Topic, p.Number, kept.From.Value, start+expired)
		removed, now = max(marker-start, 0), max(retained-start, 0)
	}
	if p.Size > l.Bytes {
		beyond := total - int64(float64(total)*float64(l.Bytes)/float64(p.Size))
		removed, now = max(removed, beyond), max(now, beyond)
	} else if p.Size < 0 && l.Bytes != Unlimited && total > 0 {
		count.Err = cmp.Or(count.Err, fmt.Errorf("the size of partition %d is not available", p.Number))
	}
	count.removed, count.total = removed, total
	count.marked, count.later = max(expired-removed, 0), max(removed-now, 0)
	return count
}

// TieredSize returns the size of a partition as retention.bytes counts it: the unpacked remote segments, and the local
// bytes that are not uploaded yet, which it estimates from their share of the local offsets.
func TieredSize(remoteBytes, localBytes, localStart, remoteEnd, end int64) int64 {
	if end <= localStart {
		return remoteBytes
	}
	return remoteBytes + int64(float64(localBytes)*float64(end-max(remoteEnd, localStart))/float64(end-localStart))
}
