package importer

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

const (
	// shortestSpan keeps a small segment.ms from making every record a batch.
	shortestSpan = 12 * time.Hour
	// A run may end freeBatches batches early, which is enough for ten years in six partitions, and another for each
	// bytesPerBatch that it sends. So sparse history in hundreds of partitions does not become a million segments.
	freeBatches, bytesPerBatch = 8_000, 64 << 10
)

// batchSpans decides where batches must end, so that history in time order gets segments of about segment.ms. A broker
// rolls a segment only between batches, and retention deletes only whole segments. Only a timestamp that is the newest
// of its partition so far ends the batches, so unsorted records still fill them.
type batchSpans struct {
	limitMs    int64
	partitions []batchSpan // the first is for the records that the partitioner places
	round      int         // counts the ends of batches
	open       int64       // an estimate of the batches that are open
	credit     int64       // in bytes
}

type batchSpan struct {
	startMs, newestMs int64
	round             int   // in which startMs was set
	batches           int32 // that its records may have opened in that round
}

func newBatchSpans(partitions int32, segmentMs int64) batchSpans {
	return batchSpans{
		limitMs: max(segmentMs/2, shortestSpan.Milliseconds()), partitions: make([]batchSpan, partitions+1), round: 1,
		credit: freeBatches * bytesPerBatch,
	}
}

// add notes the next record, and reports whether all batches must be sent before it.
func (b *batchSpans) add(record *kgo.Record) (cut bool) {
	index := int(record.Partition - records.AnyPartition)
	if !records.HasTimestamp(record.Timestamp) || index >= len(b.partitions) {
		return false
	}
	s, ms := &b.partitions[index], record.Timestamp.UnixMilli()
	cost := b.open * bytesPerBatch
	if cut = s.round == b.round && ms > s.newestMs && ms-s.startMs > b.limitMs && b.credit >= cost; cut {
		b.credit -= cost
		b.restart()
	}
	s.newestMs = max(s.newestMs, ms)
	if s.round != b.round {
		s.round, s.startMs, s.batches = b.round, s.newestMs, 0
	}
	if s.batches == 0 || index == 0 && record.Key != nil && int(s.batches) < len(b.partitions)-1 {
		s.batches, b.open = s.batches+1, b.open+1
	}
	return cut
}

// restart notes that all batches have been sent.
func (b *batchSpans) restart() { b.round, b.open = b.round+1, 0 }
