package rewrite

import (
	"context"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Original returns the damaged object that a placeholder keeps in the bucket. The error is objectstore.ErrNotFound if
// it is missing.
func (l *Log) Original(ctx context.Context, placeholder command.Item) (Stored, error) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	key, size, err := manifest.FindOriginal(ctx, l.options.Bucket, l.keyOf(placeholder))
	if err == nil && size < 0 {
		err = objectstore.ErrNotFound
	}
	return Stored{Key: key, Bytes: size}, err
}

// Recover is like Reupload for a placeholder, but takes the records and aborted transactions from its original. That
// succeeds once the original is restored, or if its damage lies beyond the placeholder's offsets.
func (l *Log) Recover(ctx context.Context, original Stored, repair Repair) (err error) {
	if original.tail, err = l.readTail(ctx, original); err != nil {
		return err
	}
	if found := original.tail.Key(); found != original.Key {
		return fmt.Errorf("it has the content of %s", found)
	}
	source := l.source(ctx, original, reading{aheadBytes: aheadBytes})
	defer source.Close()
	repair.Replica = &originalReader{source: source, tail: original.tail}
	for _, aborted := range original.tail.AbortedTransactions {
		repair.Aborted = append(repair.Aborted, storage.AbortedTransaction(aborted))
	}
	return l.Reupload(ctx, repair)
}

// originalReader implements Replica for an object, which it reads once and in order.
type originalReader struct {
	source  *Source
	tail    *segment.Tail
	next    int64 // the offset after the last batch that was read
	batches []byte
}

// Read implements Replica.
func (o *originalReader) Read(_ context.Context, from, to int64) ([]byte, error) {
	if from < o.next && o.next < to {
		return nil, fmt.Errorf("offset %d is too far from its base offset", from)
	}
	for o.batches = o.batches[:0]; o.next < to && len(o.batches) < filterBytes; {
		batch, err := o.source.nextBatch()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		if o.next = batch.NextOffset(); o.next > from && batch.BaseOffset() < to {
			o.batches = append(o.batches, batch...)
		}
	}
	return o.batches, nil
}

// StateAt implements Replica. The producer state at that offset is unknown. Only the newest segment needs it.
func (o *originalReader) StateAt(_ context.Context, offset int64) (*segment.Tail, error) {
	history := o.tail.LeaderEpochs
	return &segment.Tail{LeaderEpochs: history.Through(history.At(offset - 1)), CompactedEnd: o.tail.CompactedEnd}, nil
}
