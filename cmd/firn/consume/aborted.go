package consume

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/skip"
	"github.com/firnlog/firn/tiering/bulk"
)

// maxUnsettled limits the transactions that an abortWatch remembers. Beyond it, the command warns without knowing.
const maxUnsettled = 10_000

// abortWatch warns if printed records belong to transactions that are not committed. It follows the transaction
// markers, and at the end looks up the transactions whose markers were not read. A nil abortWatch does nothing.
type abortWatch struct {
	warn    func()
	warned  bool
	open    map[producerPartition]printedAt // a printed record of each transaction that awaits its marker
	skipped []printedAt                     // the same for transactions whose markers may have been skipped
}

type producerPartition struct {
	kafka.TopicPartition
	producerID int64
}

// printedAt is the position of a printed record.
type printedAt struct {
	kafka.TopicPartition
	offset int64
}

// see takes each record that is printed, and each control record. skips are the offsets that the read leaves out.
func (w *abortWatch) see(record *kgo.Record, skips map[kafka.TopicPartition]skip.List) {
	if w == nil || w.warned || !record.Attrs.IsTransactional() {
		return
	}
	key := producerPartition{kafka.TopicPartition{Topic: record.Topic, Partition: record.Partition}, record.ProducerID}
	before, open := w.open[key]
	delete(w.open, key)
	if open && skipsAny(skips[key.TopicPartition], before.offset, record.Offset) {
		w.skipped, open = append(w.skipped, before), false
	}
	if !record.Attrs.IsControl() {
		w.open[key] = printedAt{key.TopicPartition, record.Offset}
	}
	if open && isAbortMarker(record) || len(w.open)+len(w.skipped) > maxUnsettled {
		w.warned = true
		w.warn()
	}
}

func skipsAny(skips skip.List, from, to int64) bool {
	for start, end := range skips.Rest(from, to) {
		return start != from || end != to
	}
	return from < to
}

// isAbortMarker reports whether a record is a control record of type 0. Its key is a version and the type.
func isAbortMarker(record *kgo.Record) bool {
	return record.Attrs.IsControl() && len(record.Key) >= 4 && binary.BigEndian.Uint16(record.Key[2:]) == 0
}

// finish warns unless committed confirms each remaining transaction. After an interrupt, it does nothing.
func (w *abortWatch) finish(ctx context.Context, committed func(context.Context, printedAt) (bool, error)) {
	if w == nil || w.warned {
		return
	}
	rest := slices.AppendSeq(w.skipped, maps.Values(w.open))
	for ok, err := range limit.Ordered(ctx, limit.Window[printedAt]{Items: parallelCounts}, limit.Each(rest), committed) {
		if ctx.Err() != nil {
			return
		}
		if !ok || err != nil {
			w.warn()
			return
		}
	}
}

// finishAtLeaders calls finish with a read_committed fetch of each record.
func (w *abortWatch) finishAtLeaders(client *cli.Session) {
	w.finish(client.Ctx, func(ctx context.Context, at printedAt) (bool, error) {
		fetched, _, err := records.FetchOnce(ctx, client.Client, at.Topic, at.Partition, at.offset, kgo.ReadCommitted())
		return len(fetched.Records) > 0 && fetched.Records[0].Offset == at.offset, err
	})
}

// finishInBucket calls finish with a read_committed read of each record.
func (w *abortWatch) finishInBucket(ctx context.Context, source *bucketSource) {
	reader := bulk.NewReader(bulk.Options{Bucket: source.bucket, Snapshot: source.snapshot, ReadCommitted: true})
	w.finish(ctx, func(ctx context.Context, at printedAt) (found bool, err error) {
		err = bulk.Read(ctx, reader, []bulk.Range{{Partition: at.Partition, From: at.offset, To: at.offset + 1}},
			func(chunk *bulk.Chunk) (int, error) { return len(chunk.Batches), nil },
			func(_ bulk.Delivered, batches int) error {
				found = found || batches > 0
				return nil
			})
		return found, err
	})
}
