package importer

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

func TestBatchesEndEarlyOnlyForHistoryInTimeOrder(t *testing.T) {
	const days = 3650
	shuffled := rand.New(rand.NewPCG(1, 2)).Perm(days)
	for name, c := range map[string]struct {
		partitions  int32
		count       int
		record      func(n int) (partition int32, day int)
		least, most int
	}{
		"sorted":   {6, days, func(n int) (int32, int) { return records.AnyPartition, n }, days/4 - 1, days / 4},
		"reversed": {6, days, func(n int) (int32, int) { return records.AnyPartition, days - n }, 0, 0},
		"shuffled": {6, days, func(n int) (int32, int) { return records.AnyPartition, shuffled[n] }, 0, 20},
		"a partition at a time": {
			3, 3 * days, func(n int) (int32, int) { return int32(n / days), n % days }, 3 * (days/4 - 1), 3 * days / 4,
		},
		"sparse in many partitions": {
			500, 500 * days, func(n int) (int32, int) { return records.AnyPartition, n / 500 }, 1, freeBatches / 500,
		},
	} {
		spans, cuts := newBatchSpans(c.partitions, 7*dayMs), 0
		for n := range c.count {
			partition, day := c.record(n)
			if spans.add(&kgo.Record{Partition: partition, Key: []byte("k"), Timestamp: time.UnixMilli(int64(day+1) * dayMs)}) {
				cuts++
			}
		}
		if cuts < c.least || cuts > c.most {
			t.Errorf("%s: the batches end %d times, want %d to %d", name, cuts, c.least, c.most)
		}
	}
}
